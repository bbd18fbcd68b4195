use http::HeaderValue;
use larch_logql::parse_any_selector;
use larch_proto::Selector;
use larch_types::Labels;
use serde_json::json;

use super::*;
use crate::{Authority, hide_limits};

/// Grants these selectors for the tenant `a`, all streams of `b`, and no other tenant.
struct Grants(Vec<String>);

impl Authority for Grants {
    fn policy(&self, tenant: &TenantId) -> Result<AccessPolicy, Denial> {
        let selector = |text: &String| Selector { matchers: parse_any_selector(text).unwrap() };
        match tenant.as_str() {
            "b" => Ok(AccessPolicy::Unrestricted),
            name if name.starts_with('a') => Ok(AccessPolicy::AnyOf(self.0.iter().map(selector).collect())),
            _ => Err(Denial::forbidden("no grant")),
        }
    }

    fn recheck(&self) -> Result<(), Denial> {
        Ok(())
    }

    fn charge(&self, _: u64) -> Result<(), Denial> {
        Ok(())
    }
}

fn granted(selectors: &[&str]) -> Extensions {
    let mut extensions = Extensions::new();
    let grants = Grants(selectors.iter().map(|text| (*text).to_owned()).collect());
    extensions.insert(Arc::new(grants) as SharedAuthority);
    extensions
}

fn headers(tenant: &[u8], policies: &[&str]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(ORG_ID, HeaderValue::from_bytes(tenant).unwrap());
    for policy in policies {
        headers.append("x-prom-label-policy", policy.parse().unwrap());
    }
    headers
}

const STREAMS: [(&str, &str); 6] = [
    ("dev", r#"{env="dev", team="x"}"#),
    ("test", r#"{env="test", team="y"}"#),
    ("prod", r#"{env="prod", team="x"}"#),
    ("history", r#"{service_name="alert-history"}"#),
    ("metric", r#"{__aggregated_metric__="shop"}"#),
    ("pattern", r#"{__pattern__="shop"}"#),
];

/// The names of the streams that a policy allows.
fn visible(policy: &AccessPolicy) -> String {
    let allows = |labels: Labels| {
        let matches = |matcher: &larch_types::Matcher| {
            let value = labels.get(&matcher.name).unwrap_or_default();
            larch_logql::LabelMatcher::new(matcher).unwrap().matches(value.as_bytes())
        };
        policy
            .selectors()
            .is_none_or(|any_of| any_of.iter().any(|selector| selector.matchers.iter().all(matches)))
    };
    let streams = STREAMS.iter().filter(|(_, labels)| allows(labels.parse().unwrap()));
    streams.map(|(name, _)| *name).collect::<Vec<_>>().join(" ")
}

const ALL: &str = "dev test prod history metric pattern";

fn read(tenancy: &Tenancy, headers: &HeaderMap, extensions: &Extensions) -> Result<String, TenantError> {
    tenancy.single_read_access(headers, extensions).map(|access| visible(&access.policy))
}

#[test]
fn a_header_names_the_tenant() {
    let tenancy = Tenancy::new(true, "fake").unwrap();
    let none = Extensions::new();
    let tenant = |headers: &HeaderMap| tenancy.write_access(headers, &none).map(|access| access.tenant);
    assert_eq!(tenant(&headers(b"acme:note", &[])).unwrap().as_str(), "acme");
    assert_eq!(tenant(&headers(b"a|a", &[])).unwrap().as_str(), "a");
    assert_eq!(tenancy.read_access(&headers(b"b|a", &[]), &none).unwrap().tenants.as_slice().len(), 2);
    for (value, text, kind) in [
        (&b""[..], "no org id", ErrorKind::Unauthenticated),
        (b"a|b", "multiple org IDs present", ErrorKind::Invalid),
        (b"a b", "tenant ID 'a b' contains unsupported character ' '", ErrorKind::Invalid),
        (b"\xff", "tenant ID '\u{fffd}' contains unsupported character '\u{fffd}'", ErrorKind::Invalid),
    ] {
        let error = tenant(&headers(value, &[])).unwrap_err();
        assert_eq!((error.to_string().as_str(), error.kind()), (text, kind));
    }
    assert_eq!(tenant(&HeaderMap::new()).unwrap_err().to_string(), "no org id");
}

#[test]
fn without_authentication_the_header_is_ignored() {
    let tenancy = Tenancy::new(false, "fake").unwrap();
    let access = tenancy.whole_tenant(&headers(b"a|b", &[]), &Extensions::new()).unwrap();
    assert_eq!(access.tenant.as_str(), "fake");
    assert_eq!(tenancy.member_access("a".parse().unwrap()).tenant.as_str(), "fake");
    assert_eq!(Tenancy::new(false, "").unwrap_err().to_string(), "no_auth_tenant: no org id");
}

#[test]
fn with_access_control_a_request_needs_an_authority() {
    let tenancy = Tenancy::Granted;
    let headers = headers(b"b", &[]);
    let none = Extensions::new();
    for error in [
        tenancy.read_access(&headers, &none).err(),
        tenancy.single_read_access(&headers, &none).err(),
        tenancy.write_access(&headers, &none).err(),
        tenancy.whole_tenant(&headers, &none).err(),
    ] {
        assert_eq!(error.map(|error| error.kind()), Some(ErrorKind::Forbidden));
    }
    assert_eq!(tenancy.member_access("a".parse().unwrap()).policy, AccessPolicy::Unrestricted);
}

#[test]
fn each_tenant_has_its_own_policy() {
    let tenancy = Tenancy::Granted;
    let grants = granted(&[r#"{env="dev"}"#]);
    let access = tenancy.read_access(&headers(b"a|b", &[]), &grants).unwrap();
    assert!(access.is_restricted());
    let seen = ["a", "b", "c"].map(|tenant| visible(&access.policy(&tenant.parse().unwrap())));
    assert_eq!(seen, ["dev", ALL, ""]);
    assert!(tenancy.read_access(&headers(b"b|c", &[]), &grants).is_err());

    assert!(tenancy.whole_tenant(&headers(b"b", &[]), &grants).is_ok());
    let error = tenancy.whole_tenant(&headers(b"a", &[]), &grants).err().unwrap();
    assert_eq!(error.to_string(), r#"this call needs a grant for the tenant "a" without selectors"#);
}

#[test]
fn streams_about_other_streams_must_be_named() {
    for (selector, want) in [
        (r#"{env!="prod"}"#, "dev test"),
        (r#"{service_name=~".+"}"#, ""),
        (r#"{service_name!="shop", __pattern__!="cart", env=""}"#, ""),
        (r#"{service_name="alert-history"}"#, "history"),
        (r#"{service_name=~"shop|alert-history"}"#, "history"),
        (r#"{service_name=~"(shop|alert-history)"}"#, "history"),
        (r#"{__pattern__=~".+"}"#, "pattern"),
        (r#"{__aggregated_metric__="shop"}"#, "metric"),
    ] {
        assert_eq!(
            read(&Tenancy::Granted, &headers(b"a", &[]), &granted(&[selector])).unwrap(),
            want,
            "{selector}"
        );
    }
}

#[test]
fn the_policy_header_only_narrows() {
    let grants = granted(&[r#"{env!="prod"}"#]);
    for (tenant, policies, want) in [
        ("a", &["a:%7Bteam%3D%22x%22%7D"][..], "dev"),
        ("a", &[r#"a:{env="prod"}"#], ""),
        ("a", &[r#"a:{env=~".+"}"#], "dev test"),
        ("a", &[r#"a:{service_name="alert-history"}"#], ""),
        ("a", &[r#"b:{env="prod"}"#, r#"a:{team="y"}"#], "test"),
        ("b", &[r#"b:{env="prod"}"#, r#"b:{env="dev"}"#], "dev prod"),
        ("b", &[r#"b:{env="prod"}, b:{team="y"%2C env="test"}"#], "test prod"),
        ("b", &[r#"b:{env!="prod"}"#], "dev test"),
    ] {
        let headers = headers(tenant.as_bytes(), policies);
        assert_eq!(read(&Tenancy::Granted, &headers, &grants).unwrap(), want, "{policies:?}");
    }
    let mistyped = headers(b"b", &[r#"bb:{env="dev"}"#]);
    assert_eq!(read(&Tenancy::Granted, &mistyped, &grants).unwrap_err().kind(), ErrorKind::Invalid);
}

/// Matchers run in their order, so a regex of the header must not come before a matcher of the grant.
#[test]
fn the_matchers_of_a_grant_come_before_those_of_the_header() {
    let headers = headers(b"a", &[r#"a:{app=~"s.*"}"#]);
    let access = Tenancy::Granted.read_access(&headers, &granted(&[r#"{env=~"d.*"}"#])).unwrap();
    let policy = access.policy(&"a".parse().unwrap());
    let names = Vec::from_iter(policy.selectors().unwrap()[0].matchers.iter().map(|matcher| &matcher.name));
    assert_eq!(names, ["env", "service_name", "__aggregated_metric__", "__pattern__", "app"]);
}

#[test]
fn the_policy_header_applies_to_reads_without_access_control() {
    let headers = headers(b"a", &[r#"a:{env="dev"}"#]);
    let none = Extensions::new();
    for tenancy in [Tenancy::Header, Tenancy::new(false, "fake").unwrap()] {
        assert_eq!(read(&tenancy, &headers, &none).unwrap(), "dev");
        assert_eq!(visible(&tenancy.write_access(&headers, &none).unwrap().policy), ALL);
    }
}

#[test]
fn malformed_and_large_policy_headers_are_refused() {
    let grants = granted(&[r#"{env="dev"}"#; 30]);
    let long = format!(r#"a:{{env="{}"}}"#, "x".repeat(2 << 10));
    for (policies, reason) in [
        (vec![""], "is not <tenant>:"),
        (vec![r#"{env="dev"}"#], "is not <tenant>:"),
        (vec![r#"a:{env="dev"},"#], "is not <tenant>:"),
        (vec![r#"a b:{env="dev"}"#], "unsupported character"),
        (vec!["a:%7"], "invalid URL escape"),
        (vec!["a:{}"], "no matcher"),
        (vec!["a:"], "parse error"),
        (vec![r#"c:{env="dev"} |= "x""#], "header"),
        (vec![r#"a:{env=~"("}"#], "parse error"),
        (vec![r#"a:{env="dev"}"#; 9], "more than 256 selectors"),
        (vec![long.as_str()], "32768 bytes"),
        (vec![long.as_str(); 4], "longer than 8192 bytes"),
        (vec![r"a:{env=~`\pL{100}`}"], "header"),
    ] {
        let error = read(&Tenancy::Granted, &headers(b"a", &policies), &grants).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Invalid);
        assert!(error.to_string().contains(reason), "{policies:?}: {error}");
    }
    let many = Vec::from_iter((0..100).map(|number| format!("a{number}"))).join("|");
    let error = Tenancy::Granted.read_access(&headers(many.as_bytes(), &[]), &grants).err().unwrap();
    assert!(error.to_string().contains("name fewer tenants"), "{error}");
}

#[test]
fn restricted_callers_see_no_limits_with_selectors() {
    let all = json!({"retention_period": "1d", "retention_stream": [{}], "label_rules": {}, "log_level_fields": []});
    let mut limits = all.as_object().unwrap().clone();
    hide_limits(&mut limits, &AccessPolicy::Unrestricted);
    assert_eq!(json!(limits), all);
    hide_limits(&mut limits, &AccessPolicy::AnyOf(Vec::new()));
    assert_eq!(json!(limits), json!({"retention_period": "1d", "log_level_fields": []}));
}
