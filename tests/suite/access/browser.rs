//! A browser logs in with a key, and gets no more than the key grants.

use larch_tests::{Socket, node};

use super::keys::{basic, hash_password, wait_for_close};
use super::*;

const LOGIN: &str = "/larch/api/v1/login";
const TENANTS: &str = "/larch/api/v1/tenants";

/// Returns the value for the header `Cookie`.
fn log_in(larch: &ServerProcess, key: &str) -> String {
    let answer = call(larch, key, "", "POST", LOGIN, "");
    check(&answer, 204, "");
    let (pair, attributes) =
        answer.header("set-cookie").and_then(|cookie| cookie.split_once("; ")).expect("a cookie");
    assert_eq!(attributes, "Max-Age=28800; Path=/; HttpOnly; SameSite=Lax");
    pair.to_owned()
}

fn browse(larch: &ServerProcess, cookie: &str, method: &str, path: &str) -> HttpResponse {
    larch.request(method, path, &[("cookie", cookie), ("x-requested-with", "larch")], "")
}

#[test]
fn a_stranger_gets_the_page_and_no_dialog() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    check(&larch.get("/ui/"), 200, "<title>");
    check(&larch.get(LOGIN), 200, r#"{"methods":["key"]}"#);
    assert_eq!(larch.request("GET", "/", &[("accept", "text/html")], "").header("location"), Some("/ui/"));
    assert_eq!(larch.request("GET", "/", &[("accept", "text/html, application/json")], "").status, 401);
    let wrong = bearer(&ADMIN.replace("cdef", "0000"));
    for answer in [
        browse(&larch, "larch-login=AAAA", "GET", WHOAMI),
        browse(&larch, "a=b", "POST", LOGIN),
        larch.request("POST", LOGIN, &[("authorization", &wrong), ("x-requested-with", "larch")], ""),
    ] {
        assert_eq!(
            (answer.status, answer.header("www-authenticate"), answer.header("set-cookie")),
            (401, None, None)
        );
    }
}

#[test]
fn a_cookie_has_the_grants_and_the_budget_of_its_key() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    for (tenant, env) in [("shop", "dev"), ("shop", "prod"), ("bank", "prod")] {
        check(&push_line(&larch, ADMIN, tenant, json!({"app": "a", "env": env}), "line"), 204, "");
    }
    let grant = json!({"tenants": ["shop"], "roles": ["read"], "selectors": [r#"{env="dev"}"#]});
    let key = create_key_from(&larch, &json!({"grants": [grant], "daily_scanned_bytes": "1B"}));
    let cookie = log_in(&larch, &key);
    let me = parse(&browse(&larch, &cookie, "GET", WHOAMI));
    assert_eq!(
        json!([me["id"], me["can_log_out"], me["default_tenant"]]),
        json!([id_of(&key), true, "shop"])
    );
    check(&browse(&larch, &cookie, "GET", "/loki/api/v1/label/env/values"), 200, r#"["dev"]"#);
    check(&browse(&larch, &cookie, "GET", "/larch/api/v1/tenant"), 403, "without selectors");
    check(&browse(&larch, &cookie, "GET", "/larch/api/v1/cluster"), 403, "monitor");
    check(&browse(&larch, &cookie, "GET", "/loki/api/v1/tail?tenant=bank"), 403, "bank");
    check(&browse(&larch, &cookie, "POST", LOGIN), 400, "Authorization");

    let search = with_query("/loki/api/v1/query_range", [("query", r#"{app="a"} |= "line""#)]);
    larch.request_until(&search, &[("cookie", &cookie)], |answer| answer.status == 429);
}

#[test]
fn a_login_with_a_password_ends_when_the_password_changes() {
    let user = |password| {
        let hash = hash_password(password);
        let grant = "{tenants: [shop], roles: [read]}";
        format!("users: [{{name: ali, password_hash: '{hash}', grants: [{grant}]}}]")
    };
    let guarded = Guarded::start("", &user("open sesame"));
    let larch = &guarded.larch;
    check(&larch.get(LOGIN), 200, r#"{"methods":["key","password"]}"#);
    let attempt = |password| larch.request("POST", LOGIN, &[("authorization", &basic("ali", password))], "");
    let wrong = attempt("open barley");
    assert_eq!((wrong.status, wrong.header("set-cookie")), (401, None));

    let answer = attempt("open sesame");
    let cookie = answer.header("set-cookie").and_then(|cookie| cookie.split(';').next()).expect("a cookie");
    let me = parse(&browse(larch, cookie, "GET", WHOAMI));
    assert_eq!(json!([me["name"], me["credential"], me["can_log_out"]]), json!(["ali", "password", true]));
    check(&browse(larch, cookie, "GET", "/loki/api/v1/labels"), 200, "success");
    check(&browse(larch, cookie, "GET", KEYS), 403, "admin");

    let new = guarded.file().with_extension("new");
    std::fs::write(&new, access_file(&user("another one"))).expect("write the file");
    std::fs::rename(new, guarded.file()).expect("replace the file");
    larch.request_until(WHOAMI, &[("cookie", cookie)], |answer| answer.body.contains("has ended"));
}

#[test]
fn a_key_that_only_writes_cannot_log_in() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["write"]}));
    check(&call(&larch, &key, "", "POST", LOGIN, ""), 403, "only write");
}

#[test]
fn other_sites_cannot_act_with_the_cookie() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let cookie = log_in(&larch, ADMIN);
    for (method, path) in [("POST", KEYS), ("POST", "/logout"), ("GET", "/loki/api/v1/tail?tenant=shop")] {
        let answer =
            larch.request(method, path, &[("cookie", &cookie), ("origin", "http://evil.example")], "");
        check(&answer, 403, "other sites");
    }
    // Without TLS, a link with `rel="noreferrer"` sends no more than this.
    for path in ["/flush", "/ingester/shutdown"] {
        check(&larch.request("GET", path, &[("cookie", &cookie)], ""), 403, "with POST");
    }
    check(&browse(&larch, &cookie, "POST", "/flush"), 204, "");
}

#[test]
fn a_page_with_tls_ignores_a_cookie_that_another_host_may_have_set() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let cookie = log_in(&larch, ADMIN);
    for (page, status) in [("http://a/ui/", 200), ("https://a/ui/", 401)] {
        let headers = [("cookie", &*cookie), ("referer", page), ("sec-fetch-site", "same-origin")];
        assert_eq!(larch.request("GET", WHOAMI, &headers, "").status, status, "{page}");
    }
}

#[test]
fn callers_list_only_the_tenants_that_they_may_read() {
    let Guarded { larch, folder: _folder } =
        Guarded::start("auth_enabled: true\naccess: {audit: {tenant: audit}}", "");
    for tenant in ["shop", "bank"] {
        check(&push_line(&larch, ADMIN, tenant, json!({"env": "prod"}), "line"), 204, "");
    }
    let auditor = create_key(&larch, json!({"tenants": ["audit"], "roles": ["read"]}));
    larch.request_until("/loki/api/v1/labels", &[("authorization", &bearer(&auditor))], |answer| {
        answer.body.contains("service_name")
    });
    for (grant, tenants, is_open) in [
        (json!({"tenants": ["*"], "roles": ["read"]}), json!(["bank", "shop"]), true),
        (json!({"tenants": ["*"], "roles": ["read"], "selectors": [r#"{env="dev"}"#]}), json!([]), true),
        (
            json!({"tenants": ["shop", "new", "audit"], "roles": ["read"]}),
            json!(["audit", "new", "shop"]),
            false,
        ),
        (json!({"tenants": ["*"], "roles": ["write", "rules", "admin"]}), json!([]), false),
    ] {
        let answer = call(&larch, &create_key(&larch, grant.clone()), "", "GET", TENANTS, "");
        assert_eq!(parse(&answer), json!({"tenants": tenants, "any": is_open, "warnings": []}), "{grant}");
    }
}

#[test]
fn a_login_ends_with_its_hash_and_is_limited_in_number() {
    let guarded = Guarded::start("", "");
    let larch = &guarded.larch;
    let authorization = bearer(ADMIN);
    let from_tls =
        [("authorization", &*authorization), ("origin", "https://a"), ("sec-fetch-site", "same-origin")];
    let answer = larch.request("POST", LOGIN, &from_tls, "");
    let cookie = answer.header("set-cookie").expect("a cookie");
    assert!(cookie.starts_with("__Host-") && cookie.ends_with("; Secure"), "{cookie}");
    let cookie = cookie.split(';').next().expect("a pair");
    check(&browse(larch, cookie, "GET", WHOAMI), 200, "admin");

    // One window may end in between.
    let statuses = Vec::from_iter((0..41).map(|_| call(larch, ADMIN, "", "POST", LOGIN, "").status));
    assert!(statuses.contains(&429), "{statuses:?}");

    let new = guarded.file().with_extension("new");
    std::fs::write(&new, access_file("").replace("sha256: 54c3", "sha256: 0000")).expect("write the file");
    std::fs::rename(new, guarded.file()).expect("replace the file");
    larch.request_until(WHOAMI, &[("cookie", cookie)], |answer| answer.body.contains("has ended"));
}

#[test]
fn a_logout_and_a_revocation_end_a_login_in_all_processes() {
    let cluster = start_cluster(&[node("all", "larch", "a"), node("edge", "larch-distributor", "a")], "", "");
    let all = cluster.node("all");
    let edge = cluster.node("edge");
    let key = create_key(all, json!({"tenants": ["shop", "bank"], "roles": ["read"]}));
    check(&push_line(all, ADMIN, "shop", json!({"app": "shop"}), "line"), 204, "");
    let target = with_query("/loki/api/v1/tail", [("query", r#"{app="shop"}"#), ("tenant", "shop")]);
    let [(first, mut first_tail), (second, mut second_tail)] = [all, edge].map(|larch| {
        let cookie = log_in(larch, &key);
        let mut tail = Socket::open(edge.address(), &target, &[("cookie", &cookie)]);
        assert_eq!(tail.rows(1).len(), 1);
        (cookie, tail)
    });

    let logout = browse(edge, &first, "POST", "/logout");
    assert!(logout.header("set-cookie").is_some_and(|cookie| cookie.starts_with("larch-login=; Max-Age=0")));
    check(&browse(edge, &first, "GET", WHOAMI), 401, "has ended");
    assert!(wait_for_close(&mut first_tail).contains("has ended"));
    check(&browse(all, &second, "GET", WHOAMI), 200, "shop");

    revoke(all, &key);
    check(&browse(all, &second, "GET", WHOAMI), 401, "revoked");
    assert!(wait_for_close(&mut second_tail).contains("revoked"));
}
