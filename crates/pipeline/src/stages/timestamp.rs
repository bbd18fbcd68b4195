//! The stage `timestamp`.

use larch_config::Problem;
use larch_template::TimeParser;
use larch_types::{Timestamp, quoted};

use crate::entry::Entry;
use crate::keys::Keys;
use crate::stage::{Flow, Stage, Work};
use crate::time::TimeFormat;

/// Sets of labels whose last time is known. Each checkpoint contains them, and a source rarely has twenty.
const MAX_REMEMBERED: usize = 256;

#[derive(Debug)]
pub(crate) struct ParseTime {
    source: String,
    formats: Vec<TimeFormat>,
    parser: TimeParser,
    /// Whether a line without a time follows the previous line by a nanosecond.
    fudges: bool,
}

impl ParseTime {
    pub(crate) fn new(keys: &Keys<'_>, local_zone: Option<&str>) -> Result<Self, Problem> {
        keys.allow(&["source", "format", "fallback_formats", "location", "action_on_failure"])?;
        let mut formats = Vec::new();
        for format in [vec![keys.required_text("format")?], keys.texts("fallback_formats")?].concat() {
            let cure = "use a name such as RFC3339 or UnixMs, or write the time 2006-01-02 15:04:05 as the log would";
            let unknown = || keys.problem_at("format", format!("unknown format {}; {cure}", quoted(&format)));
            formats.push(TimeFormat::new(&format).ok_or_else(unknown)?);
        }
        let location = keys.text("location")?.unwrap_or_default();
        let zone = if location == "Local" { local_zone } else { Some(location.as_str()) };
        let zone = zone.ok_or_else(|| {
            keys.problem_at(
                "location",
                "the machine's time zone has no name; set TZ to one such as Europe/Berlin",
            )
        })?;
        let parser = TimeParser::in_zone(zone).ok_or_else(|| {
            let text = format!("unknown time zone {}; use a name such as UTC or Europe/Berlin", quoted(zone));
            keys.problem_at("location", text)
        })?;
        let fudges = keys.choice("action_on_failure", &["fudge", "skip"])? == "fudge";
        Ok(Self { source: keys.required_text("source")?, formats, parser, fudges })
    }
}

impl Stage for ParseTime {
    fn run(&self, entry: &mut Entry, work: &mut Work<'_>) -> Flow {
        let text = entry.value(&self.source);
        // The time of a container runtime is better than a guess.
        if text.is_none() && entry.has_own_timestamp {
            return Flow::Next;
        }
        let parse = |text| self.formats.iter().find_map(|format| format.parse(text, &self.parser, entry.now));
        let mut time = text.and_then(parse);
        if self.fudges {
            let key = entry.labels_id();
            let after_last = || Some(Timestamp::from_nanos(work.memory.numbers.get(&key)?.saturating_add(1)));
            time = time.or_else(after_last);
            if let Some(time) = time {
                work.memory.remember(key, time.nanos(), MAX_REMEMBERED);
            }
        }
        if let Some(time) = time {
            entry.set_time(time);
        }
        Flow::Next
    }
}
