//! The files of the web interface, and the routes that tell it about the caller, the tenant and the process.

use larch_tests::Socket;

use super::*;

const ACME: [(&str, &str); 1] = [("x-scope-orgid", "acme")];

fn get_json(larch: &ServerProcess, path: &str, headers: &[(&str, &str)]) -> Value {
    let answer = larch.request("GET", path, headers, "");
    serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("{path}: {answer:?}"))
}

#[test]
fn browsers_find_the_interface_behind_a_prefix() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = format!("{SETTINGS}server: {{http_path_prefix: /logs}}");
    // Each process serves it.
    let larch = ServerProcess::start(with_config(binary("larch-querier"), folder.path(), &settings));
    let link = [
        ("accept", "text/html"),
        ("sec-fetch-site", "cross-site"),
        ("sec-fetch-mode", "navigate"),
        ("sec-fetch-dest", "document"),
    ];
    for (path, target) in
        [("/logs", "/logs/ui/"), ("/logs/ui?q=a", "ui/?q=a"), ("/logs/memberlist", "/logs/ui/?page=cluster")]
    {
        let answer = larch.request("GET", path, &link, "");
        assert_eq!((answer.status, answer.header("location")), (302, Some(target)), "{path}");
    }
    let page = larch.request("GET", "/logs/ui/?q=a", &link, "");
    assert_eq!((page.status, page.header("content-type")), (200, Some("text/html; charset=utf-8")));
    assert!(page.body.contains("<title>"), "{page:?}");
    assert!(
        page.header("content-security-policy")
            .is_some_and(|policy| policy.starts_with("default-src 'self';"))
    );
    for path in ["/logs/ui/missing.js", "/logs/ui/index.html.gz", "/logs/ui/..%2FCargo.toml"] {
        assert_eq!(larch.get(path).status, 404, "{path}");
    }
}

/// Without TLS, a browser sends no `Sec-Fetch-*`, so a link looks like an image or a script.
#[test]
fn links_without_tls_lead_only_to_the_interface_and_its_login() {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = format!("{SETTINGS}server: {{http_path_prefix: /logs}}");
    let larch = ServerProcess::start(with_config(binary("larch"), folder.path(), &settings));
    let link = [("accept", "text/html"), ("referer", "http://wiki.example/")];
    // The login is off.
    for (path, status) in
        [("", 302), ("/ui", 302), ("/ui/?q=a", 200), ("/login", 404), ("/login/callback", 404)]
    {
        assert_eq!(larch.request("GET", &format!("/logs{path}"), &link, "").status, status, "{path}");
    }
    for path in [
        "/config",
        "/metrics",
        "/flush",
        "/ingester/shutdown",
        "/larch/api/v1/tenants",
        "/loki/api/v1/labels",
        "/ui/app.js",
    ] {
        assert_eq!(larch.request("GET", &format!("/logs{path}"), &link, "").status, 403, "{path}");
    }
    for other in
        [("origin", "http://wiki.example"), ("sec-fetch-site", "cross-site"), ("host", "evil.example")]
    {
        assert_eq!(
            larch.request("GET", "/logs/ui/", &[link[0], link[1], other], "").status,
            403,
            "{other:?}"
        );
    }
}

#[test]
fn tenants_are_listed_from_memory_and_from_the_store() {
    let TestServer { _folder: folder, larch, .. } = TestServer::start(SETTINGS);
    let me = get_json(&larch, "/larch/api/v1/whoami", &[]);
    assert_eq!(
        json!([me["access_control"], me["multi_tenant"], me["default_tenant"]]),
        json!([false, true, null])
    );
    assert_eq!(get_json(&larch, "/larch/api/v1/whoami", &ACME)["default_tenant"], "acme");
    assert_eq!(get_json(&larch, "/larch/api/v1/login", &[]), json!({"methods": []}));
    let listed = json!({"tenants": ["acme"], "any": true, "warnings": []});
    assert_eq!(get_json(&larch, "/larch/api/v1/tenants", &[]), listed);
    let behind_proxy = get_json(&larch, "/larch/api/v1/tenants", &[("x-scope-orgid", "shop|bank")]);
    assert_eq!(behind_proxy, json!({"tenants": ["bank", "shop"], "any": false, "warnings": []}));
    assert!(larch.request("POST", "/flush/all", &[], "").status < 300);
    larch.stop();

    let restart = |binary_name, settings: &str| {
        let larch = ServerProcess::start(with_config(binary(binary_name), folder.path(), settings));
        get_json(&larch, "/larch/api/v1/tenants", &[])
    };
    assert_eq!(restart("larch-querier", SETTINGS), listed);
    let single = restart("larch-querier", &SETTINGS.replace("auth_enabled: true", "auth_enabled: false"));
    assert_eq!(single, json!({"tenants": ["fake"], "any": false, "warnings": []}));
}

#[test]
fn a_tail_takes_its_tenant_from_the_url_unless_it_has_the_header() {
    let server = TestServer::start(SETTINGS);
    let target =
        |tenant: &str| format!("/loki/api/v1/tail?{}&tenant={tenant}", encoded(r#"query={app="shop"}"#));
    assert_eq!(Socket::open(server.larch.address(), &target("acme"), &[]).rows(3).len(), 3);
    assert_eq!(Socket::open(server.larch.address(), &target("other"), &ACME).rows(3).len(), 3);
    for (tenant, status) in [("", 401), ("a%0Ab", 400)] {
        let answer = server.larch.get(&target(tenant));
        assert!(answer.status == status && answer.body != "Bad Request\n", "{answer:?}");
    }
}

#[test]
fn a_tenant_sees_its_activity_and_why_lines_were_refused() {
    let limits = "limits_config: {max_line_size: 100, max_global_streams_per_user: 2, retention_period: 48h}";
    let TestServer { _folder, larch, now } = TestServer::start(&format!("{SETTINGS}{limits}"));
    let push = |labels: Value, line: &str| {
        let row = json!([now.nanos().to_string(), line]);
        let stream = json!({"stream": labels, "values": [row]});
        push_json(&mut larch.client(), Some("acme"), &[stream]).expect("an answer").status
    };
    let shop = || json!({"app": "shop", "env": "prod"});
    assert_eq!([push(shop(), &"x".repeat(101)), push(shop(), &"x".repeat(102))], [400, 400]);
    assert_eq!(push(json!({"app": "third"}), "line"), 429);
    assert_eq!(larch.request("POST", "/loki/api/v1/push", &ACME, "garbage").status, 400);
    let group = "{name: a, rules: [{alert: A, expr: vector(1)}]}";
    assert_eq!(larch.request("POST", "/loki/api/v1/rules/shop", &ACME, group).status, 202);
    larch.request_until("/larch/api/v1/tenant", &ACME, |answer| answer.body.contains(r#""count":1"#));

    let acme = get_json(&larch, "/larch/api/v1/tenant", &ACME);
    assert_eq!(acme["streams"], json!({"active": 2, "limit": 2}));
    assert_eq!(acme["retention"], json!({"seconds": 48 * 3600, "stream_rules": 0}));
    let lines = acme["ingestion"]["lines_per_second"].as_f64().expect("a rate") * 60.0;
    assert!(lines > 0.0 && lines < 5.01, "{acme}");
    let expected = [
        ("invalid_push", 1, "media type"),
        ("stream_limit", 1, "stream limit"),
        ("line_too_long", 2, "max entry size"),
    ];
    let refusals = acme["refusals"].as_array().expect("refusals");
    assert_eq!(refusals.len(), expected.len(), "{acme}");
    for (refused, (reason, lines, text)) in refusals.iter().zip(expected) {
        let has_text = refused["last_error"].as_str().is_some_and(|error| error.contains(text));
        assert!(refused["reason"] == reason && refused["lines"] == lines && has_text, "{refused}");
    }
    let other = get_json(&larch, "/larch/api/v1/tenant", &[("x-scope-orgid", "other")]);
    assert_eq!(
        json!([other["refusals"], other["streams"]["active"], other["rule_groups"]["count"]]),
        json!([[], 0, 0])
    );
}

#[test]
fn one_process_is_a_cluster_that_must_not_stop() {
    let server = TestServer::start(SETTINGS);
    let cluster = get_json(&server.larch, "/larch/api/v1/cluster", &[]);
    let [member] = cluster["members"].as_array().expect("members").as_slice() else { panic!("{cluster}") };
    assert_eq!(member["roles"].as_array().map(Vec::len), Some(7), "{member}");
    assert_eq!(
        json!([
            member["state"],
            member["ring"]["share"],
            member["uploads"]["failing"],
            member["stop"]["allowed"]
        ]),
        json!(["ACTIVE", 1.0, false, false])
    );
    assert!(member["merges"]["running"].is_u64(), "{member}");
}
