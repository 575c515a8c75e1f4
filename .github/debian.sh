#!/usr/bin/env bash
# Runs a command of a workflow as root on Debian 12, on which the project is built and tested. All steps of a job share the container.
#   debian.sh COMMAND [ARGUMENT…]
set -euo pipefail
if ! docker container inspect debian >/dev/null 2>&1; then
    # The builds need the space of these toolchains, and the Kubernetes of the tests needs the module and the host's cgroups.
    sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    sudo modprobe br_netfilter
    mkdir -p ~/.docker
    docker run --detach --init --name debian --privileged --cgroupns=host --tmpfs /run:exec \
        --volume "$PWD:/project" --volume ~/.docker:/root/.docker:ro --workdir /project rust:bookworm sleep infinity
    docker exec debian git config --global safe.directory /project
    docker exec debian e2e/setup.sh
fi >&2
exec docker exec --env CI --env CARGO_INCREMENTAL=0 --env FROM_SOURCE=1 --env GITHUB_SERVER_URL --env GITHUB_REPOSITORY --env GITHUB_WORKFLOW_REF \
    --env ACTIONS_ID_TOKEN_REQUEST_URL --env ACTIONS_ID_TOKEN_REQUEST_TOKEN debian "$@"
