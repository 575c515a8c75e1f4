#!/usr/bin/env bash
# Installs tools that are written in Go, unless already installed, and prints the folder they are
# in.
#   go_tools.sh [kubernetes] [helm] [actionlint] [cosign] [docker-compose]
# With micromamba they come from conda-forge, in seconds. Without it, or with FROM_SOURCE=1, they
# are compiled from their Go modules, which takes about ten minutes and gives a newer Kubernetes.
set -euo pipefail
installers=$(cd "$(dirname "$0")" && pwd)
. "$installers/../kube/lib.sh"
mkdir -p "$KUBE_BIN"
cd "$installers/kubernetes"

# cosign is always compiled, because it handles the keys of a release.
declare -A conda_packages=(
    [kubernetes]="kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 coredns=1.8.4"
    [helm]=kubernetes-helm=4.2.0
    [actionlint]=actionlint=1.7.12
    [docker-compose]=docker-compose=5.5.1
)

download() { # TOOL
    local folder=$KUBE_BIN/conda/$1 packages
    read -ra packages <<<"${conda_packages[$1]}"
    if [ "$(cat "$folder/installed" 2>/dev/null)" != "${packages[*]}" ]; then
        echo "downloading ${packages[*]}"
        rm -rf "$folder"
        micromamba create --quiet --yes --override-channels -c conda-forge --prefix "$folder" "${packages[@]}"
        echo "${packages[*]}" >"$folder/installed"
    fi
    ln -sfr "$folder"/bin/* "$KUBE_BIN"
}

go_install() { # TOOL MODULE VERSION
    [[ $(go version -m "$KUBE_BIN/$1" 2>/dev/null) != *"$2"$'\t'"$3"$'\t'* ]] || return 0
    echo "building $1 $3"
    GOBIN=$KUBE_BIN go install -ldflags '-s -w' "$2/cmd/$1@$3"
}

compile_kubernetes() {
    local version minor package program flags="-s -w"
    version=$(go list -m -f '{{.Version}}' k8s.io/kubernetes)
    minor=$(cut -d. -f2 <<<"$version")
    for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
        flags+=$(printf " -X $package.%s" "gitVersion=$version" gitMajor=1 "gitMinor=$minor" gitTreeState=clean gitCommit=module)
    done
    go build -ldflags "$flags" -o "$KUBE_BIN/kube" ./kube
    for program in kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl etcd; do
        ln -sf kube "$KUBE_BIN/$program"
    done
    go build -ldflags '-s -w' -o "$KUBE_BIN/coredns" ./coredns
}

compile() { # TOOL
    . "$installers/go_compiler.sh"
    find "$KUBE_BIN" -maxdepth 1 -lname "conda/$1/*" -delete
    case $1 in
    kubernetes) compile_kubernetes ;;
    helm)
        # From the module of Kubernetes, with which it shares most packages.
        version=$(go list -m -f '{{.Version}}' helm.sh/helm/v4)
        go build -ldflags "-s -w -X helm.sh/helm/v4/internal/version.version=$version" -o "$KUBE_BIN/helm" helm.sh/helm/v4/cmd/helm
        ;;
    cosign) go_install cosign github.com/sigstore/cosign/v3 v3.1.3 ;;
    actionlint) go_install actionlint github.com/rhysd/actionlint v1.7.12 ;;
    docker-compose)
        # `go install` refuses a module with exclude directives.
        source=$(cd / && go mod download -json github.com/docker/compose/v5@v5.5.1 | jq -r .Dir)
        go build -C "$source" -ldflags '-s -w' -o "$KUBE_BIN/docker-compose" ./cmd
        ;;
    *) echo "invalid tool $1: expected kubernetes, helm, actionlint, cosign or docker-compose"; exit 1 ;;
    esac
}

for tool; do
    if [ -z "${FROM_SOURCE-}" ] && [ -n "${conda_packages[$tool]-}" ] && command -v micromamba >/dev/null; then
        download "$tool"
    else
        compile "$tool"
    fi
done >&2
echo "$KUBE_BIN"
