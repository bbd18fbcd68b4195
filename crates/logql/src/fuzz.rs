//! Checks the parser, the printer and the analyses on any bytes.

use crate::ast::{Expr, MetricExpr};
use crate::{
    MAX_QUERY_BYTES, check_stages, parse, pretty, reach, reads_clock, run_order, scans, split_metric,
};
use larch_types::Span;

/// Parses the bytes, then prints, checks and analyses the tree. Panics if a printed tree does not parse to
/// the same tree.
pub fn fuzz_parse(bytes: &[u8]) {
    let query = String::from_utf8_lossy(bytes);
    let expr = match parse(&query) {
        Ok(expr) => expr,
        Err(error) => {
            assert!(!error.to_string().is_empty());
            return;
        }
    };
    let text = expr.to_string();
    for printed in [&text, &pretty(&expr)] {
        // The printed text may be longer than the largest query.
        if printed.len() < MAX_QUERY_BYTES {
            // A tree with NaN is not equal to itself, but its text is.
            let again = parse(printed).map(|again| again.to_string() == text);
            assert_eq!(again, Ok(true), "{}", printed.get(..1000).unwrap_or(printed));
        }
    }
    // Stages may be refused; they must not make the check panic.
    if check_stages(&expr).is_ok() {
        assert!(!scans(&expr).iter().any(|scan| run_order(scan.pipeline).len() != scan.pipeline.len()));
    }
    if let Expr::Metric(metric) = &expr {
        assert_eq!(reach(metric).is_none(), scans(&expr).is_empty());
        split_all_ways(metric);
    }
    reads_clock(&expr);
}

/// Every part of a split query must be a valid query.
fn split_all_ways(metric: &MetricExpr) {
    for piece in [None, Some(Span::from_secs(60))] {
        let Some(split) = split_metric(metric, piece) else { continue };
        assert!(split.subqueries.iter().any(|subquery| subquery.merge.is_some()));
        // A year split into minutes takes too long.
        for part in split.subqueries.iter().flat_map(|subquery| subquery.parts.iter().take(3)) {
            let text = part.to_string();
            let again = parse(&text).map(|again| again.to_string() == text);
            assert!(
                text.len() >= MAX_QUERY_BYTES || again == Ok(true),
                "{}",
                text.get(..1000).unwrap_or(&text)
            );
        }
    }
}
