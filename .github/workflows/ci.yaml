# Checks every change. A tag such as v1.2.3 also publishes the archives, the image and the chart.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  # A cancelled release could be half published.
  cancel-in-progress: ${{ github.ref_type != 'tag' }}

defaults:
  run:
    shell: bash

jobs:
  check:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # The steps after `build` use its binaries.
        include:
          - { name: lints, steps: format tidy features deny clippy, cache: lints, saves-cache: true }
          - { name: tests, steps: build tests metric-names, cache: build, saves-cache: true }
          - { name: web interface, steps: build interface, cache: build, saves-cache: false }
          - { name: deployment and examples, steps: build applications deploy, cache: build, saves-cache: false }
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with:
          cache: ${{ matrix.cache }}
          saves-cache: ${{ matrix.saves-cache }}
      - run: .ci/run ${{ matrix.steps }}

  # Uses no cache, so that a release contains only what this run compiles.
  build:
    if: github.ref_type == 'tag'
    needs: check
    strategy:
      matrix:
        include:
          - { processor: amd64, runner: ubuntu-24.04 }
          - { processor: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: azure/setup-helm@v4
      - run: cargo install --locked cargo-cyclonedx@0.5.10
      - name: Compare the tag with the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      # Binaries need the glibc that they were built with, or a later one. That of the runner is too new for many servers.
      - name: Compile on Debian 12
        run: |
          compile() {
            docker run --rm --volume "$PWD:/source" --workdir /source \
              --env CARGO_TARGET_DIR=/source/compiled --env "LARCH_BUILD_REVISION=$GITHUB_SHA" \
              rust:1-bookworm cargo build --locked --profile dist --package "$@"
          }
          compile larch
          compile larch-sql --features=larch-sql/engine
          compile larch-agent
          compile larchctl
          compile larch-bucket
      # Registries accept only names in lower case.
      - run: cargo xtask release --binaries compiled/dist --tag "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-${{ matrix.processor }}"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.processor }}
          path: target/artifacts
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v5
      - uses: azure/setup-helm@v4
      - name: Publish the image and the chart
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          version=${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for processor in amd64 arm64; do
            (cd "$processor" && sha256sum --check SHA256SUMS)
            docker load --input "$processor/larch-$version-linux-$processor.image.tar"
            docker push "$image:$version-$processor"
          done
          docker buildx imagetools create --tag "$image:$version" "$image:$version-amd64" "$image:$version-arm64"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm push "amd64/larch-$version.tgz" "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Publish the files
        run: |
          mkdir files
          cp {amd64,arm64}/*.{tar.gz,cdx.json} amd64/*.tgz files
          cd files
          sha256sum larch-* >SHA256SUMS
          flags=(--verify-tag)
          if [[ $GITHUB_REF_NAME == *-* ]]; then flags+=(--prerelease); fi
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" "${flags[@]}" \
            --notes "See [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
