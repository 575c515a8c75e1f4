name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yaml
  release:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: write # the release page
      packages: write # images and charts
      id-token: write # signatures
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build, and install from a local registry
        run: .github/debian.sh make release test-release VERSION="${GITHUB_REF_NAME#v}"
      - name: Push and sign
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          .github/debian.sh make --silent publish REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}" >"$RUNNER_TEMP/commands"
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
