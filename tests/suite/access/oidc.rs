//! Bearer tokens of an OpenID Connect provider.

use larch_testkit::jwt::{SigningKey, encode};
use ring::hmac;

use super::issuer::{Issuer, KEY};
use super::*;

const OTHER_KEY: SigningKey = SigningKey(2);

fn whoami(server: &Guarded, token: &str) -> HttpResponse {
    call(&server.larch, token, "", "GET", WHOAMI, "")
}

fn push(server: &Guarded, token: &str, tenant: &str) -> HttpResponse {
    push_line(&server.larch, token, tenant, json!({"app": "cart"}), "paid")
}

#[test]
fn a_token_has_the_grants_of_its_groups_for_its_tenants() {
    let issuer = Issuer::start();
    let server = issuer.guard("", "");
    let token = issuer.token(&json!({}));
    check(&whoami(&server, &token), 200, "ann@example.com");
    check(&push(&server, &token, ""), 204, "");
    check(&query(&server.larch, &token, "shop", r#"{app="cart"}"#), 200, "paid");
    check(&push(&server, &token, "bank"), 403, "role write");

    check(&push(&server, &issuer.token(&json!({"tenant": ["shop", "bank"]})), "bank"), 204, "");
    for claim in [json!("*"), json!(["*"]), json!("shop|bank"), json!("bank:x"), json!("$claim"), json!(null)]
    {
        check(&push(&server, &issuer.token(&json!({"tenant": claim})), "bank"), 403, "role write");
    }
    for (roles, status) in [
        (json!(["admin"]), 200),
        (json!("admin"), 200),
        (json!(["not-admin", "admins", "Admin", "/admin"]), 403),
        (json!("not admin"), 403),
        (json!("developers,admin"), 403),
    ] {
        let token = issuer.token(&json!({"realm": {"roles": roles}}));
        check(&call(&server.larch, &token, "", "GET", KEYS, ""), status, "");
    }
    check(&server.larch.get("/login"), 404, "access.oidc.client_id");
}

#[test]
fn absent_claims_cause_a_few_warnings() {
    let issuer = Issuer::start();
    let server = issuer.guard("", "");
    check(&whoami(&server, &issuer.token(&json!({"sub": "complete"}))), 200, "");
    for number in 0..20 {
        check(&whoami(&server, &issuer.token(&json!({"tenant": null, "jti": number}))), 200, "");
    }
    let (_, log) = server.larch.stop();
    let warnings = Vec::from_iter(log.iter().filter(|line| line.contains("a token lacks")));
    assert!((1..=2).contains(&warnings.len()), "{warnings:?}");
    for warning in warnings {
        assert!(warning.contains("access.oidc.tenant_claim") && warning.contains("subject=ann"), "{warning}");
    }
}

#[test]
fn wrong_tokens_are_refused() {
    let issuer = Issuer::start();
    let server = issuer.guard("", "");
    let now = now().millis() / 1000;
    for (changes, reason) in [
        (json!({"exp": now - 120}), "expired"),
        (json!({"exp": null}), "no expiry"),
        (json!({"nbf": now + 3600}), "not valid yet"),
        (json!({"aud": "grafana"}), "another audience"),
        (json!({"iss": "https://evil.example"}), "claim iss"),
    ] {
        check(&whoami(&server, &issuer.token(&changes)), 401, reason);
    }

    // Keys that were fetched after a token was issued prove that its key is wrong.
    let claims = issuer.claims(&json!({"iat": now - 300}));
    let unsigned = |name: &str| encode(&json!({"alg": name, "kid": KEY.id()}), &claims, |_| Vec::new());
    let public_key = hmac::Key::new(hmac::HMAC_SHA256, KEY.jwk().to_string().as_bytes());
    let mac = |message: &[u8]| hmac::sign(&public_key, message).as_ref().to_vec();
    let forged = |header: Value| OTHER_KEY.sign_with_header(&header, &claims);
    let evil = Issuer::start();
    evil.books.lock().keys = vec![OTHER_KEY];
    for (token, reason) in [
        ("hunter2".to_owned(), "neither a key nor"),
        (unsigned("none"), "asymmetric"),
        (unsigned("nOnE"), "asymmetric"),
        (unsigned("EdDSA"), "signature"),
        (encode(&json!({"alg": "HS256", "kid": KEY.id()}), &claims, mac), "asymmetric"),
        (KEY.sign_with_header(&json!({"alg": "ES256", "kid": KEY.id()}), &claims), "signature"),
        (KEY.sign_with_header(&json!({"alg": "EdDSA", "crit": ["b64"]}), &claims), "extension"),
        (forged(json!({"alg": "EdDSA", "kid": KEY.id()})), "signature"),
        (OTHER_KEY.sign(&claims), "no key of the provider"),
        (forged(json!({"alg": "EdDSA", "jwk": OTHER_KEY.jwk()})), "no key of the provider"),
        (forged(json!({"alg": "EdDSA", "jku": format!("{}/keys", evil.url)})), "no key of the provider"),
    ] {
        let answer = whoami(&server, &token);
        check(&answer, 401, reason);
        assert!(!answer.body.contains(&token), "{answer:?}");
    }
    assert!(evil.books.lock().requests.is_empty());
}

#[test]
fn a_new_key_works_at_once_and_ends_the_removed_one() {
    let issuer = Issuer::start();
    let server = issuer.guard("", "");
    let old = issuer.token(&json!({"iat": now().millis() / 1000 - 300}));
    check(&push(&server, &old, ""), 204, "");
    issuer.books.lock().keys = vec![OTHER_KEY];
    check(&push(&server, &OTHER_KEY.sign(&issuer.claims(&json!({}))), ""), 204, "");
    check(&push(&server, &old, ""), 401, "no key of the provider");
}

#[test]
fn a_provider_that_is_down_never_causes_a_401() {
    let issuer = Issuer::start();
    issuer.books.lock().is_down = true;
    let server = issuer.guard("", "");
    let token = issuer.token(&json!({}));
    let answer = push(&server, &token, "");
    check(&answer, 503, "provider");
    assert!(answer.header("retry-after").is_some());
    check(&push(&server, ADMIN, "shop"), 204, "");

    issuer.books.lock().is_down = false;
    server.larch.request_until(WHOAMI, &[("authorization", &bearer(&token))], |answer| {
        assert_ne!(answer.status, 401);
        answer.status == 200
    });
    issuer.books.lock().is_down = true;
    check(&push(&server, &OTHER_KEY.sign(&issuer.claims(&json!({}))), ""), 503, "try again");
    check(&push(&server, &issuer.token(&json!({"sub": "bob"})), ""), 204, "");
}
