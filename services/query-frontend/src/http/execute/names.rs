//! Warns about names in an SQL statement that no row has.
//!
//! The index may rule out every chunk, so that a scan sees no value even of a common field. A sample of the newest rows tells
//! such fields from mistakes, and provides the suggestions.

use std::collections::BTreeSet;

use larch_api::INTERNAL_LABELS;
use larch_logql::{LogExpr, normalized_name};
use larch_proto::{FieldSummary, Question, Selector};
use larch_types::{MatchOp, Matcher, Span, nearest};

use super::Execution;
use super::table::TableScan;
use crate::error::ReadError;
use crate::plan::{Range, build_piece};
use crate::run::Sharing;

/// Counting the fields of this many bytes takes about 50 ms.
const SAMPLE_BYTES: u64 = 16 << 20;

/// Halves 30 days to a few seconds.
const MAX_HALVINGS: usize = 20;

/// Each name is compared with all fields of the sample.
const MAX_NAMES: usize = 8;
const MAX_NAME_BYTES: usize = 200;

impl Execution<'_> {
    /// The statement has succeeded, so an error here only omits the warnings.
    pub(in crate::http) async fn warn_about_names(&mut self, scans: &[TableScan]) {
        let found_in = |scan: &TableScan| -> Vec<String> {
            scan.found
                .iter()
                .flatten()
                .filter_map(|column| scan.names.get(*column as usize))
                .cloned()
                .collect()
        };
        let mut settled: BTreeSet<String> = scans.iter().flat_map(found_in).collect();
        for scan in scans.iter().filter(|scan| scan.found.is_some()) {
            let is_open =
                |name: &&String| (1..=MAX_NAME_BYTES).contains(&name.len()) && !settled.contains(*name);
            let names: Vec<&String> = scan.names.iter().filter(is_open).take(MAX_NAMES).collect();
            if names.is_empty() {
                continue;
            }
            let Ok(Some(fields)) = self.sample_fields(scan, &names).await else { continue };
            for name in names {
                if settled.insert(name.clone()) {
                    self.warnings.extend(warning(name, &fields));
                }
            }
        }
    }

    /// `None` if there are no rows, or too many in a short time.
    async fn sample_fields(
        &self,
        scan: &TableScan,
        names: &[&String],
    ) -> Result<Option<Vec<FieldSummary>>, ReadError> {
        let mut matchers = scan.selection.matchers.clone();
        matchers.retain(|matcher| !names.contains(&&matcher.name));
        let absent = |name: &str| Matcher { name: name.to_owned(), op: MatchOp::Equal, value: String::new() };
        matchers.extend(INTERNAL_LABELS.map(absent));
        let Some(range) = self.find_sample(scan, &Selector { matchers: matchers.clone() }).await? else {
            return Ok(None);
        };
        let query = LogExpr { matchers, pipeline: Vec::new() }.to_string();
        let mut pieces = self.new_pieces();
        pieces.push(build_piece(
            &scan.template,
            Question::Fields { query, names: Vec::new() },
            range,
            None,
        ))?;
        let results = self.run_pieces(pieces, Sharing::Private).await?;
        let batches = results.into_iter().flat_map(|result| result.fields);
        let fields: Vec<FieldSummary> = batches.flat_map(|batch| batch.fields).collect();
        Ok((!fields.is_empty()).then_some(fields))
    }

    /// Halves the range of the scan until it is small. Keeps the newer half unless it is empty.
    async fn find_sample(&self, scan: &TableScan, selector: &Selector) -> Result<Option<Range>, ReadError> {
        let Some(bounds) = scan.bounds else { return Ok(None) };
        let estimate =
            |range| self.estimate_bytes(&scan.template.tenants, vec![selector.clone()], Vec::new(), range);
        let mut start = bounds.start;
        let mut end = bounds.end;
        let mut bytes = estimate((start, end)).await?;
        for _ in 0..MAX_HALVINGS {
            if bytes <= SAMPLE_BYTES {
                return Ok(Some((start, end)));
            }
            let middle = start.plus(Span::from_nanos(end.since(start).nanos() / 2));
            match estimate((middle, end)).await? {
                0 => end = middle,
                newer => {
                    start = middle;
                    bytes = newer;
                }
            }
        }
        Ok(None)
    }
}

/// `None` if a field has the name.
fn warning(name: &str, fields: &[FieldSummary]) -> Option<String> {
    let label = normalized_name(name).unwrap_or_default();
    let mut known = BTreeSet::new();
    for field in fields {
        if field.name == label && field.sources.iter().any(|source| source != "json") {
            return None;
        }
        known.insert(if field.json_path.is_empty() { field.name.clone() } else { field.json_path.join(".") });
    }
    if known
        .iter()
        .any(|path| path.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.')))
    {
        return None;
    }
    let is_nested = |path: &&str| path.rsplit('.').next() == name.rsplit('.').next();
    let candidates = known.iter().map(String::as_str).filter(|path| path.len() <= MAX_NAME_BYTES);
    let hint = match candidates.clone().find(is_nested).or_else(|| nearest(name, candidates)) {
        Some(near) => format!("; did you mean {near}?"),
        None => String::new(),
    };
    Some(format!("no row that was read has {name}{hint}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_nearest_field() {
        let field = |name: &str, source: &str, path: &[&str]| FieldSummary {
            name: name.to_owned(),
            sources: vec![source.to_owned()],
            json_path: path.iter().map(|part| (*part).to_owned()).collect(),
            ..FieldSummary::default()
        };
        let fields =
            [field("http_route", "metadata", &[]), field("details_took", "json", &["details", "took"])];
        for known in ["http_route", "http.route", "details.took", "details"] {
            assert_eq!(warning(known, &fields), None);
        }
        for (name, hint) in [
            ("took", "; did you mean details.took?"),
            ("details_took", "; did you mean details.took?"),
            ("http_rout", "; did you mean http_route?"),
            ("colour", ""),
        ] {
            assert_eq!(warning(name, &fields), Some(format!("no row that was read has {name}{hint}")));
        }
    }
}
