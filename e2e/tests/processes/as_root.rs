//! The tests that cut networks and mount small disks. They need root, at least in a user namespace
//! (`e2e/wrappers/rootless.sh`). Without it, leave them out with `--skip as_root::`.

mod closed_by_default;
mod full_disk;
mod partitions;
mod sync_traffic;

use e2e::cluster::join;
use e2e::{Lab, Member};

/// The write token of the members in a lab.
const WRITE_TOKEN: &str = "write-token-of-the-lab";

/// A cluster in a separate lab, configured by `prepare`.
fn lab_of(n: u8, prepare: impl Fn(&mut Member)) -> (Lab, Vec<Member>) {
    let lab = Lab::enter(n);
    let on_host = |host| Member::prepare_on(lab.host(host));
    let mut members: Vec<Member> = (0..usize::from(n)).map(on_host).collect();
    for member in &mut members {
        member.set_variable("KAPACITOR_AUTH_WRITE_TOKEN", WRITE_TOKEN);
        prepare(member);
    }
    join(&mut members);
    (lab, members)
}
