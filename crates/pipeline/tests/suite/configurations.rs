//! The stages of two whole configurations of Promtail, with the lines that their comments describe.

use larch_config::parse_yaml;
use larch_pipeline::Options;

use crate::source::{Source, check_with};

const DOCKER: &str = include_str!("../../testdata/promtail-docker.yaml");
const KUBERNETES: &str = include_str!("../../testdata/promtail-kubernetes.yaml");

#[track_caller]
fn check_job(file: &str, name: &str, lines: &[&str], want: &[&str]) {
    let file = parse_yaml("promtail.yaml", file).unwrap();
    let mut jobs = file.child("scrape_configs").unwrap().elements().iter();
    let job = jobs.find(|job| job.child("job_name").unwrap().text() == Some(name)).unwrap();
    let options =
        Options { detects_framing: job.child("kubernetes_sd_configs").is_some(), ..Options::default() };
    let source = || {
        let mut source = Source::of(job.child("pipeline_stages"), options);
        source.has_own_timestamps = job.child("docker_sd_configs").is_some();
        source
    };
    check_with(source, lines, want);
}

#[test]
fn lines_from_the_docker_api() {
    check_job(
        DOCKER,
        "stack",
        &["WARN disk is slow", " "],
        &[r#"2026-06-01T00:00:00Z {job="a", level="WARN"} WARN disk is slow"#],
    );
    let line = "[2026-03-04 05:06:07,890] ERROR partition 3 has no leader";
    check_job(
        DOCKER,
        "broker",
        &[line],
        &[&format!(r#"2026-03-04T05:06:07.89Z {{job="a", level="ERROR"}} {line}"#)],
    );
    let line = r#"{"ts":"2026-03-04T05:06:07.5Z","level":"warn","msg":"scrape is late"}"#;
    let want = format!(r#"2026-03-04T05:06:07.5Z {{job="a", level="warn"}} {line}"#);
    check_job(DOCKER, "json-services", &[line, "plain"], &[&want, "2026-06-01T00:00:00Z plain"]);
}

#[test]
fn lines_from_files() {
    let line = r#"{"log":"INFO crate packed\n","stream":"stdout","time":"2026-03-04T05:06:07.000000089Z"}"#;
    let want =
        "2026-03-04T05:06:07.000000089Z {job=\"a\", level=\"INFO\", stream=\"stdout\"} INFO crate packed\n";
    check_job(DOCKER, "container-files", &[line, &line.replace("INFO crate packed", "")], &[want]);

    let lines = ["Mar  4 05:06:07 shed cron[88]: pruning done", "Mar  4 05:06:07 shed cron: pruning done"];
    check_job(
        DOCKER,
        "host",
        &lines,
        &[r#"2026-03-04T05:06:07Z {job="a", machine="shed", program="cron"} pruning done"#; 2],
    );

    let audit = r#"{"service":"s","level":"info","auditRegime":"sox","timestamp":"2026-03-04T05:06:07Z"}"#;
    let other = audit.replace(r#""auditRegime":"sox","#, "");
    let want = [
        format!(r#"2026-03-04T05:06:07Z {{auditRegime="sox", job="a", level="info", service="s"}} {audit}"#),
        format!(r#"2026-03-04T05:06:07Z {{job="a", level="info", service="s"}} {other}"#),
    ];
    check_job(DOCKER, "application", &[audit, &other], &[&want[0], &want[1]]);
}

#[test]
fn lines_of_pods() {
    let object = r#"{"at":"2026-03-04T05:06:07Z","severity":"error","text":"no stock"}"#;
    let lines = [object, r#"{"severity":"error"}"#, "plain"]
        .map(|text| format!("2026-03-04T05:06:08.1Z stdout F {text}"));
    let want = [
        &format!(r#"2026-03-04T05:06:07Z {{job="a", severity="error", stream="stdout"}} {object}"#),
        r#"2026-03-04T05:06:08.1Z {job="a", severity="error", stream="stdout"} {"severity":"error"}"#,
        r#"2026-03-04T05:06:08.1Z {job="a", stream="stdout"} plain"#,
    ];
    check_job(KUBERNETES, "workloads", &lines.each_ref().map(String::as_str), &want);
}
