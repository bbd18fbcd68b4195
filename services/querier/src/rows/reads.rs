//! Derives from a query which rows it needs: streams, time range and needles.

use std::sync::Arc;

use larch_logql::{
    Expr, LineOp, LineOperand, LogExpr, Scan, Stage, Steps, matcher_regex_bytes, pipeline_needles, scans,
};
use larch_proto::{CountedLabels, Direction, NeedleGroup, Selector};
use larch_store::needle_groups;
use larch_types::{Span, Timestamp};

/// Rows of selected streams in a time range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Read {
    /// Empty selects all streams.
    pub(crate) any_of: Vec<Selector>,
    /// Included.
    pub(crate) start: Timestamp,
    /// Not included.
    pub(crate) end: Timestamp,
    /// Matching rows have one needle of every group.
    pub(crate) needles: Vec<NeedleGroup>,
    pub(crate) direction: Direction,
    /// 0 means all rows.
    pub(crate) limit: u64,
    /// The labels that planned streams need to have.
    pub(crate) labels: Arc<CountedLabels>,
}

/// Memory of an open call without its selectors.
const CALL_BYTES: usize = 4 << 10;

/// The querier keeps the selectors of an open read for the planner, and an ingester keeps them twice.
const SELECTOR_COPIES: usize = 3;

impl Read {
    /// All rows of the streams in a time range, oldest first.
    pub(crate) fn all(any_of: Vec<Selector>, (start, end): (Timestamp, Timestamp)) -> Self {
        Self {
            any_of,
            start,
            end,
            needles: Vec::new(),
            direction: Direction::Forward,
            limit: 0,
            labels: Arc::new(CountedLabels::All),
        }
    }

    /// Memory of the read while it is open, without rows. Each tenant of a query has its own copy, also of the regexes.
    pub(crate) fn open_bytes(&self) -> u64 {
        let needles: usize = self.needles.iter().map(NeedleGroup::bytes).sum();
        (CALL_BYTES + SELECTOR_COPIES * needles) as u64 + open_selector_bytes(&self.any_of)
    }
}

/// Memory of selectors in an open read.
pub(super) fn open_selector_bytes(any_of: &[Selector]) -> u64 {
    let matchers = any_of.iter().flat_map(|selector| &selector.matchers);
    let texts: usize = matchers.clone().map(|one| size_of_val(one) + one.name.len() + one.value.len()).sum();
    (SELECTOR_COPIES * texts) as u64 + matcher_regex_bytes(matchers)
}

/// The read of a log query. It has a limit only if every row with the needles is part of the result.
pub(crate) fn log_read(
    log: &LogExpr,
    (start, end): (Timestamp, Timestamp),
    direction: Direction,
    limit: u64,
) -> Read {
    let limit = if needles_decide(log) { limit } else { 0 };
    Read {
        any_of: vec![Selector { matchers: log.matchers.clone() }],
        start,
        end,
        needles: log_needles(log),
        direction,
        limit,
        labels: Arc::new(CountedLabels::All),
    }
}

pub(crate) fn log_needles(log: &LogExpr) -> Vec<NeedleGroup> {
    let (line, labels) = pipeline_needles(&log.pipeline);
    needle_groups(&line, &labels)
}

/// Whether every row with the needles passes all stages.
fn needles_decide(log: &LogExpr) -> bool {
    let mut is_stored_line = true;
    for stage in &log.pipeline {
        match stage {
            Stage::LineFilter(filter) => {
                // Filters with alternatives, such as `|= "a" or "b"`, may have no needles.
                let is_plain = matches!(filter.operands.as_slice(), [LineOperand::Text(_)]);
                if !is_stored_line || filter.op != LineOp::Contains || !is_plain {
                    return false;
                }
            }
            Stage::LabelFilter(_) => return false,
            Stage::LineFormat(_) | Stage::Unpack | Stage::Decolorize => is_stored_line = false,
            Stage::Json(_)
            | Stage::Logfmt(_)
            | Stage::Regexp(_)
            | Stage::Pattern(_)
            | Stage::LabelFormat(_)
            | Stage::Drop(_)
            | Stage::Keep(_) => {}
        }
    }
    true
}

/// A read, and the numbers of the query's ranges that need it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RangeRead {
    pub(crate) read: Read,
    pub(crate) ranges: Vec<usize>,
}

/// The reads of a metric query: its windows, clipped to the time range of the piece. Overlapping ranges of
/// the same selector share a read, so each range needs only one.
pub(crate) fn metric_reads(
    expr: &Expr,
    steps: Steps,
    (start, end): (Timestamp, Timestamp),
) -> Vec<RangeRead> {
    let mut reads: Vec<RangeRead> = Vec::new();
    let windows = scans(expr).into_iter().map(|scan| window_read(&scan, steps));
    let mut found: Vec<(usize, Read)> = windows.enumerate().collect();
    found.sort_by_key(|(_, read)| read.start);
    for (range, mut read) in found {
        read.start = read.start.max(start);
        read.end = read.end.min(end);
        if read.start >= read.end {
            continue;
        }
        let same = |known: &&mut RangeRead| known.read.any_of == read.any_of && read.start <= known.read.end;
        match reads.iter_mut().find(same) {
            None => reads.push(RangeRead { read, ranges: vec![range] }),
            Some(known) => {
                known.ranges.push(range);
                known.read.end = known.read.end.max(read.end);
                // Comparing all pairs would be too slow for thousands of filters.
                let shared = known
                    .read
                    .needles
                    .iter()
                    .zip(&read.needles)
                    .take_while(|(one, other)| one == other)
                    .count();
                known.read.needles.truncate(shared);
            }
        }
    }
    reads
}

/// Covers (t − offset − range, t − offset] for all steps t.
fn window_read(scan: &Scan<'_>, steps: Steps) -> Read {
    const NEXT: Span = Span::from_nanos(1);
    Read {
        any_of: vec![Selector { matchers: scan.matchers.to_vec() }],
        start: steps.start().minus(scan.offset).minus(scan.range).plus(NEXT),
        end: steps.end().minus(scan.offset).plus(NEXT),
        needles: needle_groups(&scan.needles, &scan.label_needles),
        direction: Direction::Forward,
        limit: 0,
        labels: Arc::new(CountedLabels::All),
    }
}

#[cfg(test)]
mod tests {
    use larch_logql::{parse, parse_log};

    use super::*;

    const SECOND: Span = Span::from_secs(1);

    fn at(second: i64) -> Timestamp {
        Timestamp::from_secs(second)
    }

    #[test]
    fn log_queries_are_limited_where_needles_decide() {
        for (query, needles, limited) in [
            (r#"{a="1"}"#, 0, true),
            (r#"{a="1"} |= "x" |= "y""#, 2, true),
            (r#"{a="1"} |= """#, 0, true),
            (r#"{a="1"} | json |= "x" | line_format "{{.a}}" | drop b"#, 1, true),
            (r#"{a="1"} |= "x" or "y""#, 1, false),
            (r#"{a="1"} |= "x" | line_format "z" |= "z""#, 1, false),
            (r#"{a="1"} |= "x" | level="error""#, 2, false),
            (r#"{a="1"} != "x""#, 0, false),
            (r#"{a="1"} |~ "x+""#, 1, false),
            (r#"{a="1"} |= ip("1.2.3.4")"#, 1, false),
        ] {
            let log = parse_log(query).unwrap();
            let read = log_read(&log, (at(1), at(2)), Direction::Backward, 7);
            assert_eq!(read.needles.len(), needles, "{query}");
            assert_eq!(read.limit, if limited { 7 } else { 0 }, "{query}");
        }
    }

    #[test]
    fn metric_queries_read_their_windows() {
        let check = |query: &str, want: &[(&str, i64, i64, usize)]| {
            let steps = Steps::range(at(1000), at(1100), SECOND).unwrap();
            let expr = parse(query).unwrap();
            let mut found = Vec::new();
            let reads = metric_reads(&expr, steps, (at(0), at(5000)));
            let mut served = Vec::new();
            for RangeRead { read, ranges } in reads {
                served.extend(ranges);
                let [selector] = read.any_of.as_slice() else { panic!("{query}: one selector") };
                let name = selector.matchers[0].value.clone();
                // Windows exclude their start and include their end.
                let nanos = |time: Timestamp| time.minus(Span::from_nanos(1)).nanos() / 1_000_000_000;
                assert_eq!(read.start.nanos() % 1_000_000_000, 1, "{query}");
                found.push((name, nanos(read.start), nanos(read.end), read.needles.len()));
            }
            let found: Vec<_> = found.iter().map(|(n, s, e, c)| (n.as_str(), *s, *e, *c)).collect();
            assert_eq!(found, want, "{query}");
            served.sort_unstable();
            assert_eq!(served, (0..scans(&expr).len()).collect::<Vec<_>>(), "{query}");
        };
        check(r#"rate({a="x"} |= "n" [10s])"#, &[("x", 990, 1100, 1)]);
        check(r#"rate({a="x"}[10s] offset 5s)"#, &[("x", 985, 1095, 0)]);
        check(r#"rate({a="x"}[10s] offset -5s)"#, &[("x", 995, 1105, 0)]);
        check(r#"rate({a="x"}[10s]) / rate({a="y"}[20s])"#, &[("y", 980, 1100, 0), ("x", 990, 1100, 0)]);
        check(r#"rate({a="x"} |= "n" [10s]) / rate({a="x"}[20s])"#, &[("x", 980, 1100, 0)]);
        check(r#"rate({a="x"} |= "n" [10s]) / rate({a="x"} |= "n" [20s])"#, &[("x", 980, 1100, 1)]);
        check(
            r#"rate({a="x"}[1s]) / rate({a="x"}[1s] offset 10m)"#,
            &[("x", 399, 500, 0), ("x", 999, 1100, 0)],
        );
        check(r#"rate({a="x"} |= "n" | b="1" [10s]) / rate({a="x"} |= "n" [20s])"#, &[("x", 980, 1100, 1)]);
        check("vector(1)", &[]);
        let expr = parse(r#"rate({a="x"}[10s])"#).unwrap();
        let steps = Steps::at(at(1000));
        let read = &metric_reads(&expr, steps, (at(995), at(998)))[0].read;
        assert_eq!((read.start, read.end), (at(995), at(998)), "the piece bounds it");
        assert_eq!(metric_reads(&expr, steps, (at(0), at(5))), []);
    }

    #[test]
    fn memory_includes_the_name_of_each_needle() {
        let bytes = |name: &str| {
            let log = parse_log(&format!(r#"{{a="1"}} | {name}=~"xx|yy""#)).unwrap();
            log_needles(&log).iter().map(NeedleGroup::bytes).sum::<usize>()
        };
        assert_eq!(bytes(&"n".repeat(1001)) - bytes("n"), 2000);
    }
}
