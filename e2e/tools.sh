#!/usr/bin/env bash
# Builds tools from their Go modules, unless already built, and prints the folder they are in.
#   tools.sh [helm] [cosign] [actionlint]
set -euo pipefail
. "$(dirname "$0")/kube/lib.sh"
mkdir -p "$KUBE_BIN"
. "$here/go.sh"
cd "$here/tools"

go_install() { # TOOL MODULE VERSION
    [[ $(go version -m "$KUBE_BIN/$1" 2>/dev/null) != *"$2"$'\t'"$3"$'\t'* ]] || return 0
    echo "building $1 $3" >&2
    GOBIN=$KUBE_BIN go install -ldflags '-s -w' "$2/cmd/$1@$3"
}
for tool; do
    case $tool in
    helm)
        # From the module of Kubernetes, with which it shares most packages.
        version=$(go list -m -f '{{.Version}}' helm.sh/helm/v4)
        go build -ldflags "-s -w -X helm.sh/helm/v4/internal/version.version=$version" -o "$KUBE_BIN/helm" helm.sh/helm/v4/cmd/helm
        ;;
    cosign) go_install cosign github.com/sigstore/cosign/v3 v3.1.3 ;;
    actionlint) go_install actionlint github.com/rhysd/actionlint v1.7.12 ;;
    *) echo "invalid tool $tool: expected helm, cosign or actionlint" >&2; exit 1 ;;
    esac
done
echo "$KUBE_BIN"
