//! Finds queries whose answer depends on the time at which they run.

use super::scans;
use crate::ast::{Expr, FormatValue, Stage};

/// Whether a template may call `now`, so that the same query may have another answer later. A template that
/// contains the word for another reason counts too.
pub fn reads_clock(expr: &Expr) -> bool {
    let mentions = |template: &str| template.contains("now");
    scans(expr).iter().flat_map(|scan| scan.pipeline).any(|stage| match stage {
        Stage::LineFormat(template) => mentions(template),
        Stage::LabelFormat(formats) => formats
            .iter()
            .any(|format| matches!(&format.value, FormatValue::Template(template) if mentions(template))),
        _ => false,
    })
}
