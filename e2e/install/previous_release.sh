#!/usr/bin/env bash
# Builds the programs of a released commit from this repository's Git history, unless already built,
# and prints the directory that contains them, along with that commit's charts/.
#   previous_release.sh [COMMIT]    default: the last one in release/released-commits.txt
# The binaries are kept in ${XDG_CACHE_HOME:-~/.cache}/kapacitor/releases. They are built there too,
# because Cargo looks for settings in the directories above the sources.
set -euo pipefail
cd "$(dirname "$0")/../.."
fail() { echo "$1" >&2; exit 1; }
released=release/released-commits.txt
programs=(kapacitord kapacitor kapacitorctl kapacitor-operator)
# Static, so that the programs can also go into images.
target=$(release/target.sh)

wanted=${1:-$(tail -n 1 $released)}
commit=$(awk -v wanted="$wanted" 'index($1, wanted) == 1' $released)
[ ${#commit} = 40 ] || fail "invalid commit $wanted: expected one of those in $released"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/kapacitor/releases/$target
if [ ! -d "$cache/$commit" ]; then
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        fail "commit $commit is not in this clone: fetch the whole history with git fetch --unshallow"
    e2e/install/packages.sh --static
    echo "building commit $commit" >&2
    mkdir -p "$cache"
    work=$(mktemp -d "$cache/building.XXXX")
    trap 'rm -rf "$work"' EXIT
    mkdir "$work/source" "$work/$commit"
    git archive "$commit" | tar -x -C "$work/source"
    # That commit may have another version of Rust.
    "$work/source/release/toolchain.sh"
    (cd "$work/source" && KAPACITOR_GIT_COMMIT=$commit CARGO_INCREMENTAL=0 \
        cargo build --quiet --locked --target "$target" --target-dir "$work/target" \
        "${programs[@]/#/--bin=}") >&2
    for name in "${programs[@]}"; do
        mv "$work/target/$target/debug/$name" "$work/$commit"
    done
    mv "$work/source/charts" "$work/$commit"
    # The directory appears only when it is complete. Another run may have been faster.
    mv "$work/$commit" "$cache" || [ -d "$cache/$commit" ]
fi
echo "$cache/$commit"
