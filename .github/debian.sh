#!/usr/bin/env bash
# Runs a command of a workflow as root on Debian 12, on which the project is built and tested.
# All steps of a job share the container.
#   debian.sh COMMAND [ARGUMENT…]    BUILD_IMAGE names another image than rust:bookworm
# The container is privileged, so a job that may publish or sign must not use it.
set -euo pipefail
if ! docker container inspect debian >/dev/null 2>&1; then
    # The builds need the space of these toolchains, and the Kubernetes of the tests needs the
    # module and the host's cgroups.
    sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    sudo modprobe br_netfilter
    docker run --detach --init --name debian --privileged --cgroupns=host --tmpfs /run:exec \
        --volume "$PWD:/project" --workdir /project "${BUILD_IMAGE:-rust:bookworm}" sleep infinity
    docker exec debian git config --global safe.directory /project
    docker exec debian e2e/install/packages.sh
fi >&2
exec docker exec --env CI --env CARGO_INCREMENTAL=0 --env FROM_SOURCE=1 debian "$@"
