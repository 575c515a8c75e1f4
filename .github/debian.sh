#!/usr/bin/env bash
# Runs a command of a workflow as root on Debian 12, which has all servers of the tests.
# All steps of a job share the container.
#   debian.sh COMMAND [ARGUMENT…]    BUILD_IMAGE names another image than rust:bookworm
# The container is privileged, so a job that may publish or sign must not use it.
set -euo pipefail
if ! docker container inspect debian >/dev/null 2>&1; then
    # The builds need the space of these toolchains, and the Kubernetes of the tests needs the
    # module and the host's cgroups.
    sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    sudo modprobe br_netfilter
    # The container shares the runner's crates, which are cached, and its micromamba, if any.
    mkdir -p ~/.cargo/registry
    volumes=(--volume "$PWD:/project" --volume ~/.cargo/registry:/usr/local/cargo/registry)
    if micromamba=$(command -v micromamba); then volumes+=(--volume "$micromamba:/usr/local/bin/micromamba:ro"); fi
    docker run --detach --init --name debian --privileged --cgroupns=host --tmpfs /run:exec \
        "${volumes[@]}" --workdir /project "${BUILD_IMAGE:-rust:bookworm}" sleep infinity
    # Debian's Python is too old.
    docker run --rm "python:$(<.python-version)-bookworm" tar -C /usr/local -c . |
        docker exec --interactive debian tar -C /usr/local -x
    docker exec debian ldconfig
    docker exec debian git config --global safe.directory /project
    docker exec debian e2e/install/packages.sh
fi >&2
docker exec --env CI --env CARGO_INCREMENTAL=0 debian "$@"
# The cache is pruned and saved by the runner's user.
sudo chown -R "$(id -u):$(id -g)" . ~/.cargo/registry
