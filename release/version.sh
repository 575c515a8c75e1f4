#!/usr/bin/env bash
# Prints the version, or sets it everywhere. CHANGELOG.md must begin with the section of a new
# version.
#   version.sh [X.Y.Z]
set -euo pipefail
cd "$(dirname "$0")/.."
old=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
[ $# -gt 0 ] || { echo "$old"; exit; }
new=$1
fail() { echo "$*" >&2; exit 1; }

number='(0|[1-9][0-9]*)'
[[ $new =~ ^$number\.$number\.$number$ ]] || fail "invalid version \"$new\": expected three numbers, as in VERSION=$old"
printf '%s\n' "$old" "$new" | sort -CV || fail "version $new is older than $old, the version in Cargo.toml"
section=$(awk '/^## / { n++ } n == 1' CHANGELOG.md)
read -r _ listed _ <<<"$section"
[ "$listed" = "$new" ] || fail "CHANGELOG.md begins with \"$listed\": add a section \"## $new\" above it"
grep -q '^- ' <<<"$section" || fail "the section $new of CHANGELOG.md is empty: list the changes that users notice"

[ "$new" != "$old" ] || exit 0
pattern=${old//./\\.}
sed -i "s/^version = \"$pattern\"/version = \"$new\"/" Cargo.toml
sed -i "s/\b$pattern\b/$new/g" charts/*/Chart.yaml e2e/tests/charts/renders/*/*.out.yaml docs/api.md
sed -i "s/VERSION=$pattern/VERSION=$new/" docs/kubernetes.md
for manifest in Cargo.toml daemon/fuzz/Cargo.toml; do cargo update --quiet --workspace --manifest-path $manifest; done
echo "Changed the version from $old to $new."
