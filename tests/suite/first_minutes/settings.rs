//! Every setting is read by the code or listed as having no effect, and `-verify-config` agrees with the start.

use std::collections::{BTreeMap, BTreeSet};

use larch_testkit::certificates::TestCertificate;
use larch_testkit::process::with_config;
use regex::Regex;

use super::*;

/// The blocks of each role. The role's own code must read their keys.
const OWNERS: [(&str, &[&str]); 6] = [
    ("compactor", &["compactor"]),
    ("distributor", &["distributor"]),
    ("ingester", &["ingester"]),
    ("querier", &["querier", "frontend_worker"]),
    ("query-frontend", &["frontend", "query_range", "query_scheduler", "sql"]),
    ("ruler", &["ruler", "ruler_storage"]),
];

/// Settings that crates/settings reads by their path, mostly to derive others.
const READ_BY_PATH: [&str; 6] = [
    "common.storage.filesystem.rules_directory",
    "compactor.retention_enabled",
    "querier.multi_tenant_queries_enabled",
    "querier.per_request_limits_enabled",
    "common.instance_addr",
    "common.instance_interface_names",
];

/// Keys for which all values but the default are refused.
const ONE_VALUE: [&str; 3] = ["proxy_protocol_enabled", "signature_version", "enable_alertmanager_v2"];

/// The fields that each crate reads, by its folder. Tests and the validation of settings do not count.
fn fields_read() -> BTreeMap<String, BTreeSet<String>> {
    let pattern = |text: &str| Regex::new(text).expect("a pattern");
    let no_code = pattern(r#"(?ms)^#\[cfg\(test\)\]\nmod \w+ \{.*|^ *//[^\n]*|"[\w.]+""#);
    let validation =
        pattern(r"(?ms)^    (pub\S* )?fn (check|files)\w*\(.*?^    \}$|^(pub\S* )?fn check.*?^\}$");
    let access = pattern(r"\.([a-z][a-z0-9_]*)(\(?)");
    let destructuring = pattern(r"let [A-Z]\w* \{([^}]*)\} =");
    let mut read: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in [files_below("crates", "rs"), files_below("services", "rs")].concat() {
        let name = file.strip_prefix(repository()).expect("a source").display().to_string();
        let Some((folder, _)) = name.split_once("/src/").filter(|_| !name.contains("test")) else { continue };
        let mut code =
            no_code.replace_all(&std::fs::read_to_string(&file).expect("a source"), "").into_owned();
        if name.contains("settings") {
            code = validation.replace_all(&code, "").into_owned();
        }
        let fields = read.entry(folder.to_owned()).or_default();
        let accesses = access.captures_iter(&code).filter(|found| found[2].is_empty());
        fields.extend(accesses.map(|found| found[1].to_owned()));
        for found in destructuring.captures_iter(&code) {
            let used =
                found[1].lines().flat_map(|line| line.split(',')).filter(|field| !field.ends_with(": _"));
            fields.extend(used.filter_map(|field| field.trim().split(':').next()).map(str::to_owned));
        }
    }
    read
}

/// The paths of all settings, and of the blocks around them.
fn all_paths() -> Vec<String> {
    let output = binary("larch").env_clear().args(["-verify-config", "-print-config-stderr"]).output();
    let yaml = String::from_utf8(output.expect("larch starts").stderr).expect("text");
    let mut paths = Vec::new();
    let mut keys = Vec::new();
    for found in Regex::new(r"(?m)^( *)(\w+):").expect("a pattern").captures_iter(&yaml) {
        keys.truncate(found[1].len() / 2);
        keys.push(found[2].to_owned());
        paths.push(keys.join("."));
    }
    paths
}

fn is_within(path: &str, block: &str) -> bool {
    path.strip_prefix(block).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Fields are matched by their name, so a setting passes if the code that may read it reads another of the same name.
#[test]
fn each_setting_is_read_or_listed_as_having_no_effect() {
    let listed = binary("larch").arg("-list-ignored-settings").output().expect("larch starts").stdout;
    let listed = String::from_utf8(listed).expect("text");
    let ignored: Vec<&str> = listed.lines().filter_map(|line| Some(line.split_once(": ")?.0)).collect();
    let paths = all_paths();
    let read = fields_read();
    assert!(paths.len() > 500, "{paths:?}");
    for path in READ_BY_PATH {
        assert!(paths.iter().any(|known| known == path), "{path} does not exist");
    }
    let is_listed = |path: &str| ignored.iter().chain(&READ_BY_PATH).any(|block| is_within(path, block));
    let mut unread = Vec::new();
    for path in &paths {
        let keys: Vec<&str> = path.split('.').collect();
        let key = keys[keys.len() - 1];
        let inner: Vec<&String> =
            paths.iter().filter(|other| *other != path && is_within(other, path)).collect();
        let has_only_ignored_keys =
            inner.is_empty() && keys.len() == 1 && ignored.iter().any(|key| is_within(key, path));
        let is_exempt_block = has_only_ignored_keys
            || (!inner.is_empty() && (keys.len() == 1 || inner.iter().all(|path| is_listed(path))));
        if is_exempt_block || is_listed(path) || ONE_VALUE.contains(&key) {
            continue;
        }
        let owner = OWNERS.iter().find(|(_, blocks)| blocks.contains(&keys[0]));
        let may_read = |folder: &str| match owner {
            Some((role, _)) if folder.starts_with("services/") => folder.ends_with(&format!("/{role}")),
            Some(_) => keys.len() > 2,
            None => true,
        };
        // `type` is a keyword, so such fields have other names.
        if key != "type" && !read.iter().any(|(folder, fields)| may_read(folder) && fields.contains(key)) {
            unread.push(path);
        }
    }
    assert!(unread.is_empty(), "read these settings, or move them to ignored_keys.txt: {unread:#?}");
}

const DOUBTFUL: &str = "
common: {path_prefix: data, replication_factor: 3}
runtime_config: {file: overrides.yaml}
limits_config: {retention_period: 30d}
ingester: {wal: {enabled: false}}
frontend_worker: {frontend_address: 'frontend:9095'}
query_range: {results_cache: {cache: {redis: {endpoint: 'redis:6379'}}}}
compactor: {working_directory: /tmp/compactor}
";

/// Returns whether the settings are valid, and the output.
fn verify(folder: &Path, settings: &str) -> (bool, String) {
    let mut command = with_config(binary("larch"), folder, settings);
    let output = command.args(["-legacy-read-mode=false", "-verify-config"]).output().expect("larch starts");
    (output.status.success(), String::from_utf8(output.stderr).expect("text"))
}

#[test]
fn verifying_shows_the_warnings_of_the_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let overrides = "overrides: {a: {retention_period: 1d, max_lines: 1}}";
    std::fs::write(folder.path().join("overrides.yaml"), overrides).expect("a file");
    let (is_valid, output) = verify(folder.path(), DOUBTFUL);
    assert!(is_valid, "{output}");
    let warnings: Vec<&str> = output.lines().filter_map(|line| line.strip_prefix("warning: ")).collect();
    let expected = [
        "common.replication_factor is 3",
        "limits_config.retention_period: has no effect",
        "overrides.a.retention_period: has no effect",
        "overrides.a.max_lines: ignored",
        "ingester.wal.enabled is false",
        "larch.yaml:6: frontend_worker.frontend_address: has no effect",
        "query_range.results_cache.cache.redis: has no effect",
        "compactor.working_directory: has no effect",
        "-legacy-read-mode has no effect",
    ];
    assert!(expected.iter().all(|text| output.contains(text)), "{output}");
    assert_eq!(warnings.len(), expected.len(), "{output}");

    let mut command = with_config(binary("larch"), folder.path(), DOUBTFUL);
    command.arg("-legacy-read-mode=false");
    let mut larch = ServerProcess::start(command);
    larch.wait_for_line("msg=started");
    let logged: Vec<&String> = larch.log.iter().filter(|line| line.contains(" level=warn ")).collect();
    assert_eq!(logged.len(), warnings.len(), "{logged:#?}");
    assert!(warnings.iter().all(|text| logged.iter().any(|line| line.contains(text))), "{logged:#?}");

    let snappy = "{memberlist: {join_members: [a]}, ingester_client: {grpc_client_config: {grpc_compression: snappy}}}";
    let (is_valid, output) = verify(folder.path(), snappy);
    assert!(is_valid && output.contains("snappy is not supported"), "{output}");
}

#[test]
fn verifying_refuses_what_the_start_refuses() {
    let folder = tempfile::tempdir().expect("a folder");
    let stream = |selector: &str| format!("{{retention_stream: [{{selector: '{selector}', period: 1d}}]}}");
    let overrides = format!("overrides: {{a: {}}}", stream(r#"{app=~"("}"#));
    std::fs::write(folder.path().join("bad.yaml"), overrides).expect("a file");
    let bucket = "common: {storage: {s3: {bucketnames: logs, region: eu-west-1}}}";
    for (settings, text) in [
        (format!("limits_config: {}", stream("{app=shop}")), "retention_stream.0.selector: invalid selector"),
        ("runtime_config: {file: bad.yaml}".to_owned(), "overrides.a.retention_stream.0.selector: invalid"),
        ("runtime_config: {file: 'http://127.0.0.1:1/o.yaml'}".to_owned(), "127.0.0.1:1/o.yaml: "),
        ("common: {storage: {s3: {region: eu-west-1}}}".to_owned(), "bucketnames: is missing"),
        (format!("{bucket}\ncompactor: {{max_stored_bytes: 1GB}}"), "only works with a store in a local"),
    ] {
        let (is_valid, output) = verify(folder.path(), &settings);
        assert!(!is_valid && output.contains(text), "{settings}: {output}");
    }
}

#[test]
fn a_bucket_that_the_schema_hides_causes_a_warning() {
    let folder = tempfile::tempdir().expect("a folder");
    for (kind, warns) in [("filesystem", true), ("s3", false)] {
        let settings = format!(
            "common: {{storage: {{s3: {{bucketnames: logs, region: eu-west-1}}}}}}
schema_config: {{configs: [{{from: 2024-01-01, store: tsdb, object_store: {kind}, schema: v13}}]}}"
        );
        let (is_valid, output) = verify(folder.path(), &settings);
        assert!(is_valid, "{output}");
        let warning = "the bucket in common.storage.s3 is not used, because object_store is 'filesystem'";
        assert_eq!(output.contains(warning), warns, "{output}");
    }
}

#[test]
fn a_loopback_address_with_seeds_elsewhere_causes_a_warning() {
    let folder = tempfile::tempdir().expect("a folder");
    for (address, seeds, warns) in [
        ("127.0.0.1", "localhost, 'dns+larch-gossip'", true),
        ("127.0.0.1", "localhost, '127.0.0.2:7947', '[::1]:7946'", false),
        ("127.0.0.1", "", false),
        ("10.0.0.1", "10.0.0.2", false),
    ] {
        let settings =
            format!("common: {{instance_addr: {address}}}\nmemberlist: {{join_members: [{seeds}]}}");
        let (is_valid, output) = verify(folder.path(), &settings);
        assert!(is_valid, "{output}");
        assert_eq!(output.contains("which other machines cannot reach"), warns, "{settings}: {output}");
    }
}

#[test]
fn verifying_refuses_the_key_of_another_certificate() {
    let folder = tempfile::tempdir().expect("a folder");
    let own = TestCertificate::self_signed(&[]);
    let other = TestCertificate::self_signed(&[]);
    for (name, text) in [("tls.crt", own.pem), ("tls.key", own.key), ("other.key", other.key)] {
        std::fs::write(folder.path().join(name), text).expect("a file");
    }
    for block in ["http_tls_config", "grpc_tls_config"] {
        for (file, is_pair) in [("tls.key", true), ("other.key", false)] {
            let settings = format!("server: {{{block}: {{cert_file: tls.crt, key_file: {file}}}}}");
            let (is_valid, output) = verify(folder.path(), &settings);
            assert_eq!(is_valid, is_pair, "{settings}: {output}");
            assert_eq!(output.contains("do not belong together"), !is_pair, "{settings}: {output}");
        }
    }
}
