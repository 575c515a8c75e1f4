//! Members start a new task at slightly different moments. Only one of them may go on without a
//! copy, or their timers could begin on either side of a tick.

use super::{Cluster, Host, SECOND, at, id};
use crate::Response;

#[test]
fn a_task_copies_from_a_member_that_starts_it_right_after_being_asked() {
    for is_answer_slow in [false, true] {
        let mut cluster = Cluster::starting(2, SECOND);
        // Host 1 asks host 0 before the task is there.
        cluster.hosts[1].holds_asks = true;
        cluster.work(1);
        let answer = |cluster: &mut Cluster| {
            let Host { replica, log, holds_asks, .. } = &mut cluster.hosts[1];
            *holds_asks = false;
            replica.handle_response(at(cluster.now), Response::Absent(id(0)), log);
        };

        // Host 0 finds that host 1 is starting, too, and goes on because it has the lower ID.
        if is_answer_slow {
            cluster.work(0);
            answer(&mut cluster);
        } else {
            answer(&mut cluster);
            cluster.work(0);
        }
        assert!(cluster.hosts[0].replica.has_state());

        cluster.run(SECOND);
        assert_eq!(cluster.copies(), [0, 1], "slow answer: {is_answer_slow}");
    }
}
