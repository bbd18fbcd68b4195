//! Keys, passwords and the access file in one process.

use std::io::Write;
use std::process::Stdio;

use larch_tests::{Socket, TailEvent};

use super::*;

const SHOP: &str = r#"{app="shop"}"#;

pub(super) fn basic(name: &str, password: &str) -> String {
    use base64::Engine;
    format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{name}:{password}")))
}

#[test]
fn a_key_has_only_its_tenants() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["read", "write"]}));
    check(&push_line(&larch, &key, "", json!({"app": "shop"}), "sold"), 204, "");
    check(&push_line(&larch, ADMIN, "bank", json!({"app": "shop"}), "paid"), 204, "");

    check(&query(&larch, &key, "", SHOP), 200, "sold");
    check(&query(&larch, ADMIN, "shop", SHOP), 200, "sold");
    let as_password = [("authorization", &*basic("anybody", &key))];
    check(&larch.request("GET", "/loki/api/v1/labels", &as_password, ""), 200, "app");

    // A tenant with rows and one without get the same answer.
    for (tenant, missing) in
        [("bank", "bank"), ("nobody", "nobody"), ("shop|bank", "bank"), ("bank:shop", "bank"), ("*", "*")]
    {
        check(
            &query(&larch, &key, tenant, SHOP),
            403,
            &format!("needs the role read for the tenant \"{missing}\"\n"),
        );
    }
    for tenant in ["../bank", "shop/../bank", "%2e%2e%2fbank", "%252e%252e", ".."] {
        assert_eq!(query(&larch, &key, tenant, SHOP).status, 400, "{tenant}");
    }
    let twice = [("authorization", &*bearer(&key)), ("x-scope-orgid", "shop"), ("x-scope-orgid", "bank")];
    let answer = larch.request("GET", &with_query("/loki/api/v1/query_range", [("query", SHOP)]), &twice, "");
    assert!(!answer.body.contains("paid"), "{answer:?}");
    check(&query(&larch, ADMIN, "", SHOP), 400, "X-Scope-OrgID");
}

#[test]
fn wrong_credentials_reveal_nothing() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["read"]}));
    let wrong_secret = format!("larch_{}_{}", id_of(&key), "0".repeat(64));
    let unknown_id = format!("larch_{}_{}", "1".repeat(16), "0".repeat(64));
    revoke(&larch, &key);
    for wrong in [wrong_secret, unknown_id] {
        check(&call(&larch, &wrong, "", "GET", WHOAMI, ""), 401, "the key is not valid\n");
    }
    check(&call(&larch, &key, "", "GET", WHOAMI, ""), 401, "the key is revoked\n");
    for wrong in ["larch_../../shop/rules_00", "larch_%2e%2e%2f_00", "", "a.b.c"] {
        assert_eq!(call(&larch, wrong, "", "GET", WHOAMI, "").status, 401, "{wrong}");
    }
    let stranger = larch.get(WHOAMI);
    check(&stranger, 401, "no credential");
    assert_eq!(stranger.header("www-authenticate"), Some("Basic realm=\"Larch\""));
}

#[test]
fn keys_are_listed_without_secrets_and_survive_a_restart() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let grants = json!([{"tenants": ["shop"], "roles": ["read"], "selectors": [SHOP]}]);
    let kept = create_key_from(
        &larch,
        &json!({"name": "grafana", "grants": grants, "expires": "2200-01-01T00:00:00Z"}),
    );
    let gone = create_key(&larch, json!({"tenants": ["shop"], "roles": ["write"]}));
    revoke(&larch, &gone);
    let (_, log) = larch.stop();
    assert!(!log.concat().contains(&kept[23..]) && !log.concat().contains(&ADMIN[23..]));

    let larch = start_in(folder.path(), "larch", "", &["-access.file=access.yaml"]);
    let me = parse(&call(&larch, &kept, "", "GET", WHOAMI, ""));
    assert_eq!((&me["name"], &me["grants"], &me["id"]), (&json!("grafana"), &grants, &json!(id_of(&kept))));
    check(&call(&larch, &gone, "", "GET", WHOAMI, ""), 401, "revoked");

    let listed = call(&larch, ADMIN, "", "GET", KEYS, "");
    assert!(!listed.body.contains("sha256") && !listed.body.contains("larch_"), "{listed:?}");
    let keys = parse(&listed)["keys"].as_array().expect("keys").clone();
    let is_revoked =
        |key: &str| keys.iter().find(|one| one["id"] == id_of(key)).map(|one| one["revoked"] == true);
    assert_eq!([ADMIN, &kept, &gone].map(is_revoked), [Some(false), Some(false), Some(true)]);
}

#[test]
fn invalid_requests_for_keys_are_refused() {
    let Guarded { larch, folder: _folder } = Guarded::start("", "");
    let grants = json!([{"tenants": ["shop"], "roles": ["read"]}]);
    for (request, reason) in [
        (json!({}), "no grants"),
        (
            json!({"grants": [{"tenants": ["shop"], "roles": ["read"], "selectors": []}]}),
            "selectors is empty",
        ),
        (json!({"grants": grants, "expires": "2001-01-01T00:00:00Z"}), "in the past"),
        (json!({"grants": grants, "sha256": "00"}), "unknown field"),
        (json!({"grants": [{"tenants": ["shop"], "roles": ["read"], "selector": [SHOP]}]}), "unknown field"),
        (json!({"grants": [{"tenants": ["shop"], "roles": ["admin"]}]}), "whole cluster"),
    ] {
        check(&call(&larch, ADMIN, "", "POST", KEYS, &request.to_string()), 400, reason);
    }
    // A member cannot create any key, so no stronger one either.
    let member = create_key(
        &larch,
        json!({"tenants": ["*"], "roles": ["read", "write", "rules", "delete", "monitor"]}),
    );
    check(&call(&larch, &member, "", "POST", KEYS, &json!({"grants": grants}).to_string()), 403, "admin");

    for (id, status) in [
        ("..%2F..%2Fshop", 400),
        ("%252e%252e%252fshop", 400),
        ("1111111111111111", 404),
        (id_of(ADMIN), 409),
    ] {
        assert_eq!(call(&larch, ADMIN, "", "DELETE", &format!("{KEYS}/{id}"), "").status, status, "{id}");
    }
}

#[test]
fn a_namespace_cannot_lead_to_another_tenant() {
    let Guarded { larch, folder: _folder } = Guarded::start("ruler: {enable_api: true}", "");
    let group = "name: hidden\nrules: [{alert: A, expr: 'vector(1) > 0'}]";
    check(&call(&larch, ADMIN, "bank", "POST", "/loki/api/v1/rules/space", group), 202, "");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["rules"]}));
    for namespace in
        ["..%2F..%2Fbank%2Frules%2Fspace", "..%252F..%252Fbank%252Frules%252Fspace", "..%2Fbank%2Fspace"]
    {
        let path = format!("/loki/api/v1/rules/{namespace}");
        assert!(!call(&larch, &key, "", "GET", &path, "").body.contains("hidden"), "{namespace}");
        call(&larch, &key, "", "DELETE", &path, "");
    }
    check(&call(&larch, ADMIN, "bank", "GET", "/loki/api/v1/rules/space", ""), 200, "hidden");
}

#[test]
fn rows_from_before_access_control_stay_readable() {
    let folder = tempfile::tempdir().expect("a folder");
    let larch = start_in(folder.path(), "larch", "auth_enabled: false", &[]);
    check(&push_line(&larch, "ignored", "ignored", json!({"app": "shop"}), "earlier"), 204, "");
    larch.stop();

    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    let larch = start_in(folder.path(), "larch", "auth_enabled: false", &["-access.file=access.yaml"]);
    check(&query(&larch, ADMIN, "fake", SHOP), 200, "earlier");
    check(&query(&larch, ADMIN, "", SHOP), 200, "earlier");
    let key = create_key(&larch, json!({"tenants": ["shop"], "roles": ["read"]}));
    assert!(!query(&larch, &key, "", SHOP).body.contains("earlier"));
    assert_eq!(query(&larch, &key, "fake", SHOP).status, 403);
}

pub(super) fn hash_password(password: &str) -> String {
    let mut hash = binary("larchctl");
    let hash = hash.args(["access", "hash"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut hash = hash.expect("larchctl starts");
    hash.stdin
        .take()
        .expect("a pipe")
        .write_all(format!("{password}\n").as_bytes())
        .expect("write the password");
    String::from_utf8_lossy(&hash.wait_with_output().expect("a hash").stdout).trim().to_owned()
}

#[test]
fn the_file_is_reloaded_and_a_broken_one_is_ignored() {
    let hash = hash_password("open sesame");
    let with_user = |selectors: &str| {
        let grant = format!("{{tenants: [shop], roles: [read], {selectors}}}");
        access_file(&format!("users: [{{name: ali, password_hash: '{hash}', grants: [{grant}]}}]"))
    };

    let guarded = Guarded::start("", "");
    let larch = &guarded.larch;
    let ali = basic("ali", "open sesame");
    let ali = [("authorization", ali.as_str())];
    assert_eq!(larch.request("GET", WHOAMI, &ali, "").status, 401);
    std::fs::write(guarded.file(), with_user("")).expect("write the file");
    larch.request_until(WHOAMI, &ali, |answer| answer.status == 200);
    for (name, password) in [("ali", "open"), ("ali", ""), ("cassim", "open sesame")] {
        assert_eq!(
            larch.request("GET", WHOAMI, &[("authorization", &basic(name, password))], "").status,
            401
        );
    }

    let mut tail = Socket::open(larch.address(), &with_query("/loki/api/v1/tail", [("query", SHOP)]), &ali);
    let admin = bearer(ADMIN);
    let wait_for_metric = |value: u8| {
        let line = format!("larch_reload_failed{{files=\"access\"}} {value}\n");
        larch.request_until("/metrics", &[("authorization", &admin)], |answer| answer.body.contains(&line));
    };
    std::fs::write(guarded.file(), "keys: [").expect("write the file");
    wait_for_metric(1);
    assert_eq!(larch.request("GET", WHOAMI, &ali, "").status, 200);

    std::fs::write(guarded.file(), with_user(r#"selectors: ['{env="dev"}']"#)).expect("write the file");
    wait_for_metric(0);
    assert!(wait_for_close(&mut tail).contains("grants"));

    let key = create_key(larch, json!({"tenants": ["shop"], "roles": ["write"]}));
    std::fs::write(guarded.file(), access_file(&format!("denied: ['{}']", id_of(&key))))
        .expect("write the file");
    larch.request_until(WHOAMI, &[("authorization", &bearer(&key))], |answer| answer.status == 401);
}

/// Returns the reason. Pings arrive every second, so their number bounds the wait.
pub(super) fn wait_for_close(tail: &mut Socket) -> String {
    for _ in 0..60 {
        match tail.receive() {
            TailEvent::Closed { reason, .. } => return reason,
            TailEvent::Disconnected => panic!("the tail has ended without a reason"),
            TailEvent::Frame(_) | TailEvent::Ping => {}
        }
    }
    panic!("the tail stays open")
}

#[test]
fn a_budget_stops_reads_but_not_pushes_and_survives_a_restart() {
    let Guarded { larch, folder } = Guarded::start("", "");
    let grants = json!([{"tenants": ["shop"], "roles": ["read", "write"]}]);
    let key = create_key_from(&larch, &json!({"grants": grants, "daily_scanned_bytes": "10KB"}));
    check(&push_line(&larch, &key, "", json!({"app": "shop"}), &"long ".repeat(900)), 204, "");
    check(&query(&larch, &key, "", SHOP), 200, "long");

    // Two more rounds allow for midnight.
    let refused = (0..8).map(|_| query(&larch, &key, "", SHOP)).find(|answer| answer.status != 200);
    check(&refused.expect("a refusal"), 429, "daily budget");
    check(&push_line(&larch, &key, "", json!({"app": "shop"}), "more"), 204, "");
    check(&query(&larch, ADMIN, "shop", SHOP), 200, "long");
    let day = now().day();
    let before = parse(&call(&larch, &key, "", "GET", WHOAMI, ""));
    larch.stop();

    let larch = start_in(folder.path(), "larch", "", &["-access.file=access.yaml"]);
    let after = parse(&call(&larch, &key, "", "GET", WHOAMI, ""));
    assert!(after["scanned_bytes_today"] == before["scanned_bytes_today"] || now().day() != day, "{after}");
}

#[test]
fn settings_that_would_defeat_access_control_are_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("access.yaml"), access_file("")).expect("write the access file");
    for (flag, reason) in [("-access.file=", "is empty"), ("-access.audit.tenant=fake", "rows from before")] {
        let settings = "{auth_enabled: false, common: {path_prefix: ./data}, access: {file: access.yaml}}";
        let output =
            with_config(binary("larch"), folder.path(), settings).args(["-verify-config", flag]).output();
        let output = output.expect("larch runs");
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && text.contains(reason), "{flag}: {text}");
    }
}
