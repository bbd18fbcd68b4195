//! Runs the built binary with configuration files: valid ones must start, and errors must name the position
//! and the cure.

#![allow(
    clippy::disallowed_methods,
    reason = "a test is told by its environment whether to update its table"
)]

use std::path::Path;
use std::process::{Command, Output};

use larch_testkit::process::{ServerProcess, with_config};
use rustix::process::Signal;

fn larch(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_larch"));
    command.current_dir(folder).env_clear();
    command
}

/// Returns the output of the command and whether it succeeded.
fn said(output: &Output) -> (bool, String) {
    (output.status.success(), String::from_utf8(output.stderr.clone()).unwrap())
}

/// Verifies a fixture, in an empty working directory.
fn verify_fixture(name: &str) -> String {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/configs");
    let folder = tempfile::tempdir().unwrap();
    std::fs::copy(fixtures.join(name), folder.path().join(name)).unwrap();
    let output = larch(folder.path())
        .env("OVERRIDES", fixtures.join("overrides.yaml"))
        .args([&format!("-config.file={name}"), "-config.expand-env", "-verify-config"])
        .output()
        .unwrap();
    let (success, text) = said(&output);
    assert!(success, "{name}: {text}");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "verifying writes nothing");
    text
}

#[test]
fn configurations_that_people_run_are_valid_with_warnings() {
    for name in ["compose-v11-boltdb.yaml", "microservices-memberlist.yaml", "single-v13-tsdb.yaml"] {
        let text = verify_fixture(name);
        let (warnings, verdict) = text.trim_end().rsplit_once('\n').unwrap();
        assert_eq!(verdict, "config is valid");
        for line in warnings.lines() {
            assert!(line.starts_with("warning: "), "{line}");
        }
    }
    // Settings without effect that are derived from `common` cause no further warnings.
    let text = verify_fixture("everything-in-common.yaml");
    assert_eq!(text.matches("has no effect").count(), 4, "{text}");
}

#[test]
fn configurations_of_the_kinds_that_loki_documents_start() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/documented_configs.txt");
    let cases = std::fs::read_to_string(path).unwrap();
    let cases: Vec<&str> = cases.split("\n### ").skip(1).collect();
    // Each process mostly waits.
    for some in cases.chunks(4) {
        std::thread::scope(|scope| some.iter().for_each(|case| _ = scope.spawn(|| verify_and_start(case))));
    }
}

fn verify_and_start(case: &str) {
    let (name, file) = case.split_once('\n').unwrap();
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("runtime-config.yaml"), "").unwrap();
    let file = file.replace("DIR", data.to_str().unwrap());
    std::fs::write(folder.path().join("larch.yaml"), &file).unwrap();
    let verified = larch(folder.path()).args(["-config.file=larch.yaml", "-verify-config"]).output().unwrap();
    let (success, text) = said(&verified);
    assert!(success && text.ends_with("config is valid\n"), "{name}: {text}");

    let mut command = with_config(larch(folder.path()), folder.path(), &file);
    // A stopping process waits for several rounds of gossip.
    command.arg("-memberlist.gossip-interval=50ms");
    let mut larch = ServerProcess::start(command);
    larch.wait_for_line("msg=started");
    larch.signal(Signal::TERM);
    let (status, log) = larch.wait();
    assert!(status.success(), "{name}: {log:#?}");
}

#[test]
fn what_has_no_effect_is_said_where_it_is_asked_for() {
    let text = verify_fixture("without-effect.yaml");
    let mut places: Vec<&str> = text.lines().filter_map(|line| line.split(": ").nth(1)).collect();
    places.sort_unstable();
    let lines = [11, 2, 5, 7].map(|line| format!("without-effect.yaml:{line}"));
    assert_eq!(places, lines, "{text}");
    assert_eq!(text.matches("has no effect: ").count(), 4, "{text}");
    assert!(text.ends_with("config is valid\n"));
}

#[test]
fn every_ignored_setting_is_a_flag_whose_value_is_never_shown() {
    let folder = tempfile::tempdir().unwrap();
    let listed = larch(folder.path()).arg("-list-ignored-settings").output().unwrap().stdout;
    let listed = String::from_utf8(listed).unwrap();
    // A few have a type, and `*` stands for names.
    let others = ["aggregation_enabled", "persistence_enabled", ".backoff_config", "*"];
    let is_plain = |path: &str| !others.iter().any(|part| path.contains(part));
    let settings = listed.lines().filter_map(|line| line.split_once(": ")).filter(|(path, _)| is_plain(path));
    let settings: Vec<(&str, &str)> = settings.collect();
    assert!(settings.len() > 100, "{listed}");
    let flags = settings.iter().map(|(path, _)| format!("-{path}=hunter2"));
    let output = larch(folder.path()).args(flags).args(["-verify-config", "-print-config-stderr"]).output();
    let (success, text) = said(&output.unwrap());
    assert!(success && !text.contains("hunter2"), "{text}");
    for (path, reason) in settings {
        assert!(text.contains(&format!("flag -{path}: {path}: has no effect: {reason}\n")), "{path}: {text}");
    }
}

/// Fails if an ignored key hides a setting.
#[test]
fn the_printed_configuration_is_valid_without_warnings() {
    let folder = tempfile::tempdir().unwrap();
    let output = larch(folder.path()).args(["-verify-config", "-print-config-stderr"]).output().unwrap();
    let printed = said(&output).1;
    std::fs::write(folder.path().join("all.yaml"), printed.trim_end_matches("config is valid\n")).unwrap();
    let output = larch(folder.path()).args(["-config.file=all.yaml", "-verify-config"]).output().unwrap();
    assert_eq!(said(&output).1, "config is valid\n");
}

/// Verifies and prints the settings of these flags.
fn verify_flags(flags: &[&str]) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    said(&larch(folder.path()).args(["-verify-config", "-print-config-stderr"]).args(flags).output().unwrap())
}

#[test]
fn an_ignored_flag_hides_no_mistake_and_shows_no_credential() {
    for (flags, is_valid) in [
        (&["-ingester.autoforget_unhealthy", "-server.htp_listen_port=1"][..], false),
        (&["-ruler.storage.s3.insecure", "-common.storage.s3.secret_acess_key", "hunter2"], false),
        (&["-chunk_store_config.chunk_cache_config.redis.password", "-hunter2"], true),
    ] {
        let (success, text) = verify_flags(flags);
        assert!(success == is_valid && !text.contains("hunter2"), "{flags:?}: {text}");
    }
}

#[test]
fn flags_of_the_lifecycler_work_like_those_of_common() {
    let (success, text) =
        verify_flags(&["-ingester.lifecycler.interface=first0", "-ingester.lifecycler.interface=second0"]);
    assert!(success && text.contains("first0") && text.contains("second0"), "{text}");
    let (success, text) = verify_flags(&["-ingester.lifecycler.id"]);
    assert!(!success && text.contains("flag needs a value: -ingester.lifecycler.id"), "{text}");
}

#[test]
fn defaults_in_ignored_blocks_cause_no_warning() {
    let (success, text) = verify_flags(&[
        "-distributor.ring={heartbeat_period: 5s, heartbeat_timeout: 1m}",
        "-compactor.compactor_ring.heartbeat_period=15s",
        "-ingester_client.pool_config.remote_timeout=1s",
        "-chunk_store_config.chunk_cache_config.memcached_client.timeout=100ms",
        "-query_range.results_cache.cache.background.writeback_goroutines=1",
    ]);
    assert!(success && !text.contains("has no effect"), "{text}");
}

#[test]
fn old_keys_in_ignored_blocks_have_their_own_reason() {
    let (success, text) = verify_flags(&[
        "-common.ring.kvstore.prefix=a/",
        "-pattern_ingester.metric_aggregation.enabled=true",
    ]);
    assert!(success && !text.contains("has no effect"), "{text}");
    for warning in [
        "common.ring.kvstore.prefix: ignored: rings are shared through memberlist",
        "pattern_ingester.metric_aggregation.enabled: ignored: set limits_config.metric_aggregation_enabled",
    ] {
        assert!(text.contains(warning), "{text}");
    }
}

#[test]
fn old_settings_take_effect() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/configs");
    let shown = |name: &str| {
        let folder = tempfile::tempdir().unwrap();
        let output = larch(folder.path())
            .env("OVERRIDES", fixtures.join("overrides.yaml"))
            .arg(format!("-config.file={}", fixtures.join(name).display()))
            .args(["-config.expand-env", "-verify-config", "-print-config-stderr"])
            .output()
            .unwrap();
        said(&output).1
    };
    for (name, block, lines) in [
        ("compose-v11-boltdb.yaml", "limits_config", vec!["  retention_period: 30d"]),
        ("compose-v11-boltdb.yaml", "compactor", vec!["  retention_enabled: true"]),
        ("microservices-memberlist.yaml", "querier", vec!["  multi_tenant_queries_enabled: true"]),
        ("microservices-memberlist.yaml", "limits_config", vec!["  query_timeout: 5m"]),
        ("microservices-memberlist.yaml", "runtime_config", vec!["  period: 10s"]),
        (
            "microservices-memberlist.yaml",
            "query_range",
            vec!["        enabled: true", "        max_size_items: 1024", "        ttl: 1d"],
        ),
        ("microservices-memberlist.yaml", "common", vec!["  replication_factor: 3"]),
        ("everything-in-common.yaml", "ingester", vec!["    dir: /loki/wal"]),
        ("everything-in-common.yaml", "ruler", vec!["  rule_path: /loki/rules-temp"]),
        ("everything-in-common.yaml", "common", vec!["    instance_addr: \"10.0.0.1\""]),
    ] {
        let text = shown(name);
        let begin = text.find(&format!("\n{block}:\n")).unwrap_or_else(|| panic!("{block} is not in {text}"));
        let body: Vec<&str> =
            text[begin + 1..].lines().skip(1).take_while(|line| line.starts_with(' ')).collect();
        for line in lines {
            assert!(body.contains(&line), "{name}: {line:?} is not below {block}:\n{}", body.join("\n"));
        }
    }
}

#[test]
fn rulers_shard_in_a_cluster_unless_that_is_turned_off() {
    let folder = tempfile::tempdir().unwrap();
    for (flags, want) in [
        (&[][..], false),
        (&["-memberlist.join=a"], true),
        (&["-memberlist.join=a", "-target=ruler"], true),
        (&["-memberlist.join=a", "-ruler.enable-sharding=false"], false),
    ] {
        let mut command = larch(folder.path());
        let output = command.args(flags).args(["-verify-config", "-print-config-stderr"]).output().unwrap();
        let text = said(&output).1;
        assert!(text.contains(&format!("\n  enable_sharding: {want}\n")), "{flags:?}: {text}");
    }
}

#[test]
fn rule_files_are_verified() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    std::fs::create_dir_all(folder.join("rules/fake")).unwrap();
    let config = "ruler: {storage: {type: local, local: {directory: rules}}}";
    std::fs::write(folder.join("larch.yaml"), config).unwrap();
    for (rule, is_valid) in [
        (r#"expr: 'absent_over_time({app="shop"}[15m])'"#, true),
        (r#"expr: 'absent_over_time({app="shop"}[15x])'"#, false),
        (r#"expr: '{app="shop"}'"#, false),
        ("exp: 'vector(1)'", false),
    ] {
        let file = format!("groups: [{{name: shop, rules: [{{alert: NoLogs, {rule}}}]}}]");
        std::fs::write(folder.join("rules/fake/shop.yaml"), file).unwrap();
        let output = larch(folder).args(["-config.file=larch.yaml", "-verify-config"]).output().unwrap();
        let (success, text) = said(&output);
        assert_eq!((success, text.contains("fake/shop.yaml")), (is_valid, !is_valid), "{rule}: {text}");
    }
}

/// Returns the cases of the table: name, file, expected message.
fn bad_cases(table: &str) -> Vec<(String, String, String)> {
    let mut cases = Vec::new();
    for case in table.split("\n### ").skip(1) {
        let (name, rest) = case.split_once('\n').unwrap();
        let (file, said) = rest.split_once("\n---\n").unwrap_or((rest.trim_end_matches("\n---"), ""));
        cases.push((name.to_owned(), file.replace("---8<---", "---"), said.trim_end().to_owned()));
    }
    cases
}

/// `UPDATE_EXPECT` rewrites the table; review the diff.
#[test]
fn mistakes_are_refused_with_place_and_remedy() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/bad_configs.txt");
    let table = std::fs::read_to_string(&path).unwrap();
    let cases = bad_cases(&table);
    assert!(cases.len() >= 40, "{}", cases.len());
    let mut updated = table.split("\n### ").next().unwrap().to_owned();
    let mut wrong = Vec::new();
    for (name, file, want) in cases {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("bad.yaml"), &file).unwrap();
        let output = larch(folder.path()).args(["-config.file=bad.yaml", "-verify-config"]).output().unwrap();
        let (success, text) = said(&output);
        let text = text.trim_end();
        if success || text != want {
            wrong.push(format!("{name}: {text}"));
        }
        let file = file.replace("\n---\n", "\n---8<---\n");
        updated.push_str(&format!("\n### {name}\n{file}\n---\n{text}\n"));
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, updated).unwrap();
    }
    assert!(wrong.is_empty(), "not as the table has it:\n{}", wrong.join("\n"));
}
