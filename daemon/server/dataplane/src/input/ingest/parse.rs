//! Parses line protocol with a pool of interners, and builds only the points that tasks read.

use std::sync::LazyLock;

use model::line_protocol::{self, Interner, LineErrors, Precision, Selection, Wanted};
use model::{Str, Time};
use platform::system::clock;

use super::Ingest;

/// Size of the interner pool: one for each write that is likely to run concurrently.
static INTERNERS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(8, |cores| cores.get().min(8)));

impl Ingest {
    /// Bounds the memory of the parser's caches.
    pub fn with_cache_bytes(self, bytes: usize) -> Self {
        Self { interner_bytes: Some(bytes / *INTERNERS), ..self }
    }

    /// Builds only the points that some task wants. Defining a task blocks until parsing is done.
    pub(super) fn parse(
        &self,
        database: &Str,
        policy: &Str,
        precision: Precision,
        now: Time,
        body: &[u8],
    ) -> Selection {
        let no_tasks = |_: &Str| false;
        let routes = self.routes.read();
        let wanted: &dyn Wanted = match routes.index.matches(database, policy) {
            Some(matches) => matches,
            None => &no_tasks,
        };
        let pooled = self.interners.lock().pop();
        let mut interner =
            pooled.or_else(|| self.interner_bytes.map(Interner::within)).unwrap_or_default();
        let mut selection =
            line_protocol::select(body, now, precision, &mut interner, database, policy, wanted);
        drop(routes);
        influx::statistics::hide_tokens(&mut selection.points);
        let mut kept = self.interners.lock();
        if kept.len() < *INTERNERS {
            kept.push(interner);
        }
        selection
    }

    /// Validates a body without ingesting it.
    pub(crate) fn check(body: &[u8]) -> Result<(), LineErrors> {
        let nowhere = Str::from("");
        let precision = Precision::default();
        let mut interner = Interner::new();
        let no_tasks = |_: &Str| false;
        let Selection { errors, .. } = line_protocol::select(
            body,
            clock::now(),
            precision,
            &mut interner,
            &nowhere,
            &nowhere,
            &no_tasks,
        );
        if errors.count() == 0 { Ok(()) } else { Err(errors) }
    }
}
