# shellcheck shell=bash
# What test_all.sh, soak.sh and ../bench/bench.sh share: named parts, whose steps go on after one
# has failed.
# A script declares each part with `part`, defines it as the function part_NAME, and ends with
# `run_parts "$@"`.
part_names=()
part_list=()
# The file `results` has a line for each step. The others hold the output of background steps.
logs=$(mktemp -d)
: >"$logs/results"
trap 'rm -rf "$logs"' EXIT
trap 'exit 130' INT

# part NAME MINUTES DESCRIPTION
part() {
    part_names+=("$1")
    part_list+=("$(printf '  %-12s %2d min  %s' "$@")")
}

# build PROGRAM…: builds these release programs, and sets `programs` to their folder.
# If PROGRAMS names a folder, that one is used and nothing is built.
build() {
    programs=${PROGRAMS-}
    if [ -z "$programs" ]; then
        packages --static
        programs=$(ONLY="$*" release/programs.sh) || exit
    fi
    programs=$(realpath -e "$programs") || exit
}

packages() { e2e/install/packages.sh "$@" || exit; }

# record RESULT SECONDS TEXT
record() { printf '%-7s %5d s  %s\n' "$@" >>"$logs/results"; }

count() { grep -c "^$1" "$logs/results"; }

# step COMMAND…: runs the command, and records its result and time.
step() {
    local began=$SECONDS result=ok TIMEFORMAT='-- CPU: %0U s in programs, %0S s in the kernel'
    printf '\n== %s\n' "$*"
    time "$@" || result=FAILED
    echo "-- $result, $((SECONDS - began)) s"
    record $result $((SECONDS - began)) "$*"
}

# background COMMAND…: runs a step, or a function with steps, beside the later ones. Its output
# comes after theirs.
background() {
    printf '\n== in the background: %s\n' "$*"
    "$@" >"$(mktemp "$logs/output.XXXX")" 2>&1 &
}

# skip REASON: records that something cannot run on this machine. With CI=true, that is a failure.
skip() {
    if [ "${CI-}" = true ]; then record FAILED 0 "$1"; else record skipped 0 "$1"; fi
}

# run_parts [NAME…]: runs these parts, or all. Ends with the result and the command of each step.
run_parts() {
    local name
    [ $# -gt 0 ] || set -- "${part_names[@]}"
    for name; do
        if ! declare -F "part_$name" >/dev/null; then
            printf '%s\n' "PART is one or more of these. Times are rough, for two cores, without the build." "${part_list[@]}" >&2
            [ "$name" != list ] || exit 0
            exit 2
        fi
    done
    for name; do "part_$name"; done
    wait
    find "$logs" -name 'output.*' -exec cat {} +
    echo
    # Failures come last, where a shortened log still has them.
    grep -v ^FAILED "$logs/results"
    grep ^FAILED "$logs/results"
    echo "$(count ok) passed, $(count FAILED) failed, $(count skipped) skipped, in $SECONDS s"
    [ "$(count FAILED)" = 0 ]
}
