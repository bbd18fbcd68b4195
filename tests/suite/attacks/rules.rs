//! Rule groups that take much memory or time to read, to check or to evaluate.

use larch_testkit::http::HttpResponse;
use larch_testkit::process::ServerProcess;
use larch_tests::start_larch;
use serde_json::Value;

use super::{SETTINGS, neighbor, withstand};

const TENANT: [(&str, &str); 1] = [("x-scope-orgid", "large")];
const STATES: &str = "/prometheus/api/v1/rules";

#[test]
fn deep_values_in_a_template() {
    withstand("deep values", None, |larch, _| {
        for step in ["args $a", "args $a $a", "args (index (args $a) `arg0`)"] {
            let template = format!("{{{{$a:=1}}}}{{{{range 20000}}}}{{{{$a = {step}}}}}{{{{end}}}}");
            let rule = evaluated(larch, &annotated(1, &template));
            let text = rule["alerts"][0]["annotations"]["a0"].as_str().unwrap_or_default();
            assert!(text.contains("nested deeper") || text.contains("too many steps"), "{rule}");
        }
    });
}

#[test]
fn expensive_templates() {
    let arguments =
        format!("{{{{range 999999}}}}{{{{if and {}}}}}{{{{end}}}}{{{{end}}}}", "1 ".repeat(20_000));
    let copies = "{{$m := args (printf `%999999d` 1)}}{{range 999999}}{{if $m.arg0}}{{end}}{{end}}";
    withstand("expensive templates", None, |larch, _| {
        for (count, template) in [
            (600, "{{printf `%999999d%999999d%999999d%999999d` 1 1 1 1}}"),
            (3_000, "{{range 999999}}{{end}}"),
            (2_000, r"{{match `\pL{50}#` `a`}}"),
            (2_000, "{{match `[ab]*a[ab]{999}c` (printf `%0999999d` 1)}}"),
            (20, &arguments),
            (3_000, copies),
        ] {
            let rule = evaluated(larch, &annotated(count, template));
            let error = format!("{} {}", rule["lastError"], rule["alerts"][0]["annotations"]);
            assert!(error.contains("limit"), "{template:.80}: {:.300}", rule.to_string());
        }
    });
}

#[test]
fn queries_in_templates() {
    withstand("queries in templates", None, |larch, _| {
        let template = "{{range 300}}{{end}}{{query `vector(#)`}}";
        let rule = evaluated(larch, &annotated(100, template));
        let last = rule["alerts"][0]["annotations"]["a99"].as_str().unwrap_or_default();
        assert!(last.contains("more than 20 queries"), "{}", rule["lastError"]);
        let rule = evaluated(larch, &annotated(3_000, template));
        assert!(rule["lastError"].to_string().contains("limit of 5000000 steps"), "{}", rule["lastError"]);
    });
}

#[test]
fn expensive_yaml() {
    let keys = |count: usize| (0..count).map(|key| format!("k{key}: 1")).collect::<Vec<_>>().join(", ");
    let mut aliases = format!("name: g\nl0: &l0 {}\n", "x".repeat(10_000));
    for level in 1..=5 {
        aliases
            .push_str(&format!("l{level}: &l{level} [{}]\n", vec![format!("*l{}", level - 1); 12].join(",")));
    }
    withstand("expensive YAML", None, |larch, _| {
        refused(larch, &aliases, "after aliases are expanded");
        refused(larch, &format!("[[{}]]", "1,".repeat(2_000_000)), "punctuation marks");
        refused(larch, &format!("[[{}]]", "? 1 ".repeat(399_000)), "unable to decode");
        refused(larch, &format!("[[{}]]", "- ".repeat(2_000_000)), "unable to decode");
        // These are valid, and must not take quadratic time.
        let merged = format!("name: g\nx: {{<<: {{{}}}}}", keys(100_000));
        let long_key = format!("name: g\n? {}\n: {{{}}}", "k".repeat(2 << 20), keys(150_000));
        for group in [merged, long_key] {
            assert_eq!(post(larch, "n", &group).status, 202);
        }
    });
}

#[test]
fn large_groups() {
    let rules = |count: usize| vec!["{alert: A, expr: 'sum(rate({a=`b`}[1m]))'}"; count].join(",");
    withstand("large groups", None, |larch, _| {
        let group =
            |labels: &str, count| format!("{{name: g, labels: {{{labels}}}, rules: [{}]}}", rules(count));
        refused(larch, &group(&format!("a: {}", "x".repeat(500_000)), 1_000), "ruler.max_memory_per_tenant");
        refused(larch, &group("", 20_000), "rules per rule group limit");
        refused(larch, "{name: g, interval: 1ms}", "ruler.min_evaluation_interval");
        refused(larch, &annotated(1, &"{{1}}".repeat(50_000)), "template is longer");
        refused(
            larch,
            &format!("{{name: g, rules: [{{alert: {}}}]}}", "A".repeat(1 << 20)),
            "name is longer",
        );
        let large = format!("{{name: g, labels: {{a: {}}}}}", "x".repeat(3 << 20));
        let answers = ["a", "b", "c"].map(|namespace| post(larch, namespace, &large));
        assert_eq!(answers.each_ref().map(|answer| answer.status), [202, 202, 400]);
        assert!(answers[2].body.contains("ruler.max_rules_size_per_tenant"), "{}", answers[2].body);
    });
}

#[test]
fn a_group_that_runs_during_crashes_is_disabled() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || start_larch(folder.path(), SETTINGS);
    let is_marked = || {
        let files =
            std::fs::read_dir(folder.path().join("data/rules-temp/.crashes")).into_iter().flatten().flatten();
        let mut marks = files.filter(|file| file.file_name().to_string_lossy().starts_with("running-"));
        marks.any(|file| std::fs::read(file.path()).unwrap_or_default().iter().any(|byte| *byte != 0))
    };
    let is_disabled = |answer: &HttpResponse| answer.body.contains("running during 3 crashes");
    let mut larch = start();
    assert_eq!(post(&larch, "n", &annotated(5, "{{range 999999}}{{end}}")).status, 202);
    // A kill may come just after the evaluation has ended.
    for _ in 0..20 {
        let is_loaded = |answer: &HttpResponse| answer.body.contains("lastError");
        let states = larch.request_until(STATES, &TENANT, |answer| {
            is_disabled(answer) || (is_loaded(answer) && is_marked())
        });
        if is_disabled(&states) {
            break;
        }
        larch.kill();
        larch = start();
    }
    assert!(is_disabled(&larch.request("GET", STATES, &TENANT, "")));
    larch.get_until("/metrics", |answer| {
        answer
            .body
            .lines()
            .any(|line| line.starts_with("larch_ruler_group_disabled{") && line.ends_with(" 1"))
    });
    neighbor::store_alert(&larch);
    neighbor::wait_for_alert(&larch);
    assert_eq!(post(&larch, "n", &annotated(1, "repaired")).status, 202);
    larch.request_until(STATES, &TENANT, |answer| answer.body.contains(r#""state":"firing""#));
    larch.kill();
}

/// A group with one alert that has this many copies of an annotation. `#` becomes the number of the copy.
fn annotated(count: usize, template: &str) -> String {
    let annotation = |number: usize| format!("a{number}: '{}'", template.replace('#', &number.to_string()));
    let annotations = (0..count).map(annotation).collect::<Vec<_>>().join(", ");
    format!(
        "{{name: g, interval: 1s, rules: [{{alert: A, expr: vector(1), annotations: {{{annotations}}}}}]}}"
    )
}

fn post(larch: &ServerProcess, namespace: &str, group: &str) -> HttpResponse {
    larch.request("POST", &format!("/loki/api/v1/rules/{namespace}"), &TENANT, group)
}

fn refused(larch: &ServerProcess, group: &str, text: &str) {
    let answer = post(larch, "n", group);
    assert!(answer.status == 400 && answer.body.contains(text), "{}: {:.300}", answer.status, answer.body);
}

/// Replaces the tenant's group, and returns the state of its rule after an evaluation. The group keeps running.
fn evaluated(larch: &ServerProcess, group: &str) -> Value {
    let rule = |answer: &HttpResponse| {
        let mut body: Value = serde_json::from_str(&answer.body).unwrap_or_default();
        body.pointer_mut("/data/groups/0/rules/0").map(Value::take).unwrap_or_default()
    };
    let states = |wanted: &dyn Fn(Value) -> bool| {
        rule(&larch.request_until(STATES, &TENANT, |answer| wanted(rule(answer))))
    };
    larch.request("DELETE", "/loki/api/v1/rules/n", &TENANT, "");
    states(&|rule| rule.is_null());
    let answer = post(larch, "n", group);
    // On a busy machine, the check of the group is already too slow.
    if answer.status == 400 && answer.body.contains("time limit") {
        return serde_json::json!({"health": "err", "lastError": answer.body});
    }
    assert_eq!(answer.status, 202, "{:.300}", answer.body);
    states(&|rule| rule["health"] == "ok" || rule["health"] == "err")
}
