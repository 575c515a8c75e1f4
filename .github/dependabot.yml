version: 2
multi-ecosystem-groups:
  # The Dockerfile must name the Rust of rust-toolchain.toml, so both change in one pull request.
  rust:
    schedule:
      interval: weekly
updates:
  - package-ecosystem: cargo
    directories: [/, /daemon/fuzz]
    schedule:
      interval: weekly
    groups:
      # A major update may need changes to the code, so it gets a pull request of its own.
      crates:
        update-types: [minor, patch]
    ignore:
      # Its minor version selects a back end: see Cargo.toml.
      - dependency-name: idna_adapter
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
  - package-ecosystem: docker
    directory: /
    patterns: ["*"]
    multi-ecosystem-group: rust
  - package-ecosystem: rust-toolchain
    directory: /
    patterns: ["*"]
    multi-ecosystem-group: rust
