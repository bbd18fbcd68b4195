//! Rarer ways to write a secret, and texts that only look like one.

use serde_json::json;

use super::{action, built_in, check, compile, stored};
use crate::RowAction;

#[test]
fn names_of_metadata_count_before_and_after_normalization() {
    let fields = ["contraseña", "patient.name", "user.пароль"];
    let rules = compile(
        json!([{"name": "r", "action": "redact", "patterns": ["token", "password", "card"], "fields": fields}]),
    );
    let is_hidden = |metadata: &[(&str, &str)]| action(&rules, 1, "x", metadata).unwrap() != RowAction::Keep;
    for name in ["contrase_a", "a_CONTRASE_A_b", "CONTRASEÑA", "user_", "user[password]", "api key", "db:pin"]
    {
        assert!(is_hidden(&[(name, "x")]), "{name}");
    }
    assert!(is_hidden(&[("Card Number", "x")]) && is_hidden(&[("patient/name", "x")]));
    assert!(!is_hidden(&[("user_id", "x"), ("contrase_as", "x"), ("e_name", "pin"), ("e_values", "x")]));
    for (name, value) in [("e.name", "e_value"), ("env_Name", "env_Value"), ("e_key", "e_value_x")] {
        assert!(is_hidden(&[(name, "DB_PASSWORD"), (value, "x")]), "{name}");
    }
    check(&rules, r#"{"CONTRASEÑA":"«a»","Contrase\u00f1a":"«b»"}"#);
}

#[test]
fn the_case_of_an_email_address_does_not_count_in_any_script() {
    let rules = compile(json!([{"name": "p", "action": "pseudonymize", "patterns": ["email"]}]));
    assert_eq!(stored(&rules, 1, "Émile@example.org"), stored(&rules, 1, "émile@example.org"));
}

#[test]
fn only_options_of_curl_are_its_passwords() {
    check(
        &built_in(),
        r#"
        {"ua":"curl/8.5","cmd":"docker run -u 1000:1000 x"}
        {"first":"curl x","tool":"curl","cmd":"docker run -u 1000:1000 x"}
        curl x && date -u +%H:%M; curl x | sort -u a:b; curl -H 'A: b; c' -u ann:«abc»
        curl -u "ann":«abc» --user=ann:«abc» -4u ann:«a&b=c,d=e» x
        "/bin/curl" -u ann:«abc»
        "#,
    );
}

#[test]
fn lists_of_words_and_holes_of_templates_survive() {
    check(
        &built_in(),
        r#"
        INSERT INTO t ("password", "email", "name") verb in ("token", "x", "y") ["pin",1,2]
        {"message_template":"{Pin:000} {@Token:l} {Cvv:D3}"} {Pin:«1234»}
        ["pin",‹1234›]
        "#,
    );
}

#[test]
fn credentials_follow_any_scheme() {
    check(
        &built_in(),
        r#"
        Authorization: «Api-Key abc» Authorization: «OAuth2 abc» authorization: «key abc» n=1
        Authorization: «Digest username="a b", nc=1, response="abc"» n=1
        -H 'Authorization: «AWS4-HMAC-SHA256 Credential=a/b, SignedHeaders=host;date, Signature=abc»' n=1
        {"msg":"Authorization: «Digest realm=\"a\", response=\"abc\"»","n":1}
        authorization=«abc123» user=ann Authorization: «Basic YQ==», user=ann
        "#,
    );
}

#[test]
fn a_name_tells_what_the_value_beside_it_is() {
    check(
        &built_in(),
        r#"
        [{"Name":"DB_PASSWORD","Value":"«abc»"},{"value":"«a}b»","name":"DB_PASSWORD"},{"value":"80","name":"PORT"}]
        {"key":"DB_PASSWORD","type":"x","value":"«abc»"} {"value":1,"type":"token"}
        EnvVar{Name:DB_PASSWORD,Value:«abc»,ValueFrom:nil,}
        "#,
    );
}

#[test]
fn paths_are_found_in_every_format() {
    check(
        &compile(json!([{"name": "f", "action": "redact", "fields": ["patient.name"]}])),
        r#"
        {"msg":"{\"patient\":{\"a\":\"}\",\"name\":\"«a»\"},\"name\":\"b\"}","name":"c"}
        {'patient': {'a': '}', 'name': '«a»'}, 'name': 'b'} { patient: { name: '«a»' }, ward: { name: 'b' } }
        patient[name]=«a»&ward[name]=b&outpatient[name]=c&a%5Bpatient%5D%5Bname%5D=«d»
        5" disk {"patient":{"name":"«a»"}} said: "cut {"patient":{"name":"«a»"}}
        {"msg":"patient: {","name":"a"}
        "#,
    );
}

#[test]
fn rarer_values_without_a_name_are_found() {
    check(
        &built_in(),
        r#"
        PASSWORD '«a"b»' «kim.o'neil@example.org» b'«kim@example.org»'
        IP «192.0.2.9».443 > «192.0.2.10».51000: example.com/«10.20.0.0» conversion «1.2.3.4» appVersion=1.2.3.4
        "#,
    );
    for prefix in ["xapp-", "xoxa-", "rk_test_", "whsec_", "ya29.", "GOCSPX-", "glc_", "glrt-", "hvb."] {
        check(&built_in(), &format!("sent «{prefix}Abcdefghij0123456789»"));
    }
}
