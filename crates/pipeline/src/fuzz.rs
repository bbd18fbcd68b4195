//! Fuzz target for lines and for saved state.

use std::sync::{Arc, LazyLock};

use larch_config::parse_yaml;
use larch_types::{Labels, Timestamp};

use crate::counters::Counters;
use crate::entry::{Line, Row};
use crate::pipeline::{Options, Pipeline};
use crate::runner::Runner;
use crate::stream::Stream;

const STAGES: &str = r#"
- decolorize:
- json: {expressions: {level: level, time: a.time, first: "list[0]"}}
- logfmt: {mapping: {user: user}}
- regex: {expression: '^(?P<time>\S+) (?P<level>[A-Z]+)'}
- timestamp: {source: time, format: RFC3339, fallback_formats: [Unix, "Jan _2 15:04:05"]}
- replace: {expression: 'key=(\w+)', replace: '{{ .Value | ToUpper }}'}
- labels: {level: null}
- structured_metadata: {user: null}
- limit: {rate: 1, burst: 20, drop: true}
- match: {selector: '{level="INFO"}', stages: [{sampling: {rate: 0.5}}, {pack: {labels: [level]}}]}
"#;

#[expect(clippy::expect_used, reason = "the stages are a constant, and a test runs them")]
static PIPELINE: LazyLock<Arc<Pipeline>> = LazyLock::new(|| {
    let options =
        Options { detects_framing: true, joins_stack_traces: true, max_line_bytes: 200, local_zone: None };
    let stages = parse_yaml("fuzz", STAGES).expect("valid YAML");
    Pipeline::new(Some(&stages), options, &Arc::new(Counters::default())).expect("valid stages")
});

/// Runs the bytes as lines, with and without a restart after each line. Both must give the same rows. Also restores a
/// runner from the bytes.
pub fn fuzz_pipeline(bytes: &[u8]) {
    assert_eq!(rows(Runner::new(&PIPELINE), bytes, false), rows(Runner::new(&PIPELINE), bytes, true));
    if let Ok(runner) = Runner::restore(&PIPELINE, bytes) {
        rows(runner, bytes, false);
    }
}

#[expect(clippy::expect_used, reason = "the fuzzer looks for this failure")]
fn rows(mut runner: Runner, bytes: &[u8], restarts: bool) -> Vec<String> {
    let stream = &Stream::new(Labels::default());
    let mut rows = Vec::new();
    let mut emit = |row: Row<'_>| rows.push(format!("{row:?}"));
    for (position, text) in (0..).zip(bytes.split(|byte| *byte == b'\n')) {
        let now = Timestamp::from_millis(position as i64);
        runner.push(
            Line { stream, text, timestamp: now, has_own_timestamp: false, metadata: &[], position, now },
            &mut emit,
        );
        if restarts {
            runner = Runner::restore(&PIPELINE, &runner.save()).expect("a runner reads its own state");
        }
    }
    runner.finish(&mut emit);
    assert_eq!(runner.held_from(), None);
    rows
}
