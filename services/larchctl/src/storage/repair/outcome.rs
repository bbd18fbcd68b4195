//! The results of a repair, as text and as JSON.

use std::collections::BTreeSet;

use larch_proto::{Partition, SegmentEntry};
use larch_segment::{Corrupt, Segment};
use larch_store::Finding;
use larch_types::Timestamp;
use serde_json::{Value, json};

use crate::report::Report;
use crate::storage::findings::{as_lines, finding_as_json};

/// Streams per object that the text names, to fit a screen. JSON has all of them.
const MAX_SHOWN_STREAMS: usize = 20;

/// The results of a command.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    pub(super) objects: Vec<(Finding, Outcome)>,
    pub(super) intact_segments: u64,
    /// Tenants and named objects that were not examined completely, each with its reason.
    pub(super) failures: Vec<String>,
    /// The store's reason for not showing the versions of objects.
    pub(super) refusal: Option<String>,
}

/// The result for one damaged object.
#[derive(Debug)]
pub(super) enum Outcome {
    /// No row is lost. The text says how.
    Repaired(String),
    /// The object is still damaged, because the repair needs `--accept-loss`.
    WouldLose(Loss),
    /// Queries work again, without these rows.
    Lost(Loss),
    /// Like [`Self::WouldLose`], for a document of a delete request. The text names the loss.
    WouldLoseDocument(&'static str),
    LostDocument(&'static str),
    /// The object is still damaged. The text says why.
    Stuck(String),
}

/// Rows that a repair gives up. If some inputs of a merge exist, fewer are lost than this names.
#[derive(Debug)]
pub(super) struct Loss {
    gaps: Vec<Gap>,
    /// Kept lines and all lines of the object. `None` if nothing tells how many it had.
    lines: Option<(u64, u64)>,
}

#[derive(Debug)]
struct Gap {
    /// Labels of a stream, or the known labels of several.
    streams: String,
    /// Both times are inclusive. `None` means any time.
    range: Option<(Timestamp, Timestamp)>,
}

impl Outcome {
    pub(super) fn other_format() -> Self {
        let text = "another build of Larch may have written it; use its larchctl, or delete the object and repair again";
        Self::Stuck(text.to_owned())
    }

    const fn name(&self) -> &'static str {
        match self {
            Self::Repaired(_) => "repaired",
            Self::Lost(_) | Self::LostDocument(_) => "lost",
            Self::WouldLose(_) | Self::WouldLoseDocument(_) | Self::Stuck(_) => "damaged",
        }
    }

    fn text(&self) -> String {
        match self {
            Self::Repaired(how) => format!("  repaired: {how}\n"),
            Self::WouldLose(loss) => format!("  not repaired: --accept-loss would give up {}", loss.text()),
            Self::Lost(loss) => format!("  gave up {}", loss.text()),
            Self::WouldLoseDocument(loss) => format!("  not repaired: --accept-loss would give up {loss}\n"),
            Self::LostDocument(loss) => format!("  gave up {loss}\n"),
            Self::Stuck(why) => format!("  not repaired: {why}\n"),
        }
    }
}

impl Loss {
    /// The rows that a fact embedded. Only their day is known.
    pub(super) fn of_fact(partition: Partition) -> Self {
        let range = match partition {
            Partition::Day(day) => Some((day.start(), Timestamp::from_nanos(day.next().start().nanos() - 1))),
            Partition::Wide => None,
        };
        Self { gaps: vec![Gap { streams: "unknown streams".to_owned(), range }], lines: None }
    }

    /// A whole segment. The catalog knows its times, and the labels that have few values.
    pub(super) fn of_entry(entry: &SegmentEntry) -> Self {
        let mut matchers = Vec::new();
        for summary in &entry.label_summaries {
            let operator = if summary.values.len() == 1 { "=" } else { "=~" };
            matchers.push(format!("{}{operator}{:?}", summary.name, summary.values.join("|")));
        }
        let streams = if matchers.is_empty() {
            "unknown streams".to_owned()
        } else {
            format!("streams among {{{}}}", matchers.join(", "))
        };
        Self { gaps: vec![Gap { streams, range: Some((entry.first, entry.last)) }], lines: None }
    }

    /// Some chunks of a segment, with one gap for each stream and chunk. `None` if there are none.
    pub(super) fn of_chunks(segment: &Segment, chunks: &BTreeSet<u32>) -> Result<Option<Self>, Corrupt> {
        let index = segment.index();
        let mut gaps = Vec::new();
        for stream in 0..index.streams() {
            for span in index.spans(stream)?.iter().filter(|span| chunks.contains(&span.chunk)) {
                let range = Some((span.first_time, span.last_time));
                gaps.push(Gap { streams: index.labels(stream)?.canonical(), range });
            }
        }
        Ok((!chunks.is_empty()).then_some(Self { gaps, lines: None }))
    }

    pub(super) fn with_lines(self, kept: u64, all: u64) -> Self {
        Self { lines: Some((kept, all)), ..self }
    }

    fn text(&self) -> String {
        let mut text = match self.lines {
            Some((kept, all)) => format!("{} of {all} lines, in:\n", all.saturating_sub(kept)),
            None => "an unknown number of lines, in:\n".to_owned(),
        };
        for Gap { streams, range } in self.gaps.iter().take(MAX_SHOWN_STREAMS) {
            let times =
                range.map_or("at any time".to_owned(), |(first, last)| format!("from {first} to {last}"));
            text += &format!("    {streams} {times}\n");
        }
        if self.gaps.len() > MAX_SHOWN_STREAMS {
            text += &format!("    and {} more; -o json lists all\n", self.gaps.len() - MAX_SHOWN_STREAMS);
        }
        text
    }

    fn json(&self) -> Value {
        let gap = |Gap { streams, range }: &Gap| {
            let (first, last) = range.map(|(first, last)| (first.to_string(), last.to_string())).unzip();
            json!({ "streams": streams, "first_time": first, "last_time": last })
        };
        let lines = self.lines.map(|(kept, all)| all.saturating_sub(kept));
        json!({ "lines": lines, "gaps": self.gaps.iter().map(gap).collect::<Vec<_>>() })
    }
}

impl Outcomes {
    /// The report is good if no damage remains. An accepted loss is not damage.
    pub(super) fn report(&self) -> Report {
        Report {
            text: self.text(),
            json: self.json(),
            is_good: self.count("damaged") == 0 && self.failures.is_empty(),
        }
    }

    fn count(&self, name: &str) -> usize {
        self.objects.iter().filter(|(_, outcome)| outcome.name() == name).count()
    }

    fn text(&self) -> String {
        let mut text = String::new();
        for (finding, outcome) in &self.objects {
            text += &as_lines(std::slice::from_ref(finding));
            text += &outcome.text();
        }
        text.extend(self.failures.iter().map(|failure| format!("failed   {failure}\n")));
        text.extend(
            self.refusal.iter().map(|refusal| format!("older versions could not be read: {refusal}\n")),
        );
        let [repaired, lost, damaged] = ["repaired", "lost", "damaged"].map(|name| self.count(name));
        text += &format!(
            "{} segments are good; {repaired} objects were repaired without loss, {lost} with loss, \
             {damaged} are still damaged",
            self.intact_segments
        );
        if self
            .objects
            .iter()
            .any(|(_, outcome)| matches!(outcome, Outcome::WouldLose(_) | Outcome::WouldLoseDocument(_)))
        {
            text += "\nName a backup with --backup TARGET, or accept the loss with --accept-loss. For 30 minutes after its \
                     upload, a segment is also in ingester.wal.dir of its ingester, as ID.TENANT.seg: copy that over the object.";
        }
        text
    }

    fn json(&self) -> Value {
        let mut objects = Vec::new();
        for (finding, outcome) in &self.objects {
            let mut object = finding_as_json(finding);
            object["result"] = outcome.name().into();
            match outcome {
                Outcome::Repaired(text) | Outcome::Stuck(text) => object["details"] = text.as_str().into(),
                Outcome::WouldLoseDocument(text) | Outcome::LostDocument(text) => {
                    object["details"] = (*text).into()
                }
                Outcome::WouldLose(loss) | Outcome::Lost(loss) => object["loss"] = loss.json(),
            }
            objects.push(object);
        }
        json!({
            "good_segments": self.intact_segments, "objects": objects, "failures": self.failures,
            "versions_refused": self.refusal,
        })
    }
}
