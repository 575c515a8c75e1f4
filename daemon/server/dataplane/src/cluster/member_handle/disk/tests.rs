//! Tests of many pending writes, as after a full disk, and of waiting for writes.

use futures::FutureExt as _;

use super::super::{Mailbox, Message};
use super::*;
use crate::DEADLINE;

#[test]
fn many_pending_writes_and_an_oversized_record_block_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let database = dir.path().join("kapacitor.redb");
    let open = |found: &mut Vec<usize>| {
        let mut replay = |_, _, record: &[u8]| found.push(record.len());
        Store::open(dir.path(), &database, &mut replay).expect("opened")
    };
    let store = Arc::new(open(&mut Vec::new()));
    let (member, _mailbox) = MemberHandle::mailbox();
    let (_, mut writer, _) = Disk::new(store.clone(), member, Arc::default());
    let sizes = [vec![1 << 20; 70], vec![RECORD_LIMIT + 1], vec![7]].concat();
    let batch = sizes.iter().map(|size| (WriteNumber(0), Write::Journal(vec![0; *size]))).collect();
    let (done, ended) = channel();
    thread::spawn(move || {
        writer.persist(batch, &|| {});
        drop(writer);
        done.send(()).expect("the test waits");
    });
    ended.recv_timeout(DEADLINE).expect("it comes to an end");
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
    let (mut disk, writer, inbox) = Disk::new(Arc::new(store), member, Arc::default());
    let mut writes = 0;
    while disk.has_room() {
        writes += 1;
        disk.write(WriteNumber(writes), Write::Journal(vec![0; 1 << 20]));
        disk.flush();
    }
    assert_eq!(writes, 8, "of 1 MiB each");
    // The writer ends when all senders are gone.
    disk.batches = channel().0;
    writer.run(&inbox);
    assert!(disk.has_room());
}

#[tokio::test]
async fn an_event_waits_for_its_own_write_but_not_for_later_ones() {
    let dir = tempfile::tempdir().expect("a directory");
    let database = dir.path().join("kapacitor.redb");
    let store = Store::open(dir.path(), &database, &mut |_, _, _: &[u8]| {}).expect("opened");
    let (member, _mailbox) = MemberHandle::mailbox();
    let (mut disk, writer, _inbox) = Disk::new(Arc::new(store), member, Arc::default());
    let mut raise = |number| {
        let time = clock::elapsed();
        disk.write(WriteNumber(number), Write::Journal(vec![0]));
        disk.flush();
        (time, disk.sent_until)
    };
    let [(first, first_round), (second, _)] = [1, 2].map(&mut raise);
    writer.written.send_replace(first_round);
    assert!(disk.written(first).now_or_never().is_some());
    // The second round is never written.
    disk.written(second).await;
    assert!(clock::elapsed() >= second + DISK_WAIT);
}

#[test]
fn records_reach_the_journal_while_an_earlier_row_fails() {
    let dir = tempfile::tempdir().expect("a directory");
    let (database, away) = (dir.path().join("kapacitor.redb"), dir.path().join("away"));
    let store = Store::open(dir.path(), &database, &mut |_, _, _: &[u8]| {}).expect("opened");
    let store = Arc::new(store);
    let (member, Mailbox(mail)) = MemberHandle::mailbox();
    let health = Arc::<DiskHealth>::default();
    let mut disk = Disk::start(store.clone(), member.clone(), health.clone());
    let committed = || match mail.recv_timeout(DEADLINE) {
        Ok(Message::Input(Input::Committed(number))) => number.0,
        _ => panic!("no commit was reported"),
    };
    let row = |value| {
        Write::Put(member::StoreKey { table: member::TABLES[0], key: Vec::new() }, vec![value])
    };

    std::fs::rename(&database, &away).expect("moved");
    for (number, write) in (1..).zip([row(1), Write::Journal(vec![0]), row(2)]) {
        disk.write(WriteNumber(number), write);
    }
    disk.flush();
    assert_eq!(committed(), 0, "the first write is not durable");
    assert_eq!(store.journal().position().0, 1);
    assert!(health.trouble().is_some(), "the journal's success hides no failure");

    std::fs::rename(&away, &database).expect("moved back");
    assert_eq!(std::iter::repeat_with(committed).find(|number| *number > 0), Some(3));
    assert_eq!(store.rows(member::TABLES[0]).expect("read"), [(Vec::new(), vec![2])]);
    assert_eq!(health.trouble(), None);
    assert_eq!(member.load().writes.load(Ordering::Relaxed), 0);
}
