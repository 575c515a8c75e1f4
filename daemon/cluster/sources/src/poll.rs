//! One poll of a database, from its request to its outcome.

use std::collections::BTreeSet;

use member::Now;
use model::{Dbrp, Str};

use crate::cursor::Cursor;
use crate::{Found, PollError, Store};

/// A request to read the new points of a database.
///
/// Call [`Poll::next_part`] until it returns `None` or fails. Pass the points of each part that
/// tasks want through [`Sources::handle_found`](crate::Sources::handle_found), and then to the
/// tasks. Then call [`Poll::end`].
pub struct Poll {
    pub dbrp: Dbrp,
    /// The name of the InfluxDB to read from.
    pub server: Str,
    /// The poll reads the points whose times are before this.
    pub(crate) began: Now,
    pub(crate) cursor: Cursor,
    /// The measurements to read. `None` once the queries have begun.
    pub(crate) wanted: Option<BTreeSet<Option<Str>>>,
    /// True once this poll or an earlier one has found the database.
    pub(crate) has_existed: bool,
    pub(crate) is_pushed: bool,
}

/// A [`Poll`] that has ended, for [`Sources::handle_poll`](crate::Sources::handle_poll).
pub struct PollOutcome {
    pub(crate) poll: Poll,
    pub(crate) result: Result<(), PollError>,
}

impl Poll {
    /// Records that InfluxDB has the database.
    pub fn note_database(&mut self) {
        self.has_existed = true;
    }

    /// True if the poll must fail unless the database exists. If the only source of points
    /// disappears, its hosts are not to blame.
    pub fn needs_database(&self) -> bool {
        self.has_existed && !self.is_pushed
    }

    /// Reads as much of the poll as fits into memory, which is usually all of it.
    ///
    /// # Errors
    /// If the database can't be read at all. A measurement that fails is only left out. Either way,
    /// a later poll makes up for it.
    pub async fn next_part(&mut self, store: &impl Store) -> Result<Option<Found>, PollError> {
        if let Some(wanted) = self.wanted.take() {
            self.cursor.begin_poll(store, wanted, self.began.wall)?;
        }
        self.cursor.next_part(store).await
    }

    pub fn end(self, result: Result<(), PollError>) -> PollOutcome {
        PollOutcome { poll: self, result }
    }
}
