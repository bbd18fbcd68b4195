//! Errors of ingesters and their effect on the response.

use larch_proto::Failure;
use larch_types::ErrorKind;

use super::harness::{Answer, FakeIngester, TestDistributor, TestOptions, with_distributor};

fn body(distributor: &TestDistributor, streams: &[&str]) -> String {
    let now = distributor.now().nanos();
    let stream = |app: &&str| format!(r#"{{"stream":{{"app":"{app}"}},"values":[["{now}","x"]]}}"#);
    let streams: Vec<String> = streams.iter().map(stream).collect();
    format!(r#"{{"streams":[{}]}}"#, streams.join(","))
}

fn refuse(ingester: &FakeIngester, app: &'static str, kind: ErrorKind) {
    let of_app = format!(r#"app="{app}""#);
    let refusal = move |labels: &str| {
        labels.contains(&of_app).then(|| Failure { kind, text: format!("{app} is refused") })
    };
    *ingester.refuse.lock() = Some(Box::new(refusal));
}

fn answer(status: u16, text: &str) -> Answer {
    let end = if status == 204 { "" } else { "\n" };
    Answer { status, text: format!("{text}{end}") }
}

#[test]
fn no_ingester() {
    with_distributor(TestOptions { ingesters: Some(0), ..TestOptions::default() }, async |distributor| {
        let text = "at least 1 live replicas required, could only find 0";
        assert_eq!(distributor.push_json(&body(&distributor, &["a"])).await, answer(503, text));
        // An empty push needs no ingester.
        let empty = r#"{"streams":[{"stream":{"app":"a"},"values":[]}]}"#;
        assert_eq!(distributor.push_json(empty).await, answer(204, ""));
    });
}

#[test]
fn too_few_ingesters() {
    let wanted = TestOptions { ingesters: Some(1), replication_factor: Some(3), ..TestOptions::default() };
    with_distributor(wanted, async |distributor| {
        let text = "at least 2 live replicas required, could only find 1";
        assert_eq!(distributor.push_json(&body(&distributor, &["a"])).await, answer(503, text));
        assert_eq!(distributor.kept().len(), 0);
    });
}

#[test]
fn handles_a_missing_ingester() {
    with_distributor(TestOptions::default(), async |distributor| {
        distributor.local.remove(&"ingester-0:1".parse().unwrap());
        let pushed = distributor.push_json(&body(&distributor, &["a"])).await;
        assert_eq!(pushed, answer(503, "no ingester at ingester-0:1"));
        let failures = distributor.scraped("loki_distributor_ingester_append_failures_total");
        assert_eq!(
            failures,
            [r#"loki_distributor_ingester_append_failures_total{ingester="ingester-0:1"} 1"#]
        );
    });
}

#[test]
fn reports_rejected_streams() {
    for (kind, status) in [
        (ErrorKind::TooMany, 429),
        (ErrorKind::Invalid, 400),
        (ErrorKind::Internal, 500),
        (ErrorKind::Unavailable, 503),
    ] {
        with_distributor(TestOptions::default(), async |distributor| {
            refuse(&distributor.ingesters[0], "b", kind);
            assert_eq!(
                distributor.push_json(&body(&distributor, &["a", "b", "c"])).await,
                answer(status, "b is refused")
            );
            assert_eq!(distributor.push_json(&body(&distributor, &["a", "c"])).await, answer(204, ""));
            // Errors of ingesters take precedence over invalid rows.
            let old =
                body(&distributor, &["a", "b"]).replacen(&distributor.now().nanos().to_string(), "1", 1);
            assert_eq!(distributor.push_json(&old).await, answer(status, "b is refused"));
        });
    }
}
