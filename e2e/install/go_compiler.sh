# Puts Go on the PATH and sets its flags. Sourced by go_tools.sh, never run.
# If the installed Go is too old, as Debian's is, it downloads this version into KUBE_BIN.
go_version=1.26.8
case $(uname -m) in
x86_64) go_arch=amd64 go_sha256=30c2b1bf7dcc88d3eb0a1364e47ddd9128edb3110a30e8a0ef61cd5856b31de7 ;;
aarch64) go_arch=arm64 go_sha256=02b36b6787b3ac767668f630e2998df45a3b1f9ffee08d1bf3ef6487cd658d99 ;;
esac
have=$( (go version 2>/dev/null || :) | sed -n 's/.* go\([0-9.]*\) .*/\1/p')
if [ "$(printf '%s\n' 1.26.0 "${have:-0}" | sort -V | head -1)" != 1.26.0 ]; then
    toolchain=golang.org/toolchain@v0.0.1-go$go_version.linux-$go_arch
    go_root=$KUBE_BIN/go/$toolchain
    if [ ! -x "$go_root/bin/go" ]; then
        [ "$have" ] || "$installers/packages.sh" golang-go >&2
        (cd / && GOMODCACHE=$KUBE_BIN/go GOFLAGS=-modcacherw GO111MODULE=on GONOSUMDB=golang.org/toolchain go mod download "$toolchain")
        echo "$go_sha256  $KUBE_BIN/go/cache/download/golang.org/toolchain/@v/${toolchain#*@}.zip" | sha256sum -c --quiet
        find "$go_root/pkg/tool" -type f -exec chmod +x {} +; chmod +x "$go_root"/bin/*
    fi
    PATH=$go_root/bin:$PATH
fi
# All tools use the same tags, or half of Kubernetes' packages would be built twice.
export CGO_ENABLED=0 GOFLAGS="-mod=readonly -buildvcs=false -trimpath -tags=selinux,notest,grpcnotrace" GOTOOLCHAIN=local
# These programs only serve tests, so build time matters more than their speed: no inlining, no
# debug information, and fewer garbage collections in the compiler.
GOFLAGS+=" '-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false"
go() { GOGC=400 command go "$@"; }
