# Runs the checks that take too long for every change, or that need other programs.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { cache: soak }
      - name: Install nftables and MinIO
        run: |
          sudo apt-get -qq update
          sudo apt-get -qq install --no-install-recommends nftables
          .github/install-minio
      - run: .github/xtask-as-root soak

  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { cache: fuzz }
      - run: cargo install --locked cargo-fuzz@0.13.2
      # Each night goes on from the inputs that the last one found.
      - uses: actions/cache@v4
        with:
          path: fuzz/target/runs/*/corpus
          key: corpus-${{ github.run_id }}
          restore-keys: corpus-
      - run: cargo xtask fuzz --seconds 120
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: failing-inputs
          # libFuzzer names them by the kind of failure, such as crash-HASH.
          path: fuzz/target/runs/*/*-*

  peers:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: ./.github/actions/setup
        with: { cache: peers }
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      # The runner has Docker, Chromium, Java, Maven, curl and jq.
      - name: Install the peers of Ubuntu, and MinIO
        run: |
          sudo apt-get -qq update
          sudo apt-get -qq install --no-install-recommends busybox-static bzip2 logrotate podman prometheus \
            prometheus-alertmanager rsyslog rsyslog-elasticsearch systemd-journal-remote xz-utils zstd
          # AppArmor keeps rsyslogd from reading settings in a temporary directory.
          if sudo grep --quiet '^rsyslogd ' /sys/kernel/security/apparmor/profiles; then
            sudo apparmor_parser --remove /etc/apparmor.d/usr.sbin.rsyslogd
          fi
          .github/install-minio
      # These have no fixed versions, so that the job notices a new client that Larch does not serve.
      - name: Install the peers of PyPI and npm
        run: |
          python3 -m venv "$RUNNER_TEMP/python"
          "$RUNNER_TEMP/python/bin/pip" install --quiet duckdb elasticsearch elasticsearch8 mcp \
            opentelemetry-exporter-otlp-proto-grpc pyarrow schemathesis seqlog
          npm install --silent --ignore-scripts --prefix "$RUNNER_TEMP/node" @datalust/winston-seq azurite \
            oidc-provider playwright-core seq-logging winston winston-elasticsearch winston-loki
          printf '%s\n' "$RUNNER_TEMP/python/bin" "$RUNNER_TEMP/node/node_modules/.bin" >>"$GITHUB_PATH"
          echo "NODE_PATH=$RUNNER_TEMP/node/node_modules" >>"$GITHUB_ENV"
      - name: Install Keycloak
        env: { VERSION: 26.7.3 }
        run: |
          cd "$RUNNER_TEMP"
          mvn --batch-mode --quiet dependency:copy -DoutputDirectory="$PWD" \
            -Dartifact="org.keycloak:keycloak-quarkus-dist:$VERSION:tar.gz"
          tar --extract --file "keycloak-quarkus-dist-$VERSION.tar.gz"
          echo "$PWD/keycloak-$VERSION/bin" >>"$GITHUB_PATH"
          echo "JAVA_HOME=$JAVA_HOME_21_X64" >>"$GITHUB_ENV"
      - run: .github/xtask-as-root peers
