//! The tests that cut networks and mount small disks. They need root, at least in a user namespace
//! (`e2e/rootless.sh`). Without it, leave them out with `--skip as_root::`.

mod full_disk;
mod partitions;
mod sync_traffic;
