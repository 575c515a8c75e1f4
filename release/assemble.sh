#!/usr/bin/env bash
# Makes all files of a release from compiled programs. The same programs and commit give the same
# bytes.
#   assemble.sh OUT ARCH=PROGRAMS...
# OUT is replaced. ARCH is amd64 or arm64, and PROGRAMS the folder that programs.sh printed.
set -euo pipefail
cd "$(dirname "$0")/.."
. release/files.sh
out=$1; shift
names=(kapacitord kapacitorctl kapacitor kapacitor-operator)
declare -A elf_machines=([amd64]=62 [arm64]=183)
folders=()

for pair; do
    arch=${pair%%=*} programs=${pair#*=}
    # Programs for the wrong architecture would only fail at run time.
    for name in "${names[@]}"; do
        machine=$(od -An -tu2 -j18 -N2 "$programs/$name" | tr -d ' ')
        [ "$machine" = "${elf_machines[$arch]:-none}" ] || fail "$programs/$name is not built for $arch"
        install -D -m 755 -t "$work/kapacitor-$version-linux-$arch" "$programs/$name"
    done
    install -m 644 LICENSE "$work/kapacitor-$version-linux-$arch"
    find library schemas -type f -not -path 'library/handlers/*' -print0 | xargs -0 -I{} install -D -m 644 {} "$work/kapacitor-$version-linux-$arch/{}"
    archive "kapacitor-$version-linux-$arch"
    daemon/package/build.sh "$programs" "$files" "$arch" >/dev/null
    python3 release/sbom.py kapacitord "$version" "$arch" kapacitord cli >"$files/kapacitord-$version-$arch.cdx.json"
    python3 release/sbom.py kapacitor-operator "$version" "$arch" kapacitor-operator >"$files/kapacitor-operator-$version-$arch.cdx.json"
    folders+=(--programs "$pair")
done

image() { # NAME
    python3 release/mkimage.py "$files/$1-$version.oci.tar" "localhost/$1:$version" --target "$1" "${folders[@]}" --gzip \
        --label "org.opencontainers.image.version=$version" --label "org.opencontainers.image.revision=$commit"
}
image kapacitord
image kapacitor-operator

for crd in crds/*.yaml; do echo ---; cat "$crd"; done >"$files/kapacitor-crds-$version.yaml"
install -m 644 library/kubernetes.yaml "$files/kapacitor-library-$version.yaml"
install -m 644 release/kustomize-references.yaml "$files/kapacitor-kustomize-references-$version.yaml"
cp -r charts "$work"
package_charts
finish "$out"
