#!/usr/bin/env bash
# Prints the path of a C compiler with musl's headers, which cross-building needs besides Rust.
# Installs zig from PyPI into target/zig, unless already installed. Nothing is installed
# system-wide.
#   cross.sh TARGET    as printed by target.sh
set -euo pipefail
cd "$(dirname "$0")/.."
target=$1 folder=target/zig wanted=ziglang==0.14.1
if [ "$(cat $folder/installed 2>/dev/null)" != $wanted ]; then
    python3 -m venv --clear $folder
    $folder/bin/pip install --quiet --disable-pip-version-check $wanted
    echo $wanted >$folder/installed
fi
compiler=$PWD/$folder/$target-cc
# Rust's build scripts pass a target name that zig does not know.
cat >"$compiler" <<CC
#!/usr/bin/env bash
arguments=()
for a in "\$@"; do case \$a in --target=*) ;; *) arguments+=("\$a") ;; esac; done
exec "$PWD/$folder/bin/python" -m ziglang cc -target ${target/-unknown/} -fno-sanitize=undefined "\${arguments[@]}"
CC
chmod +x "$compiler"
echo "$compiler"
