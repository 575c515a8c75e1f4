#!/usr/bin/env bash
# Links the programs of these tools into one folder, and prints that folder. Needs no root.
#   tools.sh [kubernetes] [kubectl] [helm] [docker-compose] [cosign] [mdbook] [actionlint] [biome]
# A program comes from PATH if it has the major version below, and at least the minor version.
# Otherwise micromamba downloads that version from conda-forge.
# With KUBE_VERSION, such as 1.30, the servers of Kubernetes must have exactly that minor version.
# Biome must have exactly the version below, because each release finds other things.
set -euo pipefail
. "$(dirname "$0")/../kube/lib.sh"
mkdir -p "$KUBE_BIN"
missing=

# Prints the major and minor version of a program, such as "1 34".
version_of() {
    local arguments=(--version)
    case ${1##*/} in
    kubectl) arguments=(version --client) ;;
    helm | cosign | docker-compose) arguments=(version) ;;
    esac
    "$1" "${arguments[@]}" 2>/dev/null </dev/null | grep -oE '[0-9]+\.[0-9]+' | awk -F. 'NR == 1 { print $1, $2 }'
}

# is_suitable PROGRAM VERSION
is_suitable() {
    local major minor wanted_major wanted_minor
    IFS=. read -r wanted_major wanted_minor _ <<<"$2"
    read -r major minor <<<"$(version_of "$1")"
    if [ "${1##*/}" = biome ]; then
        [ "$("$1" --version 2>/dev/null)" = "Version: $2" ]
    elif [ "$2" = "${KUBE_VERSION-}" ]; then
        [ "$major.$minor" = "$wanted_major.$wanted_minor" ]
    else
        [ "$major" = "$wanted_major" ] && [ "$minor" -ge "$wanted_minor" ]
    fi
}

# provide PACKAGE VERSION PROGRAM…: PACKAGE is the name at conda-forge.
provide() {
    local package=$1 version=$2 folder=$KUBE_BIN/conda/$1-$2 name program wanted
    for name in "${@:3}"; do
        # A download is known by its path, since some builds of conda-forge print no version.
        if [ "$KUBE_BIN/$name" -ef "$folder/bin/$name" ] || is_suitable "$KUBE_BIN/$name" "$version"; then
            continue
        fi

        program=$(type -P "$name" || :)
        if ! is_suitable "$program" "$version"; then
            if ! command -v micromamba >/dev/null; then
                wanted="${version%.*}, or a later ${version%%.*}.x"
                [[ $name != biome && $version != "${KUBE_VERSION-}" ]] || wanted=$version
                missing+="  $name $wanted${program:+ ($program is another version)}"$'\n'
                continue
            fi
            program=$folder/bin/$name
            if [ ! -x "$program" ]; then
                echo "downloading $package $version from conda-forge"
                rm -rf "$folder"
                micromamba create --quiet --yes --override-channels -c conda-forge --prefix "$folder" "$package=$version"
            fi
        fi
        ln -sf "$program" "$KUBE_BIN/$name"
    done
}

for tool; do
    case $tool in
    kubernetes)
        provide kubernetes-server "${KUBE_VERSION:-1.34.3}" kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy
        provide kubernetes-client 1.34.3 kubectl
        provide etcd 3.4.16 etcd
        provide coredns 1.8.4 coredns
        ;;
    kubectl) provide kubernetes-client 1.34.3 kubectl ;;
    helm) provide kubernetes-helm 4.2.0 helm ;;
    docker-compose) provide docker-compose 5.5.1 docker-compose ;;
    cosign) provide cosign 3.0.4 cosign ;;
    mdbook) provide mdbook 0.5.2 mdbook ;;
    actionlint) provide actionlint 1.7.12 actionlint ;;
    biome) provide biome 2.4.10 biome ;;
    *)
        echo "invalid tool $tool: expected kubernetes, kubectl, helm, docker-compose, cosign, mdbook, actionlint or biome"
        exit 1
        ;;
    esac
done >&2

if [ -n "$missing" ]; then
    printf 'These programs are missing:\n%s' "$missing"
    echo "Put them on PATH, or install micromamba (https://mamba.readthedocs.io), with which they are downloaded. Then try again."
    exit 1
fi >&2
echo "$KUBE_BIN"
