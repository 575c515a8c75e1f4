name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yaml
  # Build scripts of crates run here, so this job can neither publish nor sign. It uses no cache.
  build:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    env:
      BUILD_IMAGE: ${{ vars.BUILD_IMAGE }}
    steps:
      - name: The image that builds the programs is pinned
        run: |
          [[ $BUILD_IMAGE =~ @sha256:[0-9a-f]{64}$ ]] ||
            { echo "Set the repository's variable BUILD_IMAGE to rust:bookworm@sha256:DIGEST, as release/README.md describes."; exit 1; }
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0 # the upgrade test builds the previous release
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          micromamba-version: 2.0.5-0
          init-shell: none
      - name: Build, and install from a local registry
        run: .github/debian.sh make release test-release VERSION="${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: target/release-*/*
          if-no-files-found: error
  # Takes only the files of the release from the build, and runs none of them. It uses no image.
  publish:
    needs: build
    environment: release # release/README.md says how to protect it
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release page
      packages: write # images and charts
      id-token: write # signatures
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: release
          path: ${{ runner.temp }}/built
      - name: Take the files of this version
        run: |
          mkdir target
          mv "$RUNNER_TEMP/built/release-${GITHUB_REF_NAME#v}" target/
      # These two handle the credentials, so they come from their makers instead of conda-forge.
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: azure/setup-helm@9bc31f4ebc9c6b171d7bfbaa5d006ae7abdb4310 # v5.0.1
        with:
          version: v4.2.0 # as in e2e/install/tools.sh
      - name: Push and sign
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          make --silent publish REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}" >"$RUNNER_TEMP/commands"
      - name: Create the release page
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          {
            awk '/^## / { n++; next } n == 1' CHANGELOG.md
            printf '\n## Install on Kubernetes\n'
            echo '```sh'
            cat "$RUNNER_TEMP/commands"
            echo '```'
          } >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/notes.md" "target/published-${GITHUB_REF_NAME#v}"/*
