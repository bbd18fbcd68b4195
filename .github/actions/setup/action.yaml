name: Set up
description: Installs the Rust of rust-toolchain.toml and micromamba, and restores the compiled dependencies.

inputs:
  cache:
    description: Jobs that compile the same dependencies share this name.
    required: true
  saves-cache:
    description: Whether this job fills the cache. One job does so for each name.
    default: "true"

runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with: { init-shell: none }
    # Only main saves, so that pull requests do not push its caches out of the quota.
    - uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}
        save-if: ${{ inputs.saves-cache == 'true' && github.ref == 'refs/heads/main' }}
