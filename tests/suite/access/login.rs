//! The login of browsers.

use std::collections::BTreeMap;

use larch_testkit::jwt::SigningKey;

use super::issuer::{Issuer, form};
use super::*;

/// A proxy would terminate TLS, and pass the path on.
const PUBLIC: &str = "https://logs.example.com/logs";
const LOGIN: &str = "__Host-larch-login";

struct Site {
    issuer: Issuer,
    server: Guarded,
}

#[derive(Clone)]
struct Browser<'a> {
    site: &'a Site,
    cookies: BTreeMap<String, String>,
}

impl Site {
    fn start() -> Self {
        let issuer = Issuer::start();
        let server = issuer.guard(&format!("client_id: browser, public_url: '{PUBLIC}/'"), "/logs");
        Self { issuer, server }
    }

    fn browser(&self) -> Browser<'_> {
        Browser { site: self, cookies: BTreeMap::new() }
    }

    fn logged_in(&self, changes: &Value) -> Browser<'_> {
        let mut browser = self.browser();
        let back = browser.authorize("none", "/", changes);
        check(&browser.open("cross-site", &back), 200, "logged in");
        browser
    }

    /// Replaces the access file, and waits until the cookie of the browser gets this status.
    fn rewrite(&self, text: &str, browser: &Browser<'_>, status: u16) {
        let new = self.server.file().with_extension("new");
        std::fs::write(&new, text).expect("write the access file");
        std::fs::rename(new, self.server.file()).expect("replace the access file");
        let path = format!("/logs{WHOAMI}");
        let cookies = browser.cookie_header();
        self.server.larch.request_until(&path, &[("cookie", &cookies)], |answer| answer.status == status);
    }
}

impl Browser<'_> {
    /// Opens a page. `source` is the value of `Sec-Fetch-Site`.
    fn open(&mut self, source: &str, url: &str) -> HttpResponse {
        let headers =
            [("sec-fetch-site", source), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "document")];
        self.send("GET", url, &headers)
    }

    /// The request of a script.
    fn whoami(&mut self) -> HttpResponse {
        self.send("GET", &format!("{PUBLIC}{WHOAMI}"), &[("sec-fetch-mode", "cors")])
    }

    /// Begins a login, and returns the URL of its callback.
    fn authorize(&mut self, source: &str, next: &str, changes: &Value) -> String {
        let answer = self.open(source, &format!("{PUBLIC}{}", with_query("/login", [("next", next)])));
        self.site.issuer.authorize(location(&answer), changes)
    }

    fn send(&mut self, method: &str, url: &str, headers: &[(&str, &str)]) -> HttpResponse {
        let path = url.strip_prefix("https://logs.example.com").expect("Larch");
        let cookies = self.cookie_header();
        let answer =
            self.site.server.larch.request(method, path, &[headers, &[("cookie", &cookies)]].concat(), "");
        for cookie in answer.head.lines().filter_map(|line| line.strip_prefix("set-cookie: ")) {
            assert!(
                cookie.starts_with("__Host-") && cookie.ends_with("; Path=/; HttpOnly; SameSite=Lax; Secure")
            );
            match cookie.split(';').next().and_then(|pair| pair.split_once('=')).expect("a pair") {
                (name, "") => self.cookies.remove(name),
                (name, value) => self.cookies.insert(name.to_owned(), value.to_owned()),
            };
        }
        answer
    }

    fn cookie_header(&self) -> String {
        self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("; ")
    }
}

#[track_caller]
fn location(answer: &HttpResponse) -> &str {
    check(answer, 303, "");
    answer.header("location").expect("a location")
}

#[test]
fn a_person_logs_in_lands_on_the_page_and_logs_out() {
    let site = Site::start();
    let mut browser = site.browser();
    let page = format!("{PUBLIC}/loki/api/v1/labels?since=1h&a=b");
    check(&browser.whoami(), 401, "no credential");
    let login = browser.open("none", &page);
    let provider = browser.open("none", location(&login));
    let mut groups: Vec<String> = (0..500).map(|number| format!("group-{number}")).collect();
    groups.push("developers".to_owned());
    let back = site.issuer.authorize(location(&provider), &json!({"realm": {"roles": groups}}));
    check(&browser.open("cross-site", &back), 200, &format!("0; url={}\"", page.replace('&', "&amp;")));
    check(&browser.open("same-origin", &page), 200, "success");
    check(&browser.open("cross-site", &page), 403, "other sites");
    let me = parse(&browser.whoami());
    assert_eq!((&me["credential"], &me["groups"]), (&json!("login"), &json!(["developers"])));
    assert_eq!(me["can_log_out"], true);

    let mut thief = browser.clone();
    let logout = format!("{PUBLIC}/logout");
    check(&browser.send("POST", &logout, &[("sec-fetch-site", "cross-site")]), 403, "other sites");
    check(&browser.open("none", &logout), 405, "");
    check(&browser.send("POST", &logout, &[("sec-fetch-site", "same-origin")]), 200, "logged out");
    assert!(browser.cookies.is_empty(), "{:?}", browser.cookies);
    check(&thief.whoami(), 401, "has ended");
}

#[test]
fn a_callback_counts_only_for_its_own_login_and_only_once() {
    let site = Site::start();
    let mut victim = site.browser();
    let mut attacker = site.browser();
    let foreign = attacker.authorize("none", "/", &json!({}));
    check(&victim.open("cross-site", &foreign), 400, "has not begun a login");
    let own = victim.authorize("none", "/", &json!({}));
    check(&victim.open("cross-site", &foreign), 400, "another login");
    let (path, own_parameters) = own.split_once('?').expect("a query");
    let own_parameters = form(own_parameters);
    let foreign_parameters = form(&foreign[path.len() + 1..]);
    let state = &own_parameters["state"];
    check(
        &victim.open("cross-site", &format!("{path}?code={}", own_parameters["code"])),
        400,
        "another login",
    );
    check(
        &victim.open("cross-site", &format!("{path}?state={state}&error=access_denied")),
        403,
        "access_denied",
    );
    // Only the verifier tells a stolen code from the right one.
    let stolen = format!("{path}?state={state}&code={}", foreign_parameters["code"]);
    check(&victim.open("cross-site", &stolen), 400, "does not accept the code");
    assert!(!victim.cookies.contains_key(LOGIN));

    let mut copy = victim.clone();
    check(&victim.open("cross-site", &own), 200, "logged in");
    check(&victim.open("cross-site", &own), 400, "has not begun a login");
    check(&copy.open("cross-site", &own), 400, "does not accept the code");
}

#[test]
fn the_id_token_is_checked_and_is_no_bearer_token() {
    let mut site = Site::start();
    site.issuer.books.lock().user_info = json!({"sub": "eve", "realm": {"roles": ["admin"]}});
    for (changes, reason) in [
        (json!({"nonce": "other"}), "nonce"),
        (json!({"nonce": null}), "nonce"),
        (json!({"aud": "larch"}), "another audience"),
        (json!({"aud": ["browser", "other"], "azp": "other"}), "another client"),
        (json!({"iss": "https://evil.example"}), "claim iss"),
        (json!({"exp": 1000}), "expired"),
        (json!({"realm": {}}), "another subject"),
    ] {
        let mut browser = site.browser();
        let back = browser.authorize("none", "/", &changes);
        check(&browser.open("cross-site", &back), 502, "no valid identity");
        assert!(!browser.cookies.contains_key(LOGIN));
        let line = site.server.larch.wait_for_line("a login has failed");
        assert!(line.contains(reason), "{line}");
    }
    let id_token = site.issuer.token(&json!({"aud": "browser"}));
    check(
        &call(&site.server.larch, &id_token, "", "GET", &format!("/logs{WHOAMI}"), ""),
        401,
        "another audience",
    );

    site.issuer.books.lock().user_info = json!({"sub": "ann", "tenant": "bank"});
    check(&site.logged_in(&json!({"tenant": null})).whoami(), 200, "bank");
    site.issuer.books.lock().user_info = Value::Null;
    check(&site.logged_in(&json!({"tenant": null})).whoami(), 200, "ann@example.com");

    let mut browser = site.browser();
    let tenants = vec!["a-tenant"; 400];
    let back = browser.authorize("none", "/", &json!({"tenant": tenants}));
    check(&browser.open("cross-site", &back), 403, "than a cookie can hold");
}

#[test]
fn a_cookie_needs_an_accepted_secret_and_a_refusal_does_not_loop() {
    let site = Site::start();
    let mut old = site.logged_in(&json!({}));
    let page = format!("{PUBLIC}{WHOAMI}");
    let mut tampered = old.clone();
    let value = tampered.cookies.get_mut(LOGIN).expect("the cookie");
    *value = format!("{}{}", &value[4..8], &value[4..]);
    check(&tampered.open("none", &page), 401, "no credential");
    tampered.cookies.remove("__Host-larch-returned");
    assert!(location(&tampered.open("none", &page)).starts_with(&format!("{PUBLIC}/login?next=")));

    let first = "a-secret-of-at-least-32-characters";
    let rotated = access_file(&Issuer::people()).replace(first, "another-secret-of-32-characters-or-more");
    site.rewrite(&rotated, &old, 401);
    let mut new = site.logged_in(&json!({"sub": "bob"}));
    site.rewrite(&format!("{rotated}previous_secrets: [{first}]\ndenied: [bob]\n"), &old, 200);
    check(&old.open("none", &page), 200, "ann@example.com");
    check(&new.open("none", &page), 401, "denies");
}

#[test]
fn links_and_forged_hosts_cannot_choose_where_a_login_leads() {
    let site = Site::start();
    let mut browser = site.browser();
    for next in ["/ring", "//evil.example", "/\\evil.example", "https://evil.example", "/ingester/shutdown"] {
        let back = browser.authorize("cross-site", next, &json!({}));
        let landing = if next == "/ring" { format!("{PUBLIC}/ring") } else { PUBLIC.to_owned() };
        assert_eq!(location(&browser.open("cross-site", &back)), landing);
    }
    check(&browser.open("cross-site", PUBLIC), 200, "Larch");

    let forged = [
        ("host", "evil"),
        ("x-forwarded-host", "evil"),
        ("sec-fetch-mode", "navigate"),
        ("sec-fetch-dest", "document"),
    ];
    for path in ["/login", "/ring"] {
        let answer = site.browser().send("GET", &format!("{PUBLIC}{path}"), &forged);
        let location = location(&answer);
        assert!(location.contains("logs.example.com") && !location.contains("evil"), "{location}");
    }
}

#[test]
fn a_login_outlasts_an_outage_of_the_provider() {
    let site = Site::start();
    let mut early = site.logged_in(&json!({}));
    let mut late = site.browser();
    let back = late.authorize("none", "/", &json!({}));
    site.issuer.books.lock().is_down = true;
    check(&late.open("cross-site", &back), 502, "Try again");
    check(&early.whoami(), 200, "ann@example.com");
}

/// Keycloak puts roles only there.
#[test]
fn claims_come_from_the_access_token_if_it_is_the_providers_and_the_persons() {
    let mut site = Site::start();
    let issuer = site.issuer.clone();
    let groups_with = |access_token: String, of_id_token: Value| {
        issuer.books.lock().access_token = Some(access_token);
        let answer = site.logged_in(&json!({"realm": of_id_token})).whoami();
        serde_json::from_str::<Value>(&answer.body).expect("JSON")["groups"].to_string()
    };
    let admin = json!({"aud": "account", "realm": {"roles": ["admin"]}});
    assert_eq!(groups_with(issuer.token(&admin), Value::Null), r#"["admin"]"#);
    assert_eq!(groups_with(issuer.token(&admin), json!({"roles": ["developers"]})), r#"["developers"]"#);
    for token in [
        SigningKey(2).sign(&issuer.claims(&json!({}))),
        issuer.token(&json!({"sub": "bob"})),
        issuer.token(&json!({"iss": "https://other.example.com"})),
    ] {
        let groups = groups_with(token, Value::Null);
        assert!(!groups.contains("developers"), "{groups}");
    }
    let warning = site.server.larch.wait_for_line("a login lacks");
    assert!(warning.contains("realm.roles") && warning.contains("access.oidc.groups_claim"), "{warning}");
}
