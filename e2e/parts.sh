# shellcheck shell=bash
# What soak.sh and bench/bench.sh share: named parts, whose steps go on after one has failed.
# A script declares each part with `part`, defines it as the function part_NAME, and ends with
# `run_parts "$@"`.
part_names=()
part_list=()
results=()
failures=0
trap 'exit 130' INT

# part NAME MINUTES DESCRIPTION
part() {
    part_names+=("$1")
    part_list+=("$(printf '  %-10s %2d min  %s' "$@")")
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

# step COMMAND…: runs the command, and records its result and time.
step() {
    local began=$SECONDS result=ok
    printf '\n== %s\n' "$*"
    if ! "$@"; then
        result=FAILED
        failures=$((failures + 1))
    fi
    echo "-- $result, $((SECONDS - began)) s"
    results+=("$(printf '%-6s %5d s  %s' $result $((SECONDS - began)) "$*")")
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
    printf '%s\n' '' "${results[@]}" "$((${#results[@]} - failures)) passed, $failures failed, in $SECONDS s"
    [ "$failures" = 0 ]
}
