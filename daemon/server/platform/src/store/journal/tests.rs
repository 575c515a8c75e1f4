//! The journal on a real directory: commits, crashes, damage, a full disk.

use std::sync::atomic::AtomicBool;

use super::*;

const SMALL: u64 = 4096;

fn open(dir: &Path) -> (Journal, Vec<String>) {
    let mut found = Vec::new();
    let journal = Journal::open(dir, SMALL, &mut |position, kind, bytes| {
        found.push(format!("{} {kind} {}", position.0, String::from_utf8_lossy(bytes)));
    })
    .expect("opened");
    (journal, found)
}

fn damage(dir: &Path) -> String {
    match Journal::open(dir, SMALL, &mut |_, _, _| {}) {
        Ok(_) => panic!("the damage was not seen"),
        Err(e) => e.to_string(),
    }
}

fn put(journal: &Journal, text: &str) -> Position {
    journal.append([(1, text.as_bytes())]).expect("written")
}

fn journal_dir() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("temp dir");
    let path = dir.path().join("journal");
    (dir, path)
}

#[test]
fn records_survive_a_restart_in_order_with_their_positions() {
    let (_keep, dir) = journal_dir();
    let (journal, found) = open(&dir);
    assert!(found.is_empty());
    assert_eq!(put(&journal, "a"), Position(1));
    assert_eq!(journal.append([(2, &b"b"[..]), (3, &b""[..])]).ok(), Some(Position(3)));
    drop(journal);
    let (journal, found) = open(&dir);
    assert_eq!(found, ["1 1 a", "2 2 b", "3 3 "]);
    assert_eq!(journal.position(), Position(3));
    assert_eq!(put(&journal, "c"), Position(4));
    drop(journal);
    assert_eq!(open(&dir).1.len(), 4);
}

#[test]
fn segments_fill_and_every_record_is_there_after_a_restart() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    let text = "x".repeat(700);
    for _ in 0..20 {
        put(&journal, &text);
    }
    let large = "y".repeat(3 * SMALL as usize);
    put(&journal, &large);
    assert!(journal.sealed().len() >= 3, "{:?}", journal.sealed());
    drop(journal);
    let (_, found) = open(&dir);
    assert_eq!(found.len(), 21);
    assert!(found[20].ends_with(&large));
}

#[test]
fn many_restarts_do_not_fill_the_disk() {
    let (_keep, dir) = journal_dir();
    for n in 1..=20 {
        let (journal, found) = open(&dir);
        assert_eq!(found.len(), n - 1);
        put(&journal, "one record");
    }
    let (journal, _) = open(&dir);
    let size = |id: &SegmentId| std::fs::metadata(segment::path(&dir, *id)).expect("there").len();
    let bytes: u64 = journal.sealed().iter().map(size).sum();
    assert!(bytes < 20 * 120, "{bytes}");
}

#[test]
fn a_lost_tail_of_the_last_segment_costs_only_what_was_not_committed_after() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    put(&journal, "first");
    put(&journal, "second");
    drop(journal);
    let file = segment::path(&dir, SegmentId(1));
    let whole = std::fs::read(&file).expect("a segment");
    for length in (HEADER..HEADER + 100).rev() {
        let mut torn = whole[..length].to_vec();
        torn.resize(whole.len(), 0);
        std::fs::write(&file, &torn).expect("torn");
        let (journal, found) = open(&dir);
        assert!(
            found.len() <= 2 && found.iter().zip(["1 1 first", "2 1 second"]).all(|(a, b)| a == b)
        );
        let kept = found.len();
        put(&journal, "after");
        drop(journal);
        let (_, found) = open(&dir);
        assert_eq!(found.len(), kept + 1, "what came after the crash follows directly");
        std::fs::remove_file(segment::path(&dir, SegmentId(2))).expect("removed");
    }
}

#[test]
fn damage_is_reported_with_file_offset_and_remedy() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    for _ in 0..12 {
        put(&journal, &"x".repeat(700));
    }
    drop(journal);
    let one = segment::path(&dir, SegmentId(1));
    let two = segment::path(&dir, SegmentId(2));
    let whole = std::fs::read(&one).expect("a segment");

    let mut flipped = whole.clone();
    flipped[1000] ^= 1;
    std::fs::write(&one, &flipped).expect("written");
    let text = damage(&dir);
    assert!(text.contains("0000000000000001.segment: byte 776: the record is damaged"), "{text}");
    assert!(text.contains("Move the journal directory aside"), "{text}");

    std::fs::write(&one, &whole[..2000]).expect("cut inside a record");
    assert!(damage(&dir).contains("byte 1520: the file is truncated"));
    std::fs::write(&one, &whole[..1520]).expect("cut between records");
    assert!(damage(&dir).contains("byte 1520: the file is truncated"));
    std::fs::write(&one, b"").expect("written");
    assert!(damage(&dir).contains("its header is damaged"));
    std::fs::write(&one, &whole).expect("written");
    std::fs::remove_file(&two).expect("removed");
    assert!(damage(&dir).contains("0000000000000002.segment, is missing"));
}

#[test]
fn the_oldest_segment_goes_after_its_live_records_were_written_again() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    for n in 0..12 {
        put(&journal, &format!("{n} {}", "x".repeat(700)));
    }
    let (id, records) = journal.oldest().expect("readable").expect("one is sealed");
    assert!(records[0].1.starts_with(b"0 "));
    journal.append([(1, &records[0].1[..])]).expect("written");
    journal.drop_through(id).expect("dropped");
    drop(journal);
    let (journal, found) = open(&dir);
    assert_eq!(found.len(), 12 + 1 - records.len());
    assert!(found.last().expect("one").contains(" 1 0 xxx"));
    // Without a segment that is written to, the newest stays: it knows the position.
    journal.drop_through(SegmentId(u64::MAX)).expect("dropped");
    assert_eq!(journal.sealed().len(), 1);
    drop(journal);
    assert_eq!(put(&open(&dir).0, "next"), Position(14));
}

#[test]
fn after_an_error_of_the_disk_the_same_call_can_be_made_again() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    put(&journal, "before");
    let full: &AtomicBool = &journal.disk_is_full;
    full.store(true, Ordering::Relaxed);
    let again = || journal.append([(1, &b"again"[..])]);
    assert!(matches!(again(), Err(JournalError::Write(_))));
    assert_eq!(journal.position(), Position(1));
    full.store(false, Ordering::Relaxed);
    assert_eq!(again().ok(), Some(Position(2)));
    drop(journal);
    assert_eq!(open(&dir).1, ["1 1 before", "2 1 again"]);
}

#[test]
fn a_call_is_refused_as_a_whole() {
    let (_keep, dir) = journal_dir();
    let (journal, _) = open(&dir);
    let large = vec![0; RECORD_LIMIT + 1];
    let refused = journal.append([(1, &b"small"[..]), (1, &large[..])]);
    assert!(matches!(refused, Err(JournalError::TooLarge(bytes)) if bytes == large.len()));
    assert_eq!(put(&journal, "next"), Position(1));
}
