# SPDX-License-Identifier: BSD-3-Clause
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:
    inputs:
      prerelease:
        description: Run the prerelease tests instead of .ci/run
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12  # the sources are formatted with its clang-format
      # Tests create namespaces, mounts and tap devices, and expect orphans to be reaped.
      options: --privileged --init --shm-size=2g
      volumes:
        - /lib/modules:/lib/modules:ro
        - /var/lib/containers  # Podman's storage cannot be on an overlay file system
    env:
      LANG: C.UTF-8
      XDG_CACHE_HOME: /var/cache/ci
      PRERELEASE: ${{ github.event_name == 'schedule' || inputs.prerelease == true }}
    steps:
      - name: Install Git
        run: |
          # Tests read manual pages and examples, which container images may exclude.
          rm -f /etc/dpkg/dpkg.cfg.d/docker
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git procps zstd
          git config --system --add safe.directory '*'
      - name: Limit address randomization to what the sanitizers support
        run: sysctl --write vm.mmap_rnd_bits=28
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # the last release is compiled from the history
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - name: Install GCC 16, CMake 4.4 and Node.js 26
        run: tools/install_toolchain
      - name: Cache objects, the last release and lint results
        uses: actions/cache@v4
        with:
          path: /var/cache/ci
          key: builds-${{ github.sha }}
          restore-keys: builds-
      - name: Run the merge gate
        if: env.PRERELEASE != 'true'
        run: .ci/run
      - name: Restore the passed steps of an earlier attempt
        if: env.PRERELEASE == 'true'
        uses: actions/cache/restore@v4
        with:
          path: build-prerelease/passed
          key: prerelease-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: prerelease-${{ github.run_id }}-
      - name: Run the prerelease tests
        if: env.PRERELEASE == 'true'
        timeout-minutes: 340
        run: tools/test --only prerelease
      - name: Save the passed steps for the next attempt
        if: failure() && env.PRERELEASE == 'true'
        uses: actions/cache/save@v4
        with:
          path: build-prerelease/passed
          key: prerelease-${{ github.run_id }}-${{ github.run_attempt }}
      - name: Upload the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ github.run_attempt }}
          path: |
            build-*/log/
            build-environments/*/log/
            build-asan/asan-*/reports/
            build-asan/fuzz/*/crash-*
