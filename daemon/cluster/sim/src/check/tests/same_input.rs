//! Members that count as up to date have had the same points.

use super::*;
use crate::rules;

/// By how much the running total of each host is off on a machine.
fn total_errors(world: &mut World, n: usize) -> Vec<i64> {
    let totals = rules::totals(world.machines[n].runner.tasks["t0"].replica.task());
    let truth = &world.data_mut().truths["t0"];
    let error = |host: usize| {
        let (total, time) = totals[&format!("h{host}")];
        total as i64 - truth.total(host, crate::machine::since_start(time.0)) as i64
    };
    (0..crate::host::HOSTS).map(error).collect()
}

#[test]
fn totals_agree_after_a_partition_if_influxdb_gets_a_write_later_than_the_isolated_member() {
    for seed in 0..3 {
        let settings = Settings { destination: Destination::Both, ..Settings::default() };
        let mut world = World::formed(seed, 3, settings);
        world.define_tasks(1);
        world.run(60 * SECOND);

        // Some writes reach only m0, and InfluxDB gets them after the others have read their gap.
        let now = world.now;
        world.data_mut().fleet.backs_off_until.fill(now + 25 * SECOND);
        world.network.partition(&[0], &[1, 2]);
        world.run(15 * SECOND);
        assert_eq!(world.machines[0].runner.log.polled().count(), 1, "seed {seed}");
        world.network.heal();
        world.run(60 * SECOND);

        let errors = [0, 1, 2].map(|n| total_errors(&mut world, n));
        assert!(errors.iter().all(|own| *own == errors[0]), "seed {seed}: {errors:?}");
    }
}

/// Otherwise a task could copy a state, consider itself alone, and go on without later writes.
#[test]
fn the_write_log_knows_of_a_join_at_once() {
    let mut world = World::new(1, 2, Settings::default());
    world.define_tasks(1);
    assert!(world.add(0, 1).is_some_and(|result| result.is_ok()));
    assert!(world.machines.iter().all(|machine| machine.runner.log.contact.has_peers()));
}
