//! A source for tests, and the table check that most of them use.

use std::sync::Arc;

use larch_config::{Node, parse_yaml};
use larch_pipeline::{Counters, Line, Options, Pipeline, Row, Runner, Stream};
use larch_types::{Labels, Timestamp};

pub(crate) const AUTOMATIC: Options<'static> =
    Options { detects_framing: true, joins_stack_traces: true, max_line_bytes: 1 << 20, local_zone: None };

pub(crate) struct Source {
    pub(crate) counters: Arc<Counters>,
    pub(crate) pipeline: Arc<Pipeline>,
    pub(crate) runner: Runner,
    pub(crate) now: Timestamp,
    pub(crate) has_own_timestamps: bool,
    pub(crate) rows: Vec<String>,
    position: u64,
}

impl Source {
    pub(crate) fn new(stages: &str, options: Options<'_>) -> Self {
        Self::of(Some(&parse_yaml("test", stages).unwrap()), options)
    }

    pub(crate) fn of(stages: Option<&Node>, options: Options<'_>) -> Self {
        let counters = Arc::new(Counters::default());
        let pipeline = Pipeline::new(stages, options, &counters).unwrap();
        Self {
            runner: Runner::new(&pipeline),
            now: "2026-06-01T00:00:00Z".parse().unwrap(),
            has_own_timestamps: false,
            rows: Vec::new(),
            position: 0,
            counters,
            pipeline,
        }
    }

    pub(crate) fn push(&mut self, text: impl AsRef<[u8]>) {
        let line = Line {
            stream: &Stream::new(Labels::from_pairs([("job", "a")]).unwrap()),
            text: text.as_ref(),
            timestamp: self.now,
            has_own_timestamp: self.has_own_timestamps,
            metadata: &[],
            position: self.position,
            now: self.now,
        };
        self.position += line.text.len() as u64 + 1;
        self.runner.push(line, &mut |row| self.rows.push(describe(row)));
    }

    pub(crate) fn restart(&mut self) {
        self.runner = Runner::restore(&self.pipeline, &self.runner.save()).unwrap();
    }

    pub(crate) fn expire(&mut self, now: Timestamp) {
        self.runner.expire(now, &mut |row| self.rows.push(describe(row)));
    }

    pub(crate) fn finish(&mut self) -> Vec<String> {
        self.runner.finish(&mut |row| self.rows.push(describe(row)));
        std::mem::take(&mut self.rows)
    }

    /// The samples that are not 0.
    pub(crate) fn metrics(&self) -> Vec<String> {
        let mut page = String::new();
        self.counters.write(self.now, &mut page);
        page.lines()
            .filter(|line| !line.starts_with('#') && !line.ends_with(" 0"))
            .map(str::to_owned)
            .collect()
    }
}

/// `TIME LABELS METADATA TENANT TEXT`, without the parts that no stage has changed.
fn describe(row: Row<'_>) -> String {
    let mut parts = Vec::new();
    parts.extend(row.has_own_timestamp.then(|| row.timestamp.to_string()));
    parts.extend((row.stream.text() != r#"{job="a"}"#).then(|| row.stream.text().to_owned()));
    parts.extend(row.metadata.iter().map(|(name, value)| format!("[{name}={value}]")));
    parts.extend(row.stream.tenant().map(|tenant| format!("<{tenant}>")));
    parts.push(String::from_utf8_lossy(row.text).into_owned());
    parts.join(" ")
}

/// Runs the lines twice: straight, and with a restart after each line.
#[track_caller]
pub(crate) fn check_with(new_source: impl Fn() -> Source, lines: &[&str], want: &[&str]) {
    for restarts in [false, true] {
        let mut source = new_source();
        for line in lines {
            source.push(line);
            if restarts {
                source.restart();
            }
        }
        assert_eq!(source.finish(), want, "restarts: {restarts}");
    }
}

#[track_caller]
pub(crate) fn check(stages: &str, lines: &[&str], want: &[&str]) {
    check_with(|| Source::new(stages, Options::default()), lines, want);
}
