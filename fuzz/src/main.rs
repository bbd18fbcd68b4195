//! Coverage-guided targets for all `fuzz_*` functions. `LARCH_FUZZ_TARGET` selects one; see CONTRIBUTING.md.

#![no_main]

mod seeds;

// The tests of `larch-proto` make valid messages of each kind, from the names in their crate's root.
#[path = "../../crates/proto/src/tests/random.rs"]
mod random;
#[path = "../../crates/proto/src/tests/samples.rs"]
mod samples;

use std::path::Path;
use std::sync::LazyLock;

use larch_proto::*;

use crate::seeds::Source::{self, Examples, Files, Literals};

/// The name of the function without `fuzz_`, the function, and the sources of its first inputs.
struct Target(&'static str, fn(&[u8]), &'static [Source]);

const OTLP: Source = Literals("crates/decode/src/otlp");
const RECORDS: Source = Literals("services/distributor/src/decode/records");
const DISCOVER: Source = Literals("crates/logql/src/discover");
const RULES: Source = Literals("crates/rules/src");
const STAGES: Source = Literals("crates/logql/src/stage");
const TEMPLATES: Source = Literals("crates/template/src");

#[rustfmt::skip]
const TARGETS: &[Target] = &[
    Target("accept", larch_telemetry::fuzz_accept, &[Literals("crates/telemetry/src/metrics/accept.rs")]),
    Target("access_file", larch_access::fuzz_access_file, &[Literals("crates/access/src/file.rs")]),
    Target("alert_template", larch_rules::fuzz_alert_template, &[TEMPLATES, RULES]),
    Target("answer", larch_store::fuzz_answer, &[Literals("crates/store/src/http/answer.rs")]),
    Target("bulk", larch_distributor::fuzz_bulk, &[RECORDS]),
    Target("compressed", larch_decode::fuzz_compressed, &[Examples(seeds::compressed)]),
    Target("docker_logs", larch_agent::fuzz_docker_logs, &[Literals("services/agent/src/sources/docker")]),
    Target("fact", larch_store::fuzz_fact, &[Files("crates/store/testdata/catalog")]),
    Target("fields", larch_logql::fuzz_fields, &[DISCOVER]),
    Target("gossip", larch_membership::fuzz_gossip, &[Examples(larch_membership::gossip_examples)]),
    Target("journal", larch_agent::fuzz_journal, &[Files("services/agent/testdata/journal")]),
    Target("json", larch_decode::fuzz_json, &[Literals("crates/decode/src")]),
    Target("labels", larch_distributor::fuzz_labels, &[Literals("services/distributor/src/labels"), Literals("crates/decode/src/labels")]),
    Target("level", larch_logql::fuzz_level, &[DISCOVER]),
    Target("lines", larch_segment::fuzz_lines, &[STAGES, Literals("crates/segment/src/column")]),
    Target("media_type", larch_distributor::fuzz_media_type, &[Literals("services/distributor/src")]),
    Target("messages", |bytes| _ = larch_proto::fuzz_messages(bytes), &[Examples(samples::corpus)]),
    Target("names", larch_store::fuzz_names, &[Literals("crates/store/src/key.rs")]),
    Target("otlp_grpc", larch_decode::fuzz_otlp_grpc, &[OTLP, Examples(seeds::otlp_frames)]),
    Target("otlp_json", larch_decode::fuzz_otlp_json, &[OTLP]),
    Target("otlp_protobuf", larch_decode::fuzz_otlp_protobuf, &[OTLP, Examples(seeds::otlp)]),
    Target("parse", larch_logql::fuzz_parse, &[Literals("crates/logql")]),
    Target("plain_lines", larch_distributor::fuzz_plain_lines, &[RECORDS]),
    Target("pipeline", larch_pipeline::fuzz_pipeline, &[Literals("crates/pipeline")]),
    Target("protobuf", larch_decode::fuzz_protobuf, &[Examples(seeds::pushes)]),
    Target("reader", larch_segment::fuzz_reader, &[Examples(seeds::segments)]),
    Target("redact", larch_ingest_rules::fuzz_redact, &[Literals("crates/ingest-rules/src")]),
    Target("regex", larch_logql::fuzz_regex, &[Literals("crates/logql/src/regex")]),
    Target("replay", larch_wal::fuzz_replay, &[Files("crates/wal/testdata")]),
    Target("requests", larch_api::fuzz_requests, &[Literals("crates/api/src")]),
    Target("rules", larch_rules::fuzz_rules, &[RULES, Literals("crates/config/src/yaml.rs")]),
    Target("seq", larch_distributor::fuzz_seq, &[RECORDS]),
    Target("slab", larch_store::fuzz_slab, &[Examples(larch_store::slab_examples)]),
    Target("stages", |bytes| larch_logql::stage::fuzz_stages(bytes).unwrap(), &[STAGES]),
    Target("syslog", larch_agent::fuzz_syslog, &[Literals("services/agent/src/sources/syslog")]),
    Target("tail_request", |bytes| _ = larch_api::fuzz_tail_request(bytes), &[Literals("crates/api/src/tail")]),
    Target("template", larch_template::fuzz_template, &[TEMPLATES]),
    Target("token", larch_access::fuzz_token, &[Literals("crates/access/src/oidc")]),
    Target("trace_context", larch_types::fuzz_trace_context, &[Literals("crates/types/src/request.rs")]),
    Target("usage", larch_usage::fuzz_usage, &[Examples(larch_usage::usage_examples)]),
];

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("LARCH_FUZZ_TARGET").unwrap_or_default();
    TARGETS.iter().find(|target| target.0 == name).unwrap_or_else(|| {
        let names: Vec<&str> = TARGETS.iter().map(|target| target.0).collect();
        eprintln!("set LARCH_FUZZ_TARGET to one of {}", names.join(", "));
        std::process::exit(2)
    })
});

libfuzzer_sys::fuzz_target!(
    // Runs before libFuzzer reads its corpus and dictionary.
    init: {
        let sources = TARGET.2;
        if let Some(folder) = std::env::var_os("LARCH_FUZZ_SEEDS") {
            seeds::write(sources, Path::new(&folder)).expect("write the seeds");
        }
    },
    |bytes: &[u8]| TARGET.1(bytes)
);
