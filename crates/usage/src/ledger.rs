//! The totals of this process, and which of them the store has.

use std::io;

use bytes::Bytes;
use larch_role::{DayUsage, UsageMeter};
use larch_runtime::Env;
use larch_store::Key;
use larch_types::{Day, Span};
use tracing::error;

use crate::format::encode;
use crate::objects::{ObjectName, PartId};

/// A process tries to write the usage of a day for this long after its end. This bounds its memory during an outage, and
/// lets compactors sum the day.
pub(crate) const WRITE_FOR: Span = Span::from_days(2);

pub(crate) struct Ledger {
    env: Env,
    meter: UsageMeter,
    keeps_queries: bool,
    /// Open parts, at most one for each day, and closed ones that the store may lack.
    parts: Vec<Part>,
}

pub(crate) struct Part {
    pub(crate) id: PartId,
    pub(crate) day: Day,
    pub(crate) usage: DayUsage,
    /// A closed part never changes. Later counts of its day begin another part.
    is_closed: bool,
    revision: u64,
    saved_revision: u64,
}

/// A part that the store lacks.
pub(crate) struct Unsaved {
    pub(crate) part: PartId,
    pub(crate) revision: u64,
    pub(crate) key: Key,
    pub(crate) bytes: Bytes,
}

impl Ledger {
    pub(crate) fn new(env: Env, meter: UsageMeter, keeps_queries: bool) -> Self {
        Self { env, meter, keeps_queries, parts: Vec::new() }
    }

    /// Adds the counts of the meter, and returns all parts.
    pub(crate) fn collect(&mut self) -> &[Part] {
        for (day, mut usage) in self.meter.take() {
            if !self.keeps_queries {
                usage.forget_queries();
            }
            if let Some(part) = self.parts.iter_mut().find(|part| part.day == day && !part.is_closed) {
                part.usage.add_day(usage);
                part.revision += 1;
            } else {
                let id = self.env.random.next_u64();
                self.parts.push(Part { id, day, usage, is_closed: false, revision: 1, saved_revision: 0 });
            }
        }
        &self.parts
    }

    /// Closes the parts of past days, or all if the process stops. Returns the objects to write.
    pub(crate) fn unsaved(&mut self, is_stopping: bool) -> io::Result<Vec<Unsaved>> {
        self.collect();
        let now = self.env.clock.now();
        for Part { day, .. } in
            self.parts.extract_if(.., |part| now.since(part.day.next().start()) >= WRITE_FOR)
        {
            error!(%day, "the usage of a day may be incomplete, because it could not be stored for two days");
        }
        let mut unsaved = Vec::new();
        for part in &mut self.parts {
            if !part.is_closed && (is_stopping || part.day < now.day()) {
                part.is_closed = true;
                part.revision += 1;
            }
            if part.saved_revision < part.revision {
                let name =
                    if part.is_closed { ObjectName::Closed(part.id) } else { ObjectName::Open(part.id) };
                let key = name.key(part.day);
                let bytes = encode(&part.usage, part.revision)?.into();
                unsaved.push(Unsaved { part: part.id, revision: part.revision, key, bytes });
            }
        }
        Ok(unsaved)
    }

    pub(crate) fn mark_saved(&mut self, written: &Unsaved) {
        for part in self.parts.iter_mut().filter(|part| part.id == written.part) {
            part.saved_revision = part.saved_revision.max(written.revision);
        }
        self.parts.retain(|part| !part.is_closed || part.saved_revision < part.revision);
    }
}
