//! Tests of large write backlogs, as after a full disk.

use super::*;

#[test]
fn a_large_backlog_and_an_oversized_record_block_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let database = dir.path().join("kapacitor.redb");
    let open = |found: &mut Vec<usize>| {
        let mut replay = |_, _, record: &[u8]| found.push(record.len());
        Store::open(dir.path(), &database, &mut replay).expect("opened")
    };
    let store = Arc::new(open(&mut Vec::new()));
    let (member, _mailbox) = MemberHandle::mailbox();
    let (health, compaction) = (Arc::default(), Compaction::default());
    let writer = Writer { store: store.clone(), member, health, compaction, rewriting: None };
    let sizes = [vec![1 << 20; 70], vec![RECORD_LIMIT + 1], vec![7]].concat();
    let batch = sizes.iter().map(|size| (WriteNumber(0), Write::Journal(vec![0; *size]))).collect();
    let (done, ended) = channel();
    thread::spawn(move || {
        writer.persist(batch);
        drop(writer);
        done.send(()).expect("the test waits");
    });
    ended.recv_timeout(Duration::from_mins(1)).expect("it comes to an end");
    assert_eq!(store.journal().refused(), 1);
    Arc::into_inner(store).expect("the only reference").close().expect("closed");
    let mut found = Vec::new();
    open(&mut found);
    assert_eq!(found, [vec![1 << 20; 70], vec![7]].concat());
}

#[test]
fn pending_writes_block_events_until_they_are_durable() {
    let dir = tempfile::tempdir().expect("a directory");
    let database = dir.path().join("kapacitor.redb");
    let store = Store::open(dir.path(), &database, &mut |_, _, _: &[u8]| {}).expect("opened");
    let (member, _mailbox) = MemberHandle::mailbox();
    let (batches, inbox) = channel();
    let mut disk = Disk { waiting: Vec::new(), batches, member: member.clone() };
    let mut writes = 0;
    while disk.has_room() {
        writes += 1;
        disk.write(WriteNumber(writes), Write::Journal(vec![0; 1 << 20]));
        disk.flush();
    }
    assert_eq!(writes, 8, "of 1 MiB each");
    // The writer ends when all senders are gone.
    disk.batches = channel().0;
    let (store, health, compaction) = (Arc::new(store), Arc::default(), Compaction::default());
    Writer { store, member, health, compaction, rewriting: None }.run(&inbox);
    assert!(disk.has_room());
}
