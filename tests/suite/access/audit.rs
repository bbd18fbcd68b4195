//! The audit log, its verification, and backups of what access control stores.

use larch_tests::{Socket, StoreMode, StoreServer, node};

use super::*;

const SHOP: &str = r#"{app="shop"}"#;
const QUERY_RANGE: &str = "/loki/api/v1/query_range";
const RULES: &str =
    "name: errors\nrules: [{alert: Errors, expr: 'sum(count_over_time({app=\"shop\"}[5m])) > 0'}]\n";
const FLAGS: [&str; 2] = ["-config.file=larch.yaml", "-access.file=access.yaml"];

/// The entry of [`AUDITOR_KEY`] in the access file.
const AUDITOR: &str = "  - id: 00000000000000a0
    sha256: d7badf7b8f12c2a5fc23778daf526684700b0126be07adc6a97bbaf24b4411fe
    grants: [{tenants: [audit], roles: [read, write, delete]}]
";
const AUDITOR_KEY: &str =
    "larch_00000000000000a0_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/// Runs a command of `larchctl` on the store. Returns its exit code, and stdout followed by stderr.
fn larchctl(folder: &Path, command: &str) -> (i32, String) {
    let mut larchctl = binary("larchctl");
    let output = larchctl
        .current_dir(folder)
        .env_clear()
        .args(command.split(' '))
        .args(FLAGS)
        .output()
        .expect("it runs");
    (
        output.status.code().expect("an exit code"),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

#[track_caller]
fn succeed(folder: &Path, command: &str) -> String {
    let (code, text) = larchctl(folder, command);
    assert_eq!(code, 0, "{command}: {text}");
    text
}

/// The verified records in the store.
#[track_caller]
fn records(folder: &Path) -> Vec<Value> {
    succeed(folder, "audit verify");
    succeed(folder, "audit show").lines().map(|line| serde_json::from_str(line).expect(line)).collect()
}

/// The one record that has all these fields.
#[track_caller]
fn the_record(records: &[Value], fields: Value) -> &Value {
    let fields = fields.as_object().expect("an object");
    let found: Vec<&Value> =
        records.iter().filter(|record| fields.iter().all(|(name, value)| record[name] == *value)).collect();
    assert!(found.len() == 1, "{} records have {fields:?}: {}", found.len(), json!(records));
    found[0]
}

fn restart(folder: &Path) -> ServerProcess {
    start_in(folder, "larch", "", &FLAGS[1..])
}

fn post_query(larch: &ServerProcess, key: &str, logql: &str) -> HttpResponse {
    let headers = [("authorization", &*bearer(key)), ("content-type", "application/x-www-form-urlencoded")];
    larch.request(
        "POST",
        &format!("{QUERY_RANGE}?limit=7"),
        &headers,
        &with_query("", [("query", logql)])[1..],
    )
}

fn shop_key(larch: &ServerProcess) -> String {
    create_key_from(
        larch,
        &json!({"name": "ada", "grants": [{"tenants": ["shop"], "roles": ["read", "write"]}]}),
    )
}

#[test]
fn each_kind_of_call_is_recorded_without_credentials() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let key = shop_key(&larch);
    for _ in 0..3 {
        check(&push_line(&larch, &key, "", json!({"app": "shop"}), "line"), 204, "");
        check(&query(&larch, &key, "bank", SHOP), 403, "");
    }
    let answer = query(&larch, &key, "", SHOP);
    check(&post_query(&larch, &key, r#"{app="shop"} |= "by form""#), 200, "");
    let target = with_query("/loki/api/v1/tail", [("query", SHOP)]);
    let tail = Socket::open(larch.address(), &target, &[("authorization", &bearer(&key))]);
    check(&call(&larch, ADMIN, "shop", "POST", "/loki/api/v1/rules/shop", RULES), 202, "");
    check(&call(&larch, ADMIN, "", "DELETE", &format!("{KEYS}/{key}"), ""), 400, "");
    let encoded = key.replace('_', "%5F");
    let stranger =
        [("x-scope-orgid", key.as_str()), ("x-forwarded-for", "6.6.6.6"), ("x-request-id", key.as_str())];
    check(
        &larch.request("GET", &format!("/loki/api/v1/labels?a={encoded}&password=hunter2"), &stranger, ""),
        401,
        "",
    );
    tail.close();
    larch.stop();

    let records = records(folder.path());
    let read = the_record(&records, json!({"route": QUERY_RANGE, "method": "GET", "decision": "allowed"}));
    let wanted = json!({
        "event": "request", "principal": "ada", "credential": "key", "credential_id": id_of(&key), "address": "127.0.0.1",
        "tenants": ["shop"], "query": SHOP, "status": 200, "bytes": answer.body.len(),
    });
    assert!(the_record(std::slice::from_ref(read), wanted)["request_id"].is_string());
    the_record(&records, json!({"query": r#"{app="shop"} |= "by form""#, "parameters": {"limit": ["7"]}}));
    the_record(&records, json!({"route": "/loki/api/v1/tail", "query": SHOP, "status": 101}));

    the_record(
        &records,
        json!({"event": "request", "decision": "denied", "tenants": ["bank"], "query": SHOP, "status": 403}),
    );
    the_record(&records, json!({"event": "summary", "decision": "denied", "principal": "ada", "count": 2}));
    the_record(&records, json!({"status": 401, "address": "127.0.0.1", "principal": null}));
    let pushes = the_record(
        &records,
        json!({"route": PUSH, "event": "summary", "principal": "ada", "count": 3, "status": 204}),
    );
    assert!(pushes["bytes"].as_u64() > Some(100), "{pushes}");

    let begin = the_record(&records, json!({"event": "begin", "route": KEYS, "principal": "admin"}));
    let end = the_record(&records, json!({"event": "end", "request_id": begin["request_id"], "status": 201}));
    assert_eq!(end["note"], format!("created key {}", id_of(&key)));
    assert!(end["body"].as_str().expect("a body").contains("grants"), "{end}");
    the_record(&records, json!({"event": "end", "path": "/loki/api/v1/rules/shop", "body": RULES}));
    the_record(&records, json!({"event": "end", "path": format!("{KEYS}/larch_{}_***", id_of(&key))}));

    let all = json!(records).to_string();
    for secret in [&key[23..], &ADMIN[23..], "hunter2"] {
        assert!(!all.contains(secret), "{all}");
    }
}

#[test]
fn a_login_with_a_key_and_its_requests_name_the_key() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let login = call(&larch, ADMIN, "", "POST", "/larch/api/v1/login", "");
    let cookie = login.header("set-cookie").and_then(|cookie| cookie.split(';').next()).expect("a cookie");
    check(&larch.request("GET", WHOAMI, &[("cookie", cookie)], ""), 200, "admin");
    larch.stop();
    let records = records(folder.path());
    let login = the_record(&records, json!({"route": "/larch/api/v1/login", "credential_id": id_of(ADMIN)}));
    assert!(login["note"].as_str().is_some_and(|note| note.starts_with("began login")), "{login}");
    the_record(&records, json!({"route": WHOAMI, "credential_id": id_of(ADMIN)}));
}

#[test]
fn a_trusted_proxy_names_the_client_but_cannot_be_fooled_by_it() {
    let Guarded { larch, folder } = Guarded::start("access: {audit: {trusted_proxies: [127.0.0.0/8]}}", "");
    check(
        &larch.request("GET", WHOAMI, &[("x-forwarded-for", "6.6.6.6, 192.0.2.7, 127.0.0.2")], ""),
        401,
        "",
    );
    larch.stop();
    the_record(&records(folder.path()), json!({"route": WHOAMI, "address": "192.0.2.7"}));
}

#[test]
fn a_forwarded_request_is_recorded_once_and_one_command_verifies_the_cluster() {
    let nodes = [
        node("distributor", "larch-distributor", "a"),
        node("ingester", "larch-ingester", "a"),
        node("frontend", "larch-query-frontend", "a"),
        node("querier", "larch-querier", "a"),
        node("gateway", "larch-index-gateway", "a"),
    ];
    let mut cluster = start_cluster(&nodes, "access: {audit: {tenant: audit}}", AUDITOR);
    let key = shop_key(cluster.node("gateway"));
    check(&push_line(cluster.node("querier"), &key, "", json!({"app": "shop"}), "forwarded"), 204, "");
    check(&post_query(cluster.node("ingester"), &key, SHOP), 200, "forwarded");
    wait_for_copy(cluster.node("frontend"), "created key");
    cluster.stop_all(true);

    let records = records(cluster.folder());
    the_record(&records, json!({"route": PUSH, "method": "POST"}));
    let read = the_record(&records, json!({"query": SHOP}));
    assert_eq!((&read["process"], &read["principal"]), (&json!("ingester"), &json!("ada")));
    assert_eq!(records.iter().filter(|record| record["event"] == "stop").count(), nodes.len());
}

/// Waits until the audit tenant has a record of the route for keys with this text.
fn wait_for_copy(larch: &ServerProcess, text: &str) {
    let logql = format!(r#"{{service_name="larch-audit"}} | json | route = "{KEYS}""#);
    let path = with_query(QUERY_RANGE, [("query", logql.as_str())]);
    larch.request_until(&path, &[("authorization", &bearer(AUDITOR_KEY))], |answer| {
        answer.body.contains(text)
    });
}

#[test]
fn the_audit_tenant_gets_the_records_and_nothing_else() {
    let Guarded { larch, folder: _folder } = Guarded::start("access: {audit: {tenant: audit}}", AUDITOR);
    let key = shop_key(&larch);
    wait_for_copy(&larch, &format!("created key {}", id_of(&key)));
    check(&query(&larch, ADMIN, "audit", r#"{service_name="larch-audit"}"#), 403, "");
    check(
        &push_line(&larch, AUDITOR_KEY, "", json!({"service_name": "larch-audit"}), "forged"),
        403,
        "only be read",
    );
    larch.stop();
}

#[test]
fn a_change_does_not_run_without_its_record() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let key = shop_key(&larch);
    let directory = folder.path().join("data/audit/0");
    let away = folder.path().join("away");
    std::fs::rename(&directory, &away).expect("move the directory");
    std::fs::write(&directory, "").expect("block its name");

    let revocation = format!("{KEYS}/{}", id_of(&key));
    check(&call(&larch, ADMIN, "", "DELETE", &revocation, ""), 503, "audit log");
    check(&call(&larch, ADMIN, "", "POST", "/ingester/shutdown", ""), 503, "audit log");
    check(&push_line(&larch, &key, "", json!({"app": "shop"}), "still"), 204, "");
    check(&query(&larch, &key, "", SHOP), 200, "still");

    std::fs::remove_file(&directory).expect("free the name");
    std::fs::rename(&away, &directory).expect("move it back");
    revoke(&larch, &key);
    larch.kill();
    restart(folder.path()).stop();
    assert!(succeed(folder.path(), "audit verify").contains("have dropped"));
}

#[test]
fn an_outage_of_the_store_blocks_no_operation() {
    let store = StoreServer::start();
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let settings = format!(
        "common:\n  path_prefix: ./data\n  replication_factor: 1\n  storage: {}\ningester: {{wal: {{disk_full_threshold: 0}}}}",
        store.settings()
    );
    let start = || {
        let mut command = with_config(binary("larch"), folder.path(), &settings);
        command.arg(FLAGS[1]);
        ServerProcess::start_ready(command)
    };
    let larch = start();
    store.set_mode(StoreMode::Refuses);
    check(&call(&larch, ADMIN, "", "POST", "/log_level?log_level=info", ""), 200, "");
    check(&call(&larch, ADMIN, "", "POST", "/flush", ""), 204, "");
    larch.kill();
    store.set_mode(StoreMode::Answers);
    start().stop();
    the_record(&records(folder.path()), json!({"event": "begin", "route": "/flush"}));
}

#[test]
fn a_crash_is_no_tampering_but_a_changed_or_missing_record_is() {
    let Guarded { larch, folder } = Guarded::start("", "");
    shop_key(&larch);
    larch.kill();
    let larch = restart(folder.path());
    check(&query(&larch, ADMIN, "secrets", SHOP), 200, "");
    larch.stop();
    the_record(&records(folder.path()), json!({"event": "begin", "route": KEYS}));
    assert!(succeed(folder.path(), "audit verify").contains("runs or has crashed"));

    let root = folder.path().join("data/chunks/.access/audit");
    let inside = |folder: PathBuf| {
        std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
    };
    let read = |path: PathBuf| (std::fs::read_to_string(&path).expect("a text"), path);
    let (text, path) = inside(root.clone())
        .flat_map(inside)
        .map(read)
        .find(|(text, _)| text.contains("secrets"))
        .expect("the file");
    let line = 1 + text.lines().position(|line| line.contains("secrets")).expect("the line");
    let name = path.file_name().expect("a name").to_string_lossy();
    let finds = |problem: &str, place: &str| {
        let (code, report) = larchctl(folder.path(), "audit verify");
        assert!(code == 1 && report.contains(problem) && report.contains(place), "{code}: {report}");
    };
    std::fs::write(&path, text.replace("secrets", "nothing")).expect("change the record");
    finds("changed", &format!("{name}:{line}"));
    std::fs::remove_file(&path).expect("remove the file");
    finds("missing", &name);
    std::fs::remove_dir_all(root).expect("remove the log");
    finds("no audit log", "");
}

#[test]
fn processes_need_no_directory_of_their_own() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let start = || {
        let settings = "common: {storage: {filesystem: {chunks_directory: store}}}";
        let mut command = with_config(binary("larch-compactor"), folder.path(), settings);
        command.arg(FLAGS[1]).env("TMPDIR", folder.path());
        let larch = ServerProcess::start_ready(command);
        check(&call(&larch, ADMIN, "", "POST", "/log_level?log_level=info", ""), 200, "");
        larch
    };
    // One process takes over the records of two.
    [start(), start()].into_iter().for_each(ServerProcess::kill);
    start().stop();
    std::fs::remove_dir_all(folder.path().join("larch-data")).expect("the default directory");
    std::fs::write(folder.path().join("larch-data"), "").expect("block its name");
    start().stop();
    assert_eq!(records(folder.path()).iter().filter(|record| record["event"] == "begin").count(), 4);
}

#[test]
fn keys_and_the_log_survive_a_restore_and_a_revocation_always_wins() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let [kept, early, late] = [(); 3].map(|()| shop_key(&larch));
    check(&push_line(&larch, &kept, "", json!({"app": "shop"}), "line"), 204, "");
    revoke(&larch, &early);
    larch.stop();
    succeed(folder.path(), "backup backup");
    assert!(succeed(folder.path(), "verify").contains("0 objects are damaged, 0 are orphans"));
    let statuses = |larch: &ServerProcess| {
        [&kept, &early, &late].map(|key| call(larch, key, "", "GET", WHOAMI, "").status)
    };

    let larch = restart(folder.path());
    revoke(&larch, &late);
    larch.stop();
    std::fs::remove_dir_all(folder.path().join("data/chunks/.access/keys")).expect("lose the keys");
    succeed(folder.path(), "restore backup");
    let larch = restart(folder.path());
    assert_eq!(statuses(&larch), [200, 401, 401]);
    larch.stop();

    succeed(folder.path(), "backup backup");
    std::fs::remove_dir_all(folder.path().join("data")).expect("lose everything");
    succeed(folder.path(), "restore backup");
    let larch = restart(folder.path());
    assert_eq!(statuses(&larch), [200, 401, 401]);
    larch.stop();
    the_record(&records(folder.path()), json!({"note": format!("created key {}", id_of(&kept))}));
}

#[test]
fn one_credential_cannot_fill_the_log_or_pad_a_change() {
    let Guarded { larch, folder: _folder } = Guarded::start("compactor: {retention_enabled: true}", "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["delete"]}));
    let padded = format!("/loki/api/v1/delete?{}start=1&query=%7Ba%3D%22b%22%7D", "a=b&".repeat(2000));
    check(&call(&larch, &key, "", "POST", &padded, ""), 400, "too long for the audit log");

    // Each record has about 100 kB. Enough rounds for a minute that ends meanwhile.
    let list = |query: &str| call(&larch, &key, "", "GET", &format!("/loki/api/v1/delete?query={query}"), "");
    let long = "%01".repeat(16_384);
    let refused = (0..30).map(|number| list(&format!("{number}{long}"))).find(|answer| answer.status != 200);
    check(&refused.expect("a refusal"), 429, "share of the audit log");
    check(&list("short"), 200, "");
    check(&call(&larch, ADMIN, "", "GET", WHOAMI, ""), 200, "admin");
}

#[test]
fn a_key_that_only_writes_adds_little_by_any_route() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let key = create_key(&larch, json!({"tenants": ["*"], "roles": ["write"]}));
    let tenants = Vec::from_iter((0..100).map(|number| format!("{number:0150}"))).join("|");
    let long = "%01".repeat(16_384);
    for (method, route) in [
        ("GET", WHOAMI),
        ("GET", "/larch/api/v1/tenants"),
        ("GET", "/larch/api/v1/import"),
        ("POST", "/larch/api/v1/login"),
        ("GET", "/elasticsearch"),
        ("POST", PUSH),
        ("GET", QUERY_RANGE),
    ] {
        for _ in 0..10 {
            call(&larch, &key, &tenants, method, &format!("{route}?query={long}"), "");
        }
    }
    larch.stop();
    let bytes = succeed(folder.path(), "audit show").len();
    assert!(bytes < 20_000, "{bytes} bytes");
}

#[test]
fn a_long_query_is_recorded_once_and_parameters_of_sql_are_readable() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let key = shop_key(&larch);
    let long = format!("{SHOP} |= `{}`", "x".repeat(50_000));
    for _ in 0..40 {
        check(&post_query(&larch, &key, &long), 200, "");
    }
    let sql = "/larch/api/v1/sql?$keyword=a&$author=b&$key=c&$db_password=hunter2&$apiKey=hunter2";
    call(&larch, &key, "", "GET", sql, "");
    larch.stop();

    let records = records(folder.path());
    let parameters = json!({"$keyword": ["a"], "$author": ["b"], "$key": ["c"], "$db_password": ["***"], "$apiKey": ["***"]});
    assert_eq!(the_record(&records, json!({"route": "/larch/api/v1/sql"}))["parameters"], parameters);
    let whole = Vec::from_iter(records.iter().filter(|record| record["query"] == long));
    // A minute may end meanwhile.
    assert!((1..=3).contains(&whole.len()), "{} copies", whole.len());
    let hash = whole[0]["query_sha256"].as_str().expect("a hash");
    assert_eq!(records.iter().filter(|record| record["query_sha256"] == hash).count(), 40);
}

#[test]
fn only_new_long_queries_in_forms_are_refused() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let key = shop_key(&larch);
    let long = |number: usize| format!("{SHOP} |= `{number}{}`", "x".repeat(100_000));
    // Enough rounds for a minute that ends meanwhile.
    let refused = (0..30).find(|number| {
        let answer = post_query(&larch, &key, &long(*number));
        assert!(answer.status == 200 || answer.body.contains("audit log for long queries"), "{answer:?}");
        answer.status == 429
    });
    let refused = refused.expect("a refusal");
    check(&post_query(&larch, &key, &long(refused - 1)), 200, "");
    check(&post_query(&larch, &key, &format!("{SHOP} |= `{}`", "x".repeat(7_000))), 200, "");
    larch.stop();

    let records = records(folder.path());
    let record = the_record(&records, json!({"status": 429}));
    assert_eq!(record["query"].as_str().map(|query| query.len() <= 1024), Some(true));
    assert!(records.iter().any(|record| record["query"] == long(refused - 1)));
}
