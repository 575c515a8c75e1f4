#!/usr/bin/env bash
# Runs the tests of a mutant: the fast ones first, because they catch most mutants.
#
# e2e/mutant.sh TESTS [ARGUMENT…]    as cargo calls it
slow=(chaos takes counted halves_that_meet five_percent same_seed noise_truncations ten_members idle_members sync_tells joiner_learns)
timeout 10 "$@" "${slow[@]/#/--skip=}" && timeout 20 "$@" "${slow[@]}"
