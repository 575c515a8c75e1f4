#!/usr/bin/env bash
# Builds kapacitord from the last tag before this commit, unless already built, and prints its path.
# Prints nothing without a tag.
set -euo pipefail
cd "$(dirname "$0")/../.."
tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*' HEAD^ 2>/dev/null) || {
    echo "no earlier release is tagged: there is nothing to upgrade from" >&2
    exit 0
}
folder=$PWD/target/previous
program=$folder/kapacitord-$(git rev-parse "$tag^{commit}")
if [ ! -x "$program" ]; then
    echo "building $tag for the upgrade test" >&2
    rm -rf "$folder"/{source,kapacitord-*}
    mkdir -p "$folder/source"
    # Without --touch the files get the tag's date, and cargo would take the build of an older tag
    # for fresh.
    git archive "$tag" | tar -x --touch -C "$folder/source"
    (cd "$folder/source" && cargo build --quiet --locked --target-dir "$folder/target" -p kapacitord)
    cp "$folder/target/${CARGO_BUILD_TARGET:+$CARGO_BUILD_TARGET/}debug/kapacitord" "$program"
fi
echo "the upgrade test begins with $tag" >&2
echo "$program"
