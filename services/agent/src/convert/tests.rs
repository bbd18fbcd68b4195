//! Conversions of whole files. Each result must load.

use expect_test::expect_file;
use larch_config::Environment;

use super::{Format, convert};
use crate::settings::{Settings, load};

const COMMON: &str = include_str!("../../testdata/convert/common.alloy");

const WRITER: &str = r#"loki.write "w" { endpoint { url = "http://larch/loki/api/v1/push" } }"#;
const SOURCE: &str =
    r#"loki.source.file "f" { targets = [{__path__ = "/a"}] forward_to = [loki.process.p.receiver] }"#;

#[track_caller]
fn assert_loads(yaml: &str) -> Settings {
    let environment = Environment::from_pairs([("HOSTNAME", "node-1"), ("TOKEN", "secret")]);
    let settings = load("converted.yaml", yaml, None, &environment)
        .unwrap_or_else(|problems| panic!("{problems}\n{yaml}"));
    assert!(settings.warnings.is_empty(), "{:?}", settings.warnings);
    settings
}

#[test]
fn common_components() {
    let conversion = convert(Format::Alloy, "common.alloy", COMMON).unwrap();
    assert_eq!(conversion.untranslated, Vec::<String>::new());
    expect_file!["../../testdata/convert/common.yaml"].assert_eq(&conversion.yaml);
    assert_loads(&conversion.yaml);
    assert_loads(&convert(Format::Promtail, "common.yaml", &conversion.yaml).unwrap().yaml);
}

#[test]
fn names_everything_that_it_leaves_out() {
    let process =
        |body: &str| format!(r#"loki.process "p" {{ forward_to = [loki.write.w.receiver] {body} }}"#);
    let beside = |component: &str| format!("{} {component}", process(""));
    let otlp = |output: &str, next: &str| {
        format!(r#"otelcol.receiver.otlp "o" {{ http {{}} output {{ {output} }} }} {next}"#)
    };
    let exporter = r#"otelcol.exporter.loki "l" { forward_to = [loki.write.w.receiver] }"#;
    for (text, want) in [
        (process("stage.geoip { source = \"ip\" }"), "stage.geoip has no equivalent"),
        (process("stage.cri { other = 1 }"), "`other` of stage.cri has no equivalent"),
        (process("stage.cri { max_partial_lines = 2 * a.b[0].c }"), "`max_partial_lines` is computed"),
        (
            process(
                r#"stage.cri { max_partial_lines = coalesce(sys.env("A"), sys.env("B") + "-" + sys.env("C")) }"#,
            ),
            "`max_partial_lines` is computed",
        ),
        (beside(r#"prometheus.scrape "s" { targets = [] }"#), "prometheus.scrape.s is not about logs"),
        (beside(&otlp("", "")), "otelcol.receiver.otlp.o is not about logs"),
        (beside(&otlp("logs = [otelcol.exporter.loki.l.input] traces = []", exporter)), "receives only logs"),
        (
            beside(&otlp(
                "logs = [otelcol.exporter.loki.l.input]",
                &exporter.replace("write.w", "process.p"),
            )),
            "expect the JSON",
        ),
        (
            beside(&otlp(
                "logs = [otelcol.processor.filter.f.input]",
                r#"otelcol.processor.filter "f" { output { logs = [loki.write.w.receiver] } }"#,
            )),
            "otelcol.processor.filter.f has no equivalent",
        ),
        (
            beside(&otlp("logs = [otelcol.exporter.kafka.k.input]", r#"otelcol.exporter.kafka "k" {}"#)),
            "logs go to otelcol.exporter.kafka.k",
        ),
        (beside(r#"loki.source.kafka "k" { }"#), "loki.source.kafka.k has no equivalent"),
        (
            beside(r#"loki.source.file "g" { targets = discovery.ec2.a.targets }"#),
            "these targets are neither",
        ),
        (
            r#"loki.process "p" { forward_to = [loki.write.w.receiver, loki.process.p.receiver] }"#
                .to_owned(),
            "or a circle",
        ),
        (
            r#"loki.process "p" { forward_to = [loki.relabel.r.receiver] stage.cri {} }
               loki.relabel "r" { forward_to = [loki.write.w.receiver] rule { action = "labelmap" } }"#
                .replace('\n', ""),
            "needs the labels of a line",
        ),
    ] {
        let conversion = convert(Format::Alloy, "a.alloy", &format!("{WRITER}\n{SOURCE}\n{text}")).unwrap();
        let [note] = conversion.untranslated.as_slice() else {
            panic!("{text}: {:?}", conversion.untranslated)
        };
        assert!(note.starts_with("a.alloy:3: ") && note.contains(want), "{note}");
        assert!(conversion.yaml.contains(note));
        assert_loads(&conversion.yaml);
    }
}

#[test]
fn coalesce_chooses_when_the_agent_starts() {
    for (expression, want) in [
        (r#"sys.env("NO"), sys.env("TOKEN"), "c""#, "secret"),
        (r#""", sys.env("NO"), sys.env("NONE"), "c""#, "c"),
        (r#"sys.env("NO"), constants.hostname"#, "node-1"),
        (r#"sys.env("NO"), 7"#, "7"),
        (r#""a", b.c.content"#, "a"),
    ] {
        let writer = WRITER.replace("url", &format!("tenant_id = coalesce({expression}) url"));
        let text = [writer, SOURCE.replace("process.p", "write.w")].join("\n");
        let conversion = convert(Format::Alloy, "a", &text).unwrap();
        assert_eq!(conversion.untranslated, Vec::<String>::new());
        assert_eq!(assert_loads(&conversion.yaml).clients[0].tenant_id, want, "{}", conversion.yaml);
    }
}

#[test]
fn a_source_with_a_client_of_its_own_is_named() {
    let journal =
        r#"loki.source.journal "j" { forward_to = [loki.write.w.receiver, loki.write.v.receiver] }"#;
    let file = SOURCE.replace("process.p", "write.w");
    let text = [file.as_str(), journal, WRITER, &WRITER.replace("\"w\"", "\"v\"")].join("\n");
    let notes = convert(Format::Alloy, "a", &text).unwrap().untranslated;
    assert!(
        matches!(&notes[..], [note] if note.starts_with("a:1: loki.source.file.f reaches only some")),
        "{notes:?}"
    );
}

#[test]
fn an_exporter_to_lokis_otlp_endpoint_is_a_client() {
    let text = r#"otelcol.receiver.otlp "o" { grpc {} output { logs = [otelcol.exporter.otlphttp.e.input] } }
        otelcol.exporter.otlphttp "e" { client { endpoint = "http://loki:3100/otlp" } }"#;
    let conversion = convert(Format::Alloy, "a", text).unwrap();
    assert_eq!(conversion.untranslated, Vec::<String>::new());
    assert_eq!(assert_loads(&conversion.yaml).clients[0].url, "http://loki:3100/loki/api/v1/push");
}

#[test]
fn keeping_labels_of_lines_leaves_a_target_its_path() {
    let relabel = r#"loki.relabel "p" { forward_to = [loki.write.w.receiver] rule { action = "labelkeep" regex = "job" } }"#;
    let text = [WRITER, &SOURCE.replace("process", "relabel"), relabel].join("\n");
    let yaml = convert(Format::Alloy, "a", &text).unwrap().yaml;
    assert!(yaml.contains("labelallow") && !yaml.contains("relabel_configs"), "{yaml}");
    assert_loads(&yaml);
}

#[test]
fn syntax_errors_have_a_line() {
    let deep = format!("a {{ b = {} }}", "[".repeat(10_000));
    for (text, want) in [
        ("a {\n /* \n */ b = [1 2] }", "f:3: expected `,` or `]`"),
        ("a \"b\" {\n", "f:2: expected `}`"),
        ("a = 1", "f:1: expected a component"),
        (&deep, "f:1: expected at most 50 levels of nesting"),
    ] {
        assert_eq!(convert(Format::Alloy, "f", text).unwrap_err(), want);
    }
}

#[test]
fn no_part_of_a_file_causes_a_panic() {
    for (end, _) in COMMON.char_indices().step_by(7) {
        drop(convert(Format::Alloy, "f", &COMMON[..end]));
    }
}
