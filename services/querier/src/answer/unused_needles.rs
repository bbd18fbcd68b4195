//! Tells users which filters of a query skip no chunks, and why.

use larch_logql::{AnyOf, FilterNeedles, LabelNeedle, NeedleKind, Stage, filter_needles};
use larch_segment::is_indexed;

/// A generated query may have thousands of filters, and every piece reports its reasons.
const MAX_REASONS: usize = 8;

/// Enough to recognize a filter.
const MAX_SHOWN_CHARACTERS: usize = 80;

const TOO_SHORT: &str = "its words are too short to be indexed; search for a longer text, such as a whole id";

/// Returns a reason for each filter without a useful needle.
pub(super) fn explain<'a>(pipelines: impl IntoIterator<Item = &'a [Stage]>) -> Vec<String> {
    let mut reasons = Vec::new();
    for FilterNeedles { filter, needles } in pipelines.into_iter().flat_map(filter_needles) {
        let reason = match needles {
            Ok(needles) if has_indexed_group(&needles) => continue,
            Ok(_) => TOO_SHORT.to_owned(),
            Err(reason) => reason.to_string(),
        };
        let shown: String = filter.to_string().trim().chars().take(MAX_SHOWN_CHARACTERS).collect();
        let reason = format!("needles: `{shown}` skips no chunks: {reason}");
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
        if reasons.len() == MAX_REASONS {
            break;
        }
    }
    reasons
}

fn has_indexed_group(needles: &NeedleKind) -> bool {
    let is_text_indexed = |any: &AnyOf| any.0.iter().all(|needle| is_indexed(&needle.bytes));
    // Labels and metadata are indexed whatever their length.
    let is_value_indexed = |needle: &LabelNeedle| {
        !(needle.may_be_capture || needle.may_be_field || needle.is_part)
            || is_indexed(needle.value.as_bytes())
    };
    match needles {
        NeedleKind::Line(required) => required.0.iter().any(is_text_indexed),
        NeedleKind::Labels(groups) => groups.iter().any(|group| group.iter().all(is_value_indexed)),
    }
}

#[cfg(test)]
mod tests {
    use larch_logql::parse_log;

    use super::*;

    #[test]
    fn only_filters_that_skip_nothing_are_reported() {
        for (pipeline, want) in [
            (r#"|= "refused" |= "10.2.3.4" | code="5" | json | user="alice""#, None),
            (r#"!= "refused""#, Some("negated")),
            (r#"|= "500""#, Some("too short")),
            (r#"| json | status="500""#, Some("too short")),
            (r#"| line_format "{{.a}} {{.b}}" |= "refused""#, Some("output of line_format")),
        ] {
            let log = parse_log(&format!(r#"{{app="a"}} {pipeline}"#)).unwrap();
            let reasons = explain([log.pipeline.as_slice()]);
            assert_eq!(reasons.len(), usize::from(want.is_some()), "{reasons:?}");
            assert!(want.is_none_or(|want| reasons[0].contains(want)), "{reasons:?}");
        }
    }
}
