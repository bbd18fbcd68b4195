//! Tests start, configuration changes and stop of the `larch` binary.

use std::path::Path;
use std::process::{Command, Output};

use larch_testkit::process::{ServerProcess, with_config};

fn binary() -> Command {
    Command::new(env!("CARGO_BIN_EXE_larch"))
}

fn run(folder: &Path, arguments: &[&str]) -> Output {
    binary().current_dir(folder).env_clear().args(arguments).output().unwrap()
}

fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn without_arguments_it_serves_on_loopback_below_one_directory() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("config.yaml"), "no: configuration").unwrap();
    let mut command = binary();
    // Use a free port; all other settings are the defaults.
    command.current_dir(folder.path()).env_clear().arg("-server.http-listen-port=0");
    let larch = ServerProcess::start(command);
    assert!(larch.address().ip().is_loopback());
    assert_eq!(larch.get_until("/ready", |answer| answer.status == 200).body, "ready\n");
    let services = larch.get("/services").body;
    for role in
        ["distributor", "ingester", "querier", "query-frontend", "index-gateway", "compactor", "ruler"]
    {
        assert!(services.contains(&format!("{role} => Running\n")), "{services}");
    }
    assert!(!services.contains("grpc"), "no gRPC port is opened unasked: {services}");
    let limits = larch.get("/config/tenant/v1/limits");
    assert!(limits.status == 200 && limits.body.contains("max_query_series: 500\n"), "{limits:?}");
    let (status, log) = larch.stop();
    assert!(status.success(), "{log:#?}");
    assert!(log.iter().any(|line| line.contains("request to stop")));
    assert!(log.last().unwrap().contains("stopped"), "{log:#?}");
    let mut names: Vec<_> =
        std::fs::read_dir(folder.path()).unwrap().map(|e| e.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["config.yaml", "larch-data"]);
}

#[test]
fn the_configuration_is_shown_without_secrets() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = "
auth_enabled: false
tenant_limits_allow_publish: []
common:
  path_prefix: ./data
  storage: {object_store: {s3: {bucket_name: logs, endpoint: 'http://127.0.0.1:1', sse: {type: SSE-KMS, kms_encryption_context: '{\"a\": \"hunter2\"}'}}}}
limits_config:
  s3_sse_type: SSE-KMS
  s3_sse_kms_encryption_context: '{\"team\": \"hunter2\"}'
  ruler_alertmanager_config: {alertmanager_url: ['http://me:hunter2@alertmanager:9093']}
  ruler_remote_write_config: {local: {headers: {X-Api-Key: hunter2}}}
storage_config: {aws: {bucketnames: logs, endpoint: 'http://127.0.0.1:1', access_key_id: me, secret_access_key: hunter2}}
ruler:
  alertmanager_url: 'http://me:hunter2@alertmanager:9093,https://alerts/api?token=hunter2'
  remote_write:
    clients:
      local:
        url: https://hunter2@prometheus/write
        headers: {Authorization: Bearer hunter2, X-Scope-OrgID: acme}
        proxy_url: http://me:hunter2@proxy
querier: {max_concurrent: 9}
";
    let larch = ServerProcess::start(with_config(binary(), folder.path(), configuration));
    let all = larch.get("/config");
    assert_eq!(all.header("content-type"), Some("text/plain; charset=utf-8"));
    assert!(all.body.contains("max_concurrent: 9\n") && all.body.contains("********"));
    let differing = larch.get("/config?mode=diff").body;
    assert!(differing.contains("querier:\n  max_concurrent: 9\n"), "{differing}");
    assert!(!differing.contains("query_timeout"), "{differing}");
    let defaults = larch.get("/config?mode=defaults").body;
    assert!(defaults.contains("  max_concurrent: 4\n"), "{defaults}");
    let limits = larch.get("/config/tenant/v1/limits").body;
    assert!(limits.contains("alertmanager_url:") && limits.contains("X-Api-Key: "), "{limits}");
    for text in [&all.body, &differing, &defaults, &limits] {
        assert!(!text.contains("hunter2"));
    }
    // Its bucket does not answer, so the log has errors.
    larch.kill();
}

#[test]
fn tenants_read_their_limits_and_overrides_are_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let overrides = folder.path().join("overrides.yaml");
    // Replace the file atomically.
    let write = |text: &str| {
        let half = folder.path().join("overrides.new");
        std::fs::write(&half, text).unwrap();
        std::fs::rename(&half, &overrides).unwrap();
    };
    write("overrides: {acme: {max_query_series: 7}}");
    let configuration = "
common: {path_prefix: ./data}
runtime_config: {file: overrides.yaml, period: 20ms}
";
    let larch = ServerProcess::start(with_config(binary(), folder.path(), configuration));
    larch.get_until("/ready", |answer| answer.status == 200);
    let limits =
        |tenant: &str| larch.request("GET", "/config/tenant/v1/limits", &[("X-Scope-OrgID", tenant)], "");
    assert!(limits("acme").body.contains("max_query_series: 7\n"));
    assert!(limits("other").body.contains("max_query_series: 500\n"));
    let anonymous = larch.get("/config/tenant/v1/limits");
    assert_eq!((anonymous.status, anonymous.body.as_str()), (401, "no org id\n"));
    let several = limits("a|b");
    assert_eq!((several.status, several.body.as_str()), (400, "multiple org IDs present\n"));

    let metric = |value: u32| format!("loki_runtime_config_last_reload_successful {value}\n");
    write("overrides: {acme: {max_query_series: x}}");
    larch.get_until("/metrics", |answer| answer.body.contains(&metric(0)));
    assert!(limits("acme").body.contains("max_query_series: 7\n"), "the old overrides stay");
    write("overrides: {acme: {max_query_series: 8}}");
    larch.get_until("/metrics", |answer| answer.body.contains(&metric(1)));
    assert!(limits("acme").body.contains("max_query_series: 8\n"));
    let (_, log) = larch.stop();
    let place = "overrides.yaml:1: overrides.acme.max_query_series: expected a whole number";
    assert!(log.iter().any(|line| line.contains("level=warn") && line.contains(place)), "{log:#?}");
}

#[test]
fn settings_without_effect_are_told_of_tenants_and_of_roles() {
    let folder = tempfile::tempdir().unwrap();
    let overrides = "overrides: {acme: {cardinality_limit: 7, \
                     ruler_remote_write_config: {own: {queue_config: {capacity: 5}}}}}";
    std::fs::write(folder.path().join("overrides.yaml"), overrides).unwrap();
    let configuration = "
common: {path_prefix: ./data}
runtime_config: {file: overrides.yaml}
limits_config: {index_gateway_shard_size: 3}
querier: {extra_query_delay: 1s}
distributor: {rate_store: {ingester_request_timeout: 1s}}
pattern_ingester: {metric_aggregation: {loki_address: 'elsewhere:3100'}}
ingester_client: {pool_config: {client_cleanup_period: 1s}}
frontend_worker: {frontend_address: 'frontend:9095'}
frontend: {downstream_url: 'http://elsewhere'}
compactor: {tables_to_compact: 3}
index_gateway: {mode: ring}
ingester: {autoforget_unhealthy: true}
storage_config: {tsdb_shipper: {cache_location: ./tsdb-cache}}
chunk_store_config: {chunk_cache_config: {memcached_client: {host: memcached}}}
ruler: {remote_write: {clients: {main: {queue_config: {max_shards: 3}}}}}
";
    let larch = ServerProcess::start(with_config(binary(), folder.path(), configuration));
    larch.get_until("/ready", |answer| answer.status == 200);
    let (_, log) = larch.stop();
    let told: Vec<&String> = log.iter().filter(|line| line.contains("has no effect: ")).collect();
    for wanted in [
        "overrides.yaml:1: overrides.acme.cardinality_limit",
        "larch.yaml:4: limits_config.index_gateway_shard_size",
        "overrides.yaml:1: overrides.acme.ruler_remote_write_config.own.queue_config.capacity",
        "ruler.remote_write.clients.main.queue_config.max_shards",
        "querier.extra_query_delay",
        "frontend_worker.frontend_address",
        "frontend.downstream_url",
        "distributor.rate_store.ingester_request_timeout",
        "pattern_ingester.metric_aggregation",
        "larch.yaml:8: ingester_client.pool_config",
        "compactor.tables_to_compact",
        "index_gateway.mode",
        "ingester.autoforget_unhealthy",
        "larch.yaml:14: storage_config.tsdb_shipper.cache_location",
        "larch.yaml:15: chunk_store_config.chunk_cache_config.memcached_client",
    ] {
        let lines = told.iter().filter(|line| line.contains(wanted) && line.contains("level=warn")).count();
        assert_eq!(lines, 1, "{wanted}: {told:#?}");
    }
    assert_eq!(told.len(), 15, "{told:#?}");
}

#[test]
fn an_ingester_is_ready_a_while_after_it_is_well_if_that_is_wanted() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = "
common: {path_prefix: ./data}
ingester: {lifecycler: {min_ready_duration: 1h}}
";
    let mut larch = ServerProcess::start(with_config(binary(), folder.path(), configuration));
    larch.wait_for_line("msg=started");
    // Until the first answer of the object store, that is the reason.
    let ready = larch.get_until("/ready", |answer| !answer.body.contains("has not responded yet"));
    let reason = "Ingester not ready: waiting for 1h after being ready\n";
    assert_eq!((ready.status, ready.body.as_str()), (503, reason));
    larch.stop();
    let configuration = configuration.replace("1h", "1ms");
    let larch = ServerProcess::start(with_config(binary(), folder.path(), &configuration));
    larch.get_until("/ready", |answer| answer.status == 200);
    let left = larch.request("POST", "/ingester/shutdown?terminate=false", &[], "");
    assert_eq!(left.status, 204);
    let ready = larch.get("/ready");
    assert_eq!((ready.status, ready.body.as_str()), (503, "Ingester not ready: it is shutting down\n"));
    larch.stop();
}

#[test]
fn a_stopping_process_says_so_and_a_second_signal_ends_it() {
    use rustix::process::Signal;

    let folder = tempfile::tempdir().unwrap();
    let configuration = "{common: {path_prefix: ./data}, shutdown_delay: 1h}";
    let mut larch = ServerProcess::start(with_config(binary(), folder.path(), configuration));
    larch.wait_for_line("msg=started");
    larch.signal(Signal::INT);
    larch.wait_for_line("still serving until load balancers notice");
    let ready = larch.get("/ready");
    assert_eq!((ready.status, ready.body.as_str()), (503, "Application is stopping\n"));
    assert_eq!(larch.get("/services").status, 200, "it still serves");
    larch.signal(Signal::INT);
    let (status, log) = larch.wait();
    assert!(status.success(), "{log:#?}");
}

#[test]
fn log_lines_are_json_on_demand_and_the_level_changes_while_it_runs() {
    let folder = tempfile::tempdir().unwrap();
    let mut larch =
        ServerProcess::start(with_config(binary(), folder.path(), "common: {path_prefix: ./data}"));
    let set = larch.request("POST", "/log_level?log_level=debug", &[], "");
    assert_eq!(set.body, r#"{"status":"success","message":"Log level set to debug"}"#);
    larch.request("GET", "/ready", &[("X-Request-ID", "find-me")], "");
    let line = larch.wait_for_line("request_id=find-me");
    assert!(
        line.contains("level=debug") && line.contains("path=/ready") && line.contains("trace_id="),
        "{line}"
    );
    larch.stop();

    let output =
        run(folder.path(), &["-config.file=larch.yaml", "-server.log_format=json", "-target=nobody"]);
    assert!(!output.status.success());
    let mut command = with_config(binary(), folder.path(), "common: {path_prefix: /dev/null/x}");
    let output = command.arg("-server.log-format=json").output().unwrap();
    assert!(!output.status.success());
    let text = stderr(&output);
    let failure =
        text.lines().find(|line| line.contains("\"level\":\"error\"")).unwrap_or_else(|| panic!("{text}"));
    assert!(
        failure.starts_with('{') && failure.ends_with('}') && failure.contains("/dev/null/x"),
        "{failure}"
    );
}

#[test]
fn spans_leave_for_the_collector_and_its_certificates_are_read_at_the_start() {
    let folder = tempfile::tempdir().unwrap();
    // An address without a listener, so that sending fails immediately.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let collector = listener.local_addr().unwrap();
    drop(listener);
    let configuration =
        |tracing: &str| format!("{{common: {{path_prefix: ./data}}, tracing: {{{tracing}}}}}");
    let plain = configuration(&format!("otlp_endpoint: 'http://{collector}'"));
    let larch = ServerProcess::start(with_config(binary(), folder.path(), &plain));
    larch.get("/ready");
    let (_, log) = larch.stop();
    assert!(log.iter().any(|line| line.contains("span export failed")), "{log:#?}");

    let tls = format!("otlp_endpoint: 'https://{collector}', otlp_ca_file: larch.yaml");
    let output = with_config(binary(), folder.path(), &configuration(&tls)).output().unwrap();
    assert!(!output.status.success());
    let text = stderr(&output);
    assert!(text.contains("tracing.otlp_ca_file: larch.yaml holds no certificate in PEM form"), "{text}");
}

#[test]
fn without_a_cluster_a_process_keeps_one_copy() {
    let log = push_and_query("auth_enabled: false\ncommon: {path_prefix: ./data, replication_factor: 3}");
    assert!(log.iter().any(|line| line.contains("this process keeps one copy")), "{log:#?}");
}

#[test]
fn the_first_process_of_a_cluster_works_alone() {
    // A port that waits for calls of its own process would delay the stop for an hour.
    let configuration = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1, ring: {kvstore: {store: memberlist}}}
memberlist: {join_members: ['127.0.0.1:1'], gossip_interval: 50ms}
server: {graceful_shutdown_timeout: 1h}
";
    push_and_query(configuration);
}

/// Returns the log of the process.
#[expect(clippy::expect_used, reason = "a test that cannot go on says so by panicking")]
fn push_and_query(configuration: &str) -> Vec<String> {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = with_config(binary(), folder.path(), configuration);
    // However full the disk of the test is.
    command.arg("-ingester.wal.disk_full_threshold=0");
    let larch = ServerProcess::start(command);
    larch.get_until("/ready", |answer| answer.status == 200);
    let now = std::time::UNIX_EPOCH.elapsed().expect("a time").as_nanos();
    let push = format!(r#"{{"streams":[{{"stream":{{"app":"a"}},"values":[["{now}","x"]]}}]}}"#);
    let json = [("Content-Type", "application/json")];
    let pushed = larch.request("POST", "/loki/api/v1/push", &json, &push);
    assert_eq!(pushed.status, 204, "{}", pushed.body);
    let found = larch.get("/loki/api/v1/query_range?query=%7Bapp%3D%22a%22%7D").body;
    assert!(found.contains(&now.to_string()), "{found}");
    let (status, log) = larch.stop();
    assert!(status.success());
    log
}

#[test]
fn missing_roles_are_named() {
    let folder = tempfile::tempdir().unwrap();
    for (target, missing) in [
        ("read", "distributor, ingester, index-gateway"),
        ("write", "querier, query-frontend, index-gateway"),
    ] {
        let mut command = with_config(binary(), folder.path(), "common: {path_prefix: ./data}");
        command.arg(format!("-target={target}"));
        let (_, log) = ServerProcess::start(command).stop();
        let warning = format!("will fail without {missing}: set memberlist.join_members");
        assert!(log.iter().any(|line| line.contains(&warning)), "{log:#?}");
    }
}

#[test]
fn a_port_in_use_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let output = run(folder.path(), &[&format!("-server.http-listen-port={port}")]);
    assert!(!output.status.success());
    assert!(stderr(&output).contains(&format!("listen on 127.0.0.1:{port}")), "{}", stderr(&output));
}

#[test]
fn a_cache_directory_is_one_process_s_and_must_be_usable() {
    let folder = tempfile::tempdir().unwrap();
    let configuration = |directory: &str| {
        format!(
            "{{common: {{path_prefix: ./data}}, chunk_store_config: {{disk_cache: {{directory: {directory}}}}}}}"
        )
    };
    let larch = ServerProcess::start(with_config(binary(), folder.path(), &configuration("deep/cache")));
    larch.get_until("/ready", |answer| answer.status == 200);
    assert!(larch.get("/services").body.contains("segment-cache => Running\n"));
    assert!(larch.get("/metrics").body.contains("larch_segment_disk_cache_entries 0\n"));
    let second = tempfile::tempdir().unwrap();
    let taken = folder.path().join("deep/cache");
    let refused = |command: &mut Command| {
        let output = command.output().unwrap();
        assert!(!output.status.success());
        stderr(&output)
    };
    let text = refused(&mut with_config(binary(), second.path(), &configuration(taken.to_str().unwrap())));
    let words = ["chunk_store_config.disk_cache.directory", "deep/cache", "take the directory", "in use by"];
    assert!(words.iter().all(|words| text.contains(words)), "{text}");
    // Processes that read no segments do not use the directory.
    let mut command = with_config(binary(), second.path(), &configuration(taken.to_str().unwrap()));
    command.arg("-target=distributor");
    let distributor = ServerProcess::start(command);
    assert!(!distributor.get("/services").body.contains("segment-cache"));
    distributor.stop();
    let (_, log) = larch.stop();
    assert!(!log.iter().any(|line| line.contains("level=error")), "{log:#?}");

    std::fs::write(second.path().join("file"), "").unwrap();
    let text = refused(&mut with_config(binary(), second.path(), &configuration("file/cache")));
    assert!(text.contains("open chunk_store_config.disk_cache.directory"), "{text}");
}

#[test]
fn questions_that_need_no_running_process() {
    let folder = tempfile::tempdir().unwrap();
    let version = run(folder.path(), &["-version"]);
    assert!(stdout(&version).starts_with(concat!("larch, version ", env!("CARGO_PKG_VERSION"))));
    let targets = stdout(&run(folder.path(), &["--list-targets"]));
    assert!(targets.starts_with("all\nread\nwrite\nbackend\n") && targets.contains("\ningester\n"));
    assert!(stdout(&run(folder.path(), &["-help"])).contains("-config.file"));
    let table = stdout(&run(folder.path(), &["metrics", "list"]));
    let json = stdout(&run(folder.path(), &["metrics", "list", "--json"]));
    for name in [
        "loki_request_duration_seconds",
        "loki_inflight_requests",
        "loki_request_message_bytes",
        "loki_response_message_bytes",
        "loki_tcp_connections",
        "loki_tcp_connections_limit",
        "loki_panic_total",
        "loki_build_info",
        "loki_internal_log_messages_total",
        "loki_runtime_config_last_reload_successful",
        "loki_runtime_config_hash",
        "loki_overrides",
        "loki_overrides_defaults",
        "go_goroutines",
        "go_memstats_heap_inuse_bytes",
        "process_cpu_seconds_total",
        "process_resident_memory_bytes",
    ] {
        assert!(table.lines().any(|line| line.split(' ').next() == Some(name)), "{name} is not in\n{table}");
        assert!(json.contains(&format!("\"{name}\"")), "{name} is not in\n{json}");
    }
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing was written");
    for (arguments, text) in [
        (&["-no.such-flag=1"][..], "flag -no.such-flag: unknown flag"),
        (&["-server.http-listen-prot=1"], "the nearest valid one is server.http_listen_port"),
        (&["-config.file=missing.yaml"], "flag -config.file: no such file: missing.yaml"),
        (&["-config.file"], "flag needs a value: -config.file"),
        (&["serve"], "unexpected argument: serve"),
        (&["-target=ingster"], "unknown target \"ingster\""),
    ] {
        let output = run(folder.path(), arguments);
        assert!(!output.status.success());
        assert!(stderr(&output).contains(text), "{arguments:?}: {}", stderr(&output));
    }
}

#[test]
fn a_link_does_what_the_binary_of_its_name_does() {
    let folder = tempfile::tempdir().unwrap();
    let link = folder.path().join("larch-querier");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_larch"), &link).unwrap();
    let output = Command::new(&link).env_clear().arg("-list-targets").output().unwrap();
    assert!(stdout(&output).starts_with("querier\n"), "{output:?}");
}

#[test]
fn the_health_check_asks_a_running_process() {
    let folder = tempfile::tempdir().unwrap();
    let larch = ServerProcess::start(with_config(binary(), folder.path(), "common: {path_prefix: ./data}"));
    larch.get_until("/ready", |answer| answer.status == 200);
    let ready = format!("-health.url=http://{}/ready", larch.address());
    assert!(run(folder.path(), &["-health", &ready]).status.success());
    let missing = format!("-health.url=http://{}/missing", larch.address());
    let output = run(folder.path(), &["-health", &missing]);
    assert!(!output.status.success());
    assert_eq!(stderr(&output), "not ready: 404 Not Found: 404 page not found\n");
    larch.stop();
    let output = run(folder.path(), &["-health", &ready]);
    assert!(!output.status.success() && stderr(&output).contains("connect to"), "{}", stderr(&output));
}
