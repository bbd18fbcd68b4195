//! Looks for passwords and tokens in pages, logs and messages about the configuration.

use larch_tests::{binary, start_larch};

/// Nothing listens on port 1, so the log gets errors about both.
const SETTINGS: &str = "
auth_enabled: false
common: {path_prefix: ./data, replication_factor: 1}
ingester: {wal: {disk_full_threshold: 0}}
ruler: {remote_write: {enabled: true}}
tenant_limits_allow_publish: [ruler_alertmanager_config, ruler_remote_write_config]
limits_config:
  ruler_alertmanager_config: {alertmanager_url: 'http://me:hush1@127.0.0.1:1/hush2?token=hush3'}
  ruler_remote_write_config:
    main: {url: 'http://hush4@127.0.0.1:1/hush5?hush6', proxy_url: 'http://me:hush7@127.0.0.1:1'}
";

#[test]
fn tokens_in_urls_are_not_shown() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut larch = start_larch(folder.path(), SETTINGS);
    let group = "{name: g, interval: 1s, rules: [{alert: A, expr: vector(1)}]}";
    assert_eq!(larch.request("POST", "/loki/api/v1/rules/n", &[], group).status, 202);
    for text in ["cannot send alerts", "cannot write samples"] {
        if !larch.log.iter().any(|line| line.contains(text)) {
            larch.wait_for_line(text);
        }
    }
    let mut texts = larch.take_lines();
    for path in ["/metrics", "/loki/api/v1/drilldown-limits", "/config/tenant/v1/limits", "/config"] {
        let page = larch.get(path).body;
        assert!(page.contains("127.0.0.1:1"), "{path}: {page}");
        texts.extend(page.lines().map(str::to_owned));
    }
    texts.retain(|line| line.contains("hush"));
    assert!(texts.is_empty(), "{texts:#?}");
    larch.kill();
}

#[test]
fn mistakes_in_the_configuration_quote_no_secret() {
    let target = |text: &str| format!("{{ruler_remote_write_config: {{a: {{url: 'http://a', {text}}}}}}}");
    let limits = |text: &str| format!("limits_config: {}", target(text));
    let overrides = "runtime_config: {file: overrides.yaml}".to_owned();
    let mut leaks = Vec::new();
    for (file, flag) in [
        ("hush".to_owned(), "-target=all"),
        ("memberlist: hush".to_owned(), "-target=all"),
        ("common: {storage: {s3: 's3://key:hush@region/bucket'}}".to_owned(), "-target=all"),
        ("common: {storage: {s3: {insecure: 's3://key:hush@region/bucket'}}}".to_owned(), "-target=all"),
        ("memberlist: {cluster_secret:hush}".to_owned(), "-target=all"),
        (limits("basic_auth: 'me:hush'"), "-target=all"),
        (limits("headers: 'Authorization: Bearer hush'"), "-target=all"),
        (limits("basic_auth: {username: me, password_file: hush}"), "-target=all"),
        (limits("remote_timeout: 'https://a/?token=hush'"), "-target=all"),
        (overrides, "-target=all"),
        (String::new(), "-common.storage.s3=key:hush"),
        (String::new(), "---memberlist.cluster_secret=hush"),
        (String::new(), "memberlist.cluster_secret=hush"),
    ] {
        let folder = tempfile::tempdir().expect("a folder");
        let overrides = format!("overrides: {{t: {}}}", target("authorization: Bearer hush"));
        std::fs::write(folder.path().join("overrides.yaml"), overrides).expect("write a file");
        std::fs::write(folder.path().join("larch.yaml"), &file).expect("write a file");
        let mut larch = binary("larch");
        larch.current_dir(folder.path()).args(["-config.file=larch.yaml", "-verify-config", flag]);
        let output = larch.output().expect("run larch");
        assert!(!output.status.success(), "accepted: {file} {flag}");
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        leaks.extend(Some(text).filter(|text| text.contains("hush")));
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
}
