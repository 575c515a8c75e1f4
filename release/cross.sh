#!/usr/bin/env bash
# Prints the path of a C compiler for arm64 with musl's headers, which cross-building needs in addition to Rust.
# Installs zig from PyPI into target/zig, unless already installed. Nothing is installed system-wide.
set -euo pipefail
cd "$(dirname "$0")/.."
folder=target/zig wanted=ziglang==0.14.1
if [ "$(cat $folder/installed 2>/dev/null)" != $wanted ]; then
    python3 -m venv --clear $folder
    $folder/bin/pip install --quiet --disable-pip-version-check $wanted
    # Rust's build scripts pass a target name that zig does not know.
    cat >$folder/arm64-cc <<CC
#!/usr/bin/env bash
arguments=()
for a in "\$@"; do case \$a in --target=*) ;; *) arguments+=("\$a") ;; esac; done
exec "$PWD/$folder/bin/python" -m ziglang cc -target aarch64-linux-musl -fno-sanitize=undefined "\${arguments[@]}"
CC
    chmod +x $folder/arm64-cc
    echo $wanted >$folder/installed
fi
if command -v rustup >/dev/null && ! rustup target list --installed | grep -q aarch64-unknown-linux-musl; then
    rustup target add aarch64-unknown-linux-musl >&2
fi
echo "$PWD/$folder/arm64-cc"
