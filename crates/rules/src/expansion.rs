//! Turns the result of an alerting rule into alerts, by expanding its labels and annotations for each series.
//!
//! Templates are parsed for each evaluation that has a result. Most rules have none, and a parsed template takes a
//! hundred times the memory of its text.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;

use larch_logql::Sample;
use larch_template::AlertWork;

use crate::alerts::FoundAlert;
use crate::budget::{MAX_STEPS, OverBudget, PAIR_BYTES, RuleBudget, pair_bytes};
use crate::program::{MAX_ALERT_BYTES, RuleError, RuleProgram, overlaid};
use crate::rows::QueryResult;
use crate::templates::{
    MissingAnswer, QueryAnswers, TemplateContext, TemplateInput, Text, parse_steps, parsed_bytes,
};

/// The alerts of one evaluation of a rule. It pauses when a template needs a query, and continues with the same series.
#[derive(Debug)]
pub struct Expansion {
    result: QueryResult,
    answers: QueryAnswers,
    /// Alerts of the samples that are expanded so far.
    found: Vec<FoundAlert>,
    /// Steps that earlier calls have spent.
    spent_steps: usize,
    /// Counted apart, because an alert is useful without its annotations, but not without its labels.
    annotation_steps: usize,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Progress {
    Done(Vec<FoundAlert>),
    /// A template needs the result of this query.
    Needs(String),
}

/// Labels or annotations by name.
type Texts<'r> = Vec<(&'r str, Text<'r>)>;

/// Ends the expansion of a sample.
enum Interruption {
    Needs(String),
    Failed(RuleError),
}

impl Expansion {
    pub fn new(result: QueryResult) -> Self {
        Self { result, answers: QueryAnswers::new(), found: Vec::new(), spent_steps: 0, annotation_steps: 0 }
    }

    /// Provides the result that [`Progress::Needs`] asked for.
    pub fn answer(&mut self, query: String, result: Result<Vec<Sample>, Box<dyn Error + Send + Sync>>) {
        self.answers.insert(query, result.map_err(Arc::from));
    }

    /// Expands as many samples as possible. All calls together get the steps of one budget.
    pub fn advance(
        &mut self,
        rule: &RuleProgram,
        context: &TemplateContext<'_>,
        budget: &mut RuleBudget<'_>,
    ) -> Result<Progress, RuleError> {
        if self.result.samples.is_empty() {
            return Ok(Progress::Done(Vec::new()));
        }
        budget.spent_steps = self.spent_steps;
        let trees: usize =
            rule.labels.values().chain(rule.annotations.values()).map(|text| parsed_bytes(text)).sum();
        budget.bytes(trees)?;
        let expanded = self.expand_rest(rule, context, budget);
        budget.memory.give_back(trees);
        self.spent_steps = budget.spent_steps;
        match expanded {
            Ok(()) => {}
            Err(Interruption::Needs(query)) => {
                budget.bytes(query.len())?;
                return Ok(Progress::Needs(query));
            }
            Err(Interruption::Failed(error)) => return Err(error),
        }
        let mut seen = BTreeSet::new();
        if !self.found.iter().all(|alert| seen.insert(&alert.labels)) {
            return Err(RuleError::DuplicateAlerts);
        }
        Ok(Progress::Done(std::mem::take(&mut self.found)))
    }

    fn expand_rest(
        &mut self,
        rule: &RuleProgram,
        context: &TemplateContext<'_>,
        budget: &mut RuleBudget<'_>,
    ) -> Result<(), Interruption> {
        let labels = parse(rule, &rule.labels, budget)?;
        let annotations = parse(rule, &rule.annotations, budget)?;
        let work = AlertWork::default();
        let input =
            TemplateInput { context, answers: &self.answers, work: &work, is_stopped: budget.is_stopped };
        for sample in &self.result.samples[self.found.len()..] {
            let of_row = self.result.annotations.get(self.found.len());
            let mut size = of_row.map_or(0, pair_bytes);
            let own = expand(&labels, &mut size, |text| {
                let text = text.expand(sample, &input);
                budget.steps(1 + work.take_steps())?;
                text.map_err(|MissingAnswer(query)| Interruption::Needs(query))
            })?;
            let own_annotations = expand(&annotations, &mut size, |text| {
                let text = match text {
                    Text::Template { .. } if self.annotation_steps > MAX_STEPS => {
                        Ok(format!("<error expanding template: {}>", OverBudget::Steps))
                    }
                    _ => text.expand(sample, &input),
                };
                self.annotation_steps += work.take_steps();
                budget.steps(1)?;
                text.map_err(|MissingAnswer(query)| Interruption::Needs(query))
            })?;
            let mut annotations = of_row.cloned().unwrap_or_default();
            annotations.extend(own_annotations);
            let labels = overlaid(&sample.labels, own, ("alertname", &rule.name));
            budget.result_bytes(rule.alert_bytes(&labels, &annotations))?;
            self.found.push(FoundAlert { labels, annotations, value: sample.value });
        }
        Ok(())
    }
}

impl<E: Into<RuleError>> From<E> for Interruption {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

fn parse<'r>(
    rule: &RuleProgram,
    texts: &'r BTreeMap<String, String>,
    budget: &mut RuleBudget<'_>,
) -> Result<Texts<'r>, RuleError> {
    let mut parsed = Vec::with_capacity(texts.len());
    for (name, text) in texts {
        budget.steps(parse_steps(text))?;
        parsed.push((name.as_str(), Text::parse(&rule.name, text).map_err(RuleError::Template)?));
    }
    Ok(parsed)
}

/// `size` counts the bytes of the alert.
fn expand(
    texts: &Texts<'_>,
    size: &mut usize,
    mut expand_one: impl FnMut(&Text<'_>) -> Result<String, Interruption>,
) -> Result<BTreeMap<String, String>, Interruption> {
    let mut expanded = BTreeMap::new();
    for (name, text) in texts {
        let text = expand_one(text)?;
        *size += PAIR_BYTES + name.len() + text.len();
        if *size > MAX_ALERT_BYTES {
            return Err(RuleError::LargeAlert.into());
        }
        expanded.insert((*name).to_owned(), text);
    }
    Ok(expanded)
}

#[cfg(test)]
mod tests {
    use larch_logql::LabelSet;
    use larch_types::Timestamp;

    use super::*;
    use crate::program::GroupProgram;

    fn sample(app: &str, value: f64) -> Sample {
        Sample { labels: LabelSet::from_pairs([("__name__", "x"), ("app", app)]).into(), value }
    }

    fn expansion_of(samples: impl IntoIterator<Item = Sample>) -> Expansion {
        Expansion::new(Vec::from_iter(samples).into())
    }

    fn advance(expansion: &mut Expansion, texts: &str) -> Result<Progress, RuleError> {
        let rule = format!("{{alert: A, expr: vector(1), {texts}}}");
        let program =
            GroupProgram::of_file(&format!("groups: [{{name: g, labels: {{tier: a}}, rules: [{rule}]}}]"));
        let external_labels = BTreeMap::from([("cluster".to_owned(), "eu".to_owned())]);
        let context =
            TemplateContext { external_labels: &external_labels, external_url: "", now: Timestamp::EPOCH };
        expansion.advance(&program.rules[0], &context, &mut RuleBudget::default())
    }

    #[test]
    fn labels_and_annotations_are_templates() {
        let texts = "labels: {tier: '{{ $labels.app }}'}, annotations: {s: '{{ $value }} {{ $externalLabels.cluster }}'}";
        let found = advance(&mut expansion_of([sample("web", 2.5)]), texts);
        let Ok(Progress::Done(found)) = found else { panic!("{found:?}") };
        assert_eq!(found[0].labels.canonical(), r#"{alertname="A", app="web", tier="web"}"#);
        assert_eq!(found[0].annotations["s"], "2.5 eu");
        let mut two = expansion_of([sample("web", 1.0), sample("db", 1.0)]);
        assert_eq!(advance(&mut two, "labels: {app: all}"), Err(RuleError::DuplicateAlerts));
    }

    #[test]
    fn annotations_of_rows_are_no_templates_and_yield_to_the_rule() {
        let of_row =
            |line: &str| [("line", line), ("s", "row")].map(|(a, b)| (a.to_owned(), b.to_owned())).into();
        let mut expansion = Expansion::new(QueryResult {
            samples: vec![sample("web", 1.0), sample("db", 2.0)],
            annotations: vec![of_row("{{ query `y` }}"), of_row("second")],
        });
        let texts = "annotations: {s: '{{ if eq $value 2.0 }}{{ query `x` | len }}{{ end }}'}";
        assert_eq!(advance(&mut expansion, texts), Ok(Progress::Needs("x".to_owned())));
        expansion.answer("x".to_owned(), Ok(Vec::new()));
        let Ok(Progress::Done(found)) = advance(&mut expansion, texts) else { panic!("a query is missing") };
        let got = found.iter().map(|alert| [&*alert.annotations["line"], &*alert.annotations["s"]]);
        assert_eq!(Vec::from_iter(got), [["{{ query `y` }}", ""], ["second", "0"]]);
    }

    #[test]
    fn templates_wait_for_their_queries() {
        let texts = r#"annotations: {s: '{{ query "x" | first | value }} {{ query "y" }}'}"#;
        let mut expansion = expansion_of([sample("web", 1.0)]);
        assert_eq!(advance(&mut expansion, texts), Ok(Progress::Needs("x".to_owned())));
        expansion.answer("x".to_owned(), Ok(vec![sample("", 7.0)]));
        assert_eq!(advance(&mut expansion, texts), Ok(Progress::Needs("y".to_owned())));
        expansion.answer("y".to_owned(), Err("refused".into()));
        let Ok(Progress::Done(found)) = advance(&mut expansion, texts) else { panic!("a query is missing") };
        let text = &found[0].annotations["s"];
        assert!(text.starts_with("<error expanding template: ") && text.contains("refused"), "{text}");
    }

    #[test]
    fn all_series_share_the_steps_and_are_expanded_once() {
        // Copying the text takes about 60,000 steps, and is done twice for a series with a query.
        let texts = "labels: {s: '{{ $x := printf `%999999d` 1 }}{{ $y := $x }}{{ query $labels.app }}'}";
        for (series, fits) in [(20, true), (200, false)] {
            let mut expansion = expansion_of((0..series).map(|app| sample(&app.to_string(), 1.0)));
            let result = loop {
                match advance(&mut expansion, texts) {
                    Ok(Progress::Needs(query)) => expansion.answer(query, Ok(Vec::new())),
                    other => break other,
                }
            };
            assert_eq!(result.err(), (!fits).then_some(RuleError::OverBudget(OverBudget::Steps)));
        }
    }

    /// The annotations of the alerts for 500 series.
    fn annotations(texts: &str) -> Vec<BTreeMap<String, String>> {
        let mut expansion = expansion_of((0..500).map(|app| sample(&app.to_string(), 1.0)));
        loop {
            match advance(&mut expansion, texts).unwrap() {
                Progress::Needs(query) => expansion.answer(query, Ok(vec![sample("", 7.0); 500])),
                Progress::Done(found) => return found.into_iter().map(|alert| alert.annotations).collect(),
            }
        }
    }

    #[test]
    fn an_invalid_regex_spoils_only_its_own_text() {
        let found = annotations("annotations: {a: '{{ match `*foo` `x` }}', b: '{{ $labels.app }}'}");
        assert!(found[499]["a"].contains("error parsing regexp"), "{:?}", found[499]);
        assert_eq!(found[499]["b"], "499");
    }

    #[test]
    fn alerts_survive_annotations_without_steps() {
        let regexes: String = (0..20).map(|number| format!("{{{{ match `a{number}` `x` }}}}")).collect();
        let found =
            annotations(&format!("labels: {{l: '{{{{ 1 }}}}'}}, annotations: {{a: '{regexes}', b: plain}}"));
        assert_eq!(found[0]["a"], "false".repeat(20));
        assert!(found[499]["a"].contains("limit of 5000000 steps"), "{:?}", found[499]);
        assert_eq!(found[499]["b"], "plain");
    }

    #[test]
    fn all_series_can_use_a_large_result() {
        assert_eq!(annotations("annotations: {a: '{{ query `x` | first | value }}'}")[499]["a"], "7");
    }
}
