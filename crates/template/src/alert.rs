//! The input of templates in alerting rules.
//!
//! ```text
//! template   {{ $labels.app }} logs {{ $value | humanize }} errors per second
//! labels     app="shop"      value  1234.5
//! output     shop logs 1.234k errors per second
//! ```

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::error::Error;
use std::rc::Rc;

use crate::matcher::{CompileError, Regex};
use crate::value::{Text, Value};

/// Prometheus puts these definitions before every template. Columns in error messages count them.
pub(crate) const VARIABLES: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}\
    {{$externalURL := .ExternalURL}}{{$value := .Value}}";

/// Data for one execution.
pub struct AlertInput<'a> {
    /// Labels of the series that raised the alert.
    pub labels: Vec<(&'a str, &'a str)>,
    /// Labels that are added to every alert.
    pub external_labels: Vec<(&'a str, &'a str)>,
    pub external_url: &'a str,
    pub value: f64,
    /// Time of the evaluation in nanoseconds since 1970.
    pub now: i64,
    /// Runs an instant query for the function `query`. An error fails the execution with its text.
    pub query: &'a dyn Fn(&str) -> AlertQueryResult,
    /// Returns whether the execution was cancelled. It is called regularly; if it returns true, the execution fails.
    pub is_stopped: &'a dyn Fn() -> bool,
    pub work: &'a AlertWork,
}

type AlertQueryResult = Result<Vec<AlertSample>, Box<dyn Error>>;

/// State that the executions for one rule share: compiled regexes, results of queries, and the steps that they took.
#[derive(Debug, Default)]
pub struct AlertWork {
    steps: Cell<usize>,
    pub(crate) regexes: ByText<Result<Rc<Regex>, CompileError>>,
    pub(crate) results: ByText<Value<'static>>,
}

type ByText<T> = RefCell<BTreeMap<Box<[u8]>, T>>;

impl AlertWork {
    /// The steps since the last call.
    pub fn take_steps(&self) -> usize {
        self.steps.take()
    }

    pub(crate) fn add_steps(&self, steps: usize) {
        self.steps.set(self.steps.get() + steps);
    }
}

/// A sample of a query result.
#[derive(Debug, Clone, PartialEq)]
pub struct AlertSample {
    pub labels: Vec<(String, String)>,
    pub value: f64,
}

impl<'a> AlertInput<'a> {
    /// The dot: `{{ .Labels.app }}`.
    pub(crate) fn root(&self) -> Value<'a> {
        let url = Value::Text(Text::Borrowed(self.external_url.as_bytes()));
        map([
            ("Labels", text_map(&self.labels)),
            ("ExternalLabels", text_map(&self.external_labels)),
            ("ExternalURL", url),
            ("Value", Value::Float(self.value)),
        ])
    }
}

impl AlertSample {
    pub(crate) fn to_value<'a>(&self) -> Value<'a> {
        let mut labels = BTreeMap::new();
        for (name, value) in &self.labels {
            labels.insert(Text::Owned(name.clone().into_bytes()), Value::text(value.as_str()));
        }
        map([("Labels", Value::TextMap(Rc::new(labels))), ("Value", Value::Float(self.value))])
    }
}

fn map<'a, const N: usize>(entries: [(&'static str, Value<'a>); N]) -> Value<'a> {
    let entries = entries.into_iter().map(|(name, value)| (Text::Borrowed(name.as_bytes()), value));
    Value::Map(Rc::new(entries.collect()))
}

fn text_map<'a>(pairs: &[(&'a str, &'a str)]) -> Value<'a> {
    let mut entries = BTreeMap::new();
    for (name, value) in pairs {
        entries.insert(Text::Borrowed(name.as_bytes()), Value::Text(Text::Borrowed(value.as_bytes())));
    }
    Value::TextMap(Rc::new(entries))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Matcher, MatcherLimits, Template};

    fn regex(text: &str) -> Result<Regex, CompileError> {
        let limits = MatcherLimits { program_bytes: 1 << 20, table_bytes: 1 << 20 };
        let matcher =
            Matcher::new(text, true, limits).map_err(|error| CompileError::invalid(error.to_string()))?;
        Ok(Regex { names: matcher.group_names(), matcher, folding_steps: 0 })
    }

    fn run(text: &str, value: f64) -> Result<String, String> {
        let template = Template::parse_alert("__alert_A", text, regex).map_err(|error| error.to_string())?;
        let query = |query: &str| match query {
            "down" => Ok(vec![sample("b", 2.0), sample("a", 1.0)]),
            "none" => Ok(Vec::new()),
            other => Err(format!("cannot run {other}").into()),
        };
        let work = AlertWork::default();
        let input = AlertInput {
            labels: vec![("app", "shop"), ("instance", "db-1.example.org:5432")],
            external_labels: vec![("cluster", "eu")],
            external_url: "http://grafana.example/logs",
            value,
            now: 1_790_813_221_627_000_000,
            query: &query,
            is_stopped: &|| false,
            work: &work,
        };
        let mut out = Vec::new();
        template.execute_alert(&input, &mut out).map_err(|error| error.to_string())?;
        Ok(String::from_utf8_lossy(&out).into_owned())
    }

    fn sample(host: &str, value: f64) -> AlertSample {
        AlertSample { labels: vec![("host".to_owned(), host.to_owned())], value }
    }

    #[test]
    fn variables() {
        for (text, want) in [
            ("plain", "plain"),
            ("{{ $labels.app }}={{ $value }}", "shop=0.5"),
            ("{{ .Labels.app }}={{ .Value }}", "shop=0.5"),
            ("[{{ $labels.missing }}]", "[]"),
            ("{{ $externalLabels.cluster }} {{ $externalURL }}", "eu http://grafana.example/logs"),
            (r#"{{ printf "%.2f" $value }}"#, "0.50"),
            ("{{ range $name, $value := $labels }}{{ $name }} {{ end }}", "app instance "),
            ("{{ if eq $labels.app \"shop\" }}yes{{ end }}", "yes"),
        ] {
            assert_eq!(run(text, 0.5).as_deref(), Ok(want), "{text}");
        }
    }

    #[test]
    fn numbers_for_people() {
        for (function, value, want) in [
            ("humanize", 0.0, "0"),
            ("humanize", 1234.5, "1.234k"),
            ("humanize", -9_876_543.0, "-9.877M"),
            ("humanize", 0.00012, "120u"),
            ("humanize", f64::INFINITY, "+Inf"),
            ("humanize1024", 1.0, "1"),
            ("humanize1024", 3_145_728.0, "3Mi"),
            ("humanizeDuration", 0.0, "0s"),
            ("humanizeDuration", 0.0015, "1.5ms"),
            ("humanizeDuration", 12.3456, "12.35s"),
            ("humanizeDuration", 100.0, "1m 40s"),
            ("humanizeDuration", 7205.0, "2h 0m 5s"),
            ("humanizeDuration", -90_061.0, "-1d 1h 1m 1s"),
            ("humanizePercentage", 0.123_456, "12.35%"),
            ("humanizeTimestamp", 1_435_065_584.128, "2015-06-23 13:19:44.128 +0000 UTC"),
            ("toDuration", 90.0, "1m30s"),
        ] {
            assert_eq!(run(&format!("{{{{ $value | {function} }}}}"), value).as_deref(), Ok(want), "{value}");
        }
        assert_eq!(run("{{ (toTime $value).Year }}", 1.0).as_deref(), Ok("1970"));
        assert_eq!(run(r#"{{ humanize "12345" }}"#, 1.0).as_deref(), Ok("12.35k"));
    }

    #[test]
    fn texts() {
        for (text, want) in [
            (r#"{{ reReplaceAll "(.*)-1" "$1-2" "db-1" }}"#, "db-2"),
            (r#"{{ match "d.-[0-9]" "db-1" }}"#, "true"),
            (r#"{{ title "two words" }} {{ toUpper "ab" }} {{ toLower "AB" }}"#, "Two Words AB ab"),
            ("{{ stripPort $labels.instance }}", "db-1.example.org"),
            ("{{ stripDomain $labels.instance }}", "db-1:5432"),
            (
                r#"{{ stripDomain "10.0.0.1:80" }} {{ stripPort "[::1]:80" }} {{ stripPort "a" }}"#,
                "10.0.0.1:80 ::1 a",
            ),
            (
                r#"{{ graphLink "a b" }} {{ tableLink "x" }}"#,
                "/graph?g0.expr=a+b&g0.tab=0 /graph?g0.expr=x&g0.tab=1",
            ),
            (r#"{{ parseDuration "1h30m" }} {{ urlQueryEscape "a b" }}"#, "5400 a+b"),
            ("{{ pathPrefix }} {{ externalURL }}", "/logs http://grafana.example/logs"),
            ("{{ now | printf \"%.3f\" }}", "1790813221.627"),
            (r#"{{ with args 1 "x" }}{{ .arg0 }}{{ .arg1 }}{{ end }}"#, "1x"),
        ] {
            assert_eq!(run(text, 1.0).as_deref(), Ok(want), "{text}");
        }
    }

    #[test]
    fn queries() {
        for (text, want) in [
            (r#"{{ range query "down" }}{{ .Labels.host }}={{ .Value }} {{ end }}"#, "b=2 a=1 "),
            (r#"{{ range query "down" | sortByLabel "host" }}{{ .Labels.host }}{{ end }}"#, "ab"),
            (r#"{{ query "down" | first | value }} {{ query "down" | first | label "host" }}"#, "2 b"),
            (r#"{{ if query "none" }}some{{ else }}none{{ end }}"#, "none"),
        ] {
            assert_eq!(run(text, 1.0).as_deref(), Ok(want), "{text}");
        }
        let error = run(r#"{{ query "none" | first }}"#, 1.0).unwrap_err();
        assert!(error.contains("first() called on vector with no elements"), "{error}");
        assert!(run(r#"{{ query "x" }}"#, 1.0).unwrap_err().contains("cannot run x"));
    }

    #[test]
    fn work_is_limited() {
        let variables =
            format!("{}{{{{range 9999}}}}{{{{$a := $value}}}}{{{{end}}}}", "{{$b := 1}}".repeat(2_000));
        for (text, want) in [
            ("{{$a := 1}}{{range 20000}}{{$a = args $a}}{{end}}", "nested deeper than 100 levels"),
            ("{{$a := 1}}{{range 90}}{{$a = args $a $a}}{{end}}", "too many steps"),
            (
                "{{$m := args (printf `%999999d` 1)}}{{range 99}}{{if $m.arg0}}{{end}}{{end}}",
                "too many steps",
            ),
            (
                "{{range args (printf `%999999d` 1) | args}}{{$m := .}}{{range 99}}{{range $m}}{{end}}{{end}}{{end}}",
                "too many steps",
            ),
            ("{{match `[ab]*a[ab]{999}c` (printf `%0999999d` 1)}}", "too many steps"),
            ("{{match (printf `%99999d` 1) `a`}}", "regex is longer than"),
            (&variables, "too many steps"),
        ] {
            let error = run(text, 1.0).unwrap_err();
            assert!(error.contains(want), "{text:.80}: {error}");
        }
    }

    #[test]
    fn functions_of_logql_are_unknown() {
        let error = run("{{ __line__ }}", 1.0).unwrap_err();
        assert_eq!(error, r#"template: __alert_A:1: function "__line__" not defined"#);
        assert_eq!(run("{{ $labels.app", 1.0).unwrap_err(), "template: __alert_A:1: unclosed action");
    }

    #[test]
    fn the_result_of_a_query_is_paid_for_and_held_once() {
        let text = "{{$a := query `q`}}".repeat(100);
        let template = Template::parse_alert("__alert_A", &text, regex).unwrap();
        let work = AlertWork::default();
        let copies = Cell::new(0);
        let query = |_: &str| {
            copies.set(copies.get() + 1);
            Ok(vec![sample("a", 1.0); 500])
        };
        let input = AlertInput {
            labels: Vec::new(),
            external_labels: Vec::new(),
            external_url: "",
            value: 1.0,
            now: 0,
            query: &query,
            is_stopped: &|| false,
            work: &work,
        };
        template.execute_alert(&input, &mut Vec::new()).unwrap();
        assert_eq!(copies.get(), 1);
        assert!(work.take_steps() > 500 * 20);
    }
}
