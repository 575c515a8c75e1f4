//! A stored format changes only together with a migration.
//!
//! `stored_formats.txt` has the definition of everything that a member stores. Sample data can't
//! replace it, because a sample proves nothing about a field that it leaves empty.

mod changes;
mod definitions;
mod listing;
mod tests;

use e2e::program::root;

use self::listing::Section;
use crate::tidy::sources;

const LISTING: &str = "e2e/tests/project/stored_formats.txt";

/// What is stored besides the constants of type `Table` and the implementations of `Codec`, which
/// are found without a list. The types inside these items are found too.
const ROOTS: &[(Section, &str)] = &[
    (Section::Snapshot, "engine::snapshot::FORMAT"),
    (Section::Snapshot, "engine::snapshot::Snapshot"),
    (Section::Snapshot, "engine::snapshot::Snapshot::encode_in_parts"),
    (Section::Snapshot, "engine::node::window::buffer::WholePoints"),
    (Section::Snapshot, "engine::node::window::buffer::Columns"),
    // The member's own tables.
    (Section::Data, "member::persist::TABLES"),
    (Section::Data, "member::persist::IDENTITY"),
    (Section::Data, "member::persist::IdentityRow"),
    (Section::Data, "member::persist::ROSTER"),
    (Section::Data, "gossip::roster::Entry"),
    (Section::Data, "member::persist::REGISTERS"),
    (Section::Data, "rpc::RegisterKey"),
    (Section::Data, "rpc::RegisterState"),
    // The JSON in registers, unless a table has the same type.
    (Section::Data, "alert::HandlerSpec"),
    (Section::Data, "notify::silence::Silence"),
    (Section::Data, "notify::inhibition::InhibitionRule"),
    (Section::Data, "notify::acknowledgement::Acknowledgement"),
    (Section::Data, "platform::access::auth::write_tokens::GeneratedToken"),
    // The journal, which includes the undelivered alerts.
    (Section::Data, "member::persist::Record"),
    (Section::Data, "platform::store::journal::format::SEGMENT_MAGIC"),
    (Section::Data, "platform::store::journal::format::END_MAGIC"),
    (Section::Data, "platform::store::journal::format::FRAME_MAGIC"),
    (Section::Data, "platform::store::journal::format::encode_with_crc"),
    (Section::Data, "platform::store::journal::format::encode_frame"),
    (Section::Data, "platform::store::journal::format::encode_record"),
    // The history.
    (Section::Data, "notify::history::AlertRecord"),
    (Section::Data, "notify::history::activity::Activity"),
    (Section::Data, "dataplane::output::history_recorder::incidents::KeptValues"),
    // Recordings.
    (Section::Data, "rules::recordings::batch_file::StoredBatch"),
    (Section::Data, "rules::recordings::stream_file::PointWriter::write"),
    // The name, header and trailer of a snapshot's file.
    (Section::Data, "dataplane::runner::snapshot_files::SnapshotFiles::path"),
    (Section::Data, "dataplane::runner::Runner::state_key"),
    (Section::Data, "dataplane::runner::snapshot_files::without_padding"),
    // The files `forgotten.json`, `crashes` and `attempts`.
    (Section::Data, "engine::forgotten::ForgottenGroup"),
    (Section::Data, "platform::store::crashes::Content"),
    (Section::Data, "dataplane::output::deliver::crash_guard::Slot"),
    // The file `unwritten-points.json`.
    (Section::Data, "dataplane::influxdb::saved_writes::Content"),
    // The marks of the last commits to the database and the journal.
    (Section::Data, "platform::store::commit_mark::encode"),
];

#[test]
fn generated_list_of_stored_formats_changes_only_with_a_migration() {
    let files: Vec<(String, String)> = sources()
        .iter()
        .map(|path| {
            let name = path.strip_prefix(root()).expect("in the project").display().to_string();
            (name, std::fs::read_to_string(path).expect("readable"))
        })
        .collect();
    let current = listing::render(&files, ROOTS);
    let recorded = std::fs::read_to_string(root().join(LISTING)).expect("readable");

    if let Err(advice) = changes::check(&recorded, &current) {
        panic!("{advice}");
    }
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(root().join(LISTING), &current).expect("written");
    } else {
        assert!(recorded == current, "{LISTING} is out of date: run `make generated`");
    }
}
