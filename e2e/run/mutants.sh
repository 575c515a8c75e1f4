#!/usr/bin/env bash
# Breaks de-duplication and gossip one function or operator at a time (mutants.toml) and runs the
# tests of the crate. Prints the mutants that no test caught and the share that was caught. Fails
# below 90 %.
#
# e2e/run/mutants.sh [PART/PARTS]    1/4: every fourth mutant, beginning with the first
set -euo pipefail
cd "$(dirname "$0")/../.."
part=${1:-1/1} out=target/mutants
command -v cargo-mutants >/dev/null || cargo install --quiet --locked cargo-mutants
mkdir -p "$out"
# Each mutant changes one function.
export CARGO_INCREMENTAL=1
# Ignore the exit code, which fails on any missed mutant: only the share counts.
cargo mutants --config e2e/run/mutants.toml --package dedup --package gossip --shard "$((${part%/*} - 1))/${part#*/}" --sharding round-robin \
    --jobs 2 --no-times --colors never --output "$out" || [ -s "$out/mutants.out/caught.txt" ]
cd "$out/mutants.out"
caught=$(cat caught.txt timeout.txt | wc -l) missed=$(wc -l <missed.txt)
cat missed.txt
echo "$caught caught, $missed missed: $((100 * caught / (caught + missed))) of 100"
[ $((10 * caught)) -ge $((9 * (caught + missed))) ]
