//! Tests of rules, through the public interface.

mod families;
mod spellings;

use std::collections::HashSet;

use larch_limits::LimitsSettings;
use larch_types::{Labels, Section, Timestamp};
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::{
    ChangedRow, IncomingRow, IngestRules, RowAction, RuleCount, RuleError, RuleRun, RuleSet, fuzz_redact,
    without_tags,
};

const KEY: &str = "0123456789abcdef0123456789abcdef";

fn limits(rules: Value) -> LimitsSettings {
    serde_json::from_value(json!({"ingest_rules_key": KEY, "ingest_rules": rules})).unwrap()
}

fn compile(rules: Value) -> IngestRules {
    let limits = limits(rules);
    limits.check().unwrap();
    IngestRules::new(&limits).unwrap()
}

fn built_in() -> IngestRules {
    compile(
        json!([{"name": "all", "action": "redact", "patterns": ["token", "password", "email", "ip", "card"]}]),
    )
}

fn action(
    rules: &IngestRules,
    nanos: i64,
    line: &str,
    metadata: &[(&str, &str)],
) -> Result<RowAction, RuleError> {
    let labels: Labels = r#"{app="shop", zone="north"}"#.parse().unwrap();
    let metadata: Vec<_> = metadata.iter().map(|(name, value)| (name.as_bytes(), value.as_bytes())).collect();
    let row =
        IncomingRow { timestamp: Timestamp::from_nanos(nanos), line: line.as_bytes(), metadata: &metadata };
    let mut run = RuleRun::new(rules, "acme", &|| false);
    run.stream(&labels, RuleSet::default()).map_or(Ok(RowAction::Keep), |stream| run.row(&stream, row))
}

fn stored(rules: &IngestRules, nanos: i64, line: &str) -> String {
    match action(rules, nanos, line, &[]).unwrap() {
        RowAction::Change(ChangedRow { line: Some(line), .. }) => String::from_utf8(line).unwrap(),
        _ => line.to_owned(),
    }
}

/// Each case is a line with `«»` around the parts that must become masks. `‹›` marks those whose mask gets quotes.
#[track_caller]
fn check(rules: &IngestRules, cases: &str) {
    let mut wrong = Vec::new();
    for case in cases.lines().map(str::trim).filter(|case| !case.is_empty()) {
        let line = case.replace(['«', '»', '‹', '›'], "");
        let marked = case.replace('‹', "\"«").replace('›', "»\"");
        let want = marked.split(['«', '»']).step_by(2).collect::<Vec<_>>().join("[redacted:]");
        let got = stored(rules, 1, &line);
        if without_tags(&got) != want || stored(rules, 1, &got) != got {
            wrong.push(format!("{case}\n  became {got}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn named_secrets_are_found_in_every_format() {
    check(
        &built_in(),
        r#"
        {"user":"ann","password":"«hun\"ter 2\\»","n":1}
        {"newPassword" : "«a,b}»", "access_token":"«x»", "X-Api-Key":"«y»", "pin":‹1234›, "PASSWORD":‹-1.5›}
        {"credentials":‹{"id":"a]","list":[1,2]}›,"next":1}
        {"args":"{\"password\":\"«a\\\"b»\",\"n\":1}","n":2}
        {"args":"{\"inner\":\"{\\\"token\\\":\\\"«abc»\\\"}\"}"}
        {"args":"{\u0022password\u0022:\u0022«abc»\u0022}"}
        {"args":"{'password': '«it\\'s \"x\"»', 'user': 'ann'}"}
        {"args":"{'password': '«cut of»","n":1}
        {"msg":"login password=«a,b;c&d» user=ann"}
        {"msg":"first\npassword=«abc»\nsecond"}
        {"msg":"password=«abc»"}
        level=info password=«abc» secret="«a b»" msg="sent token=\"«x y»\" to api_key=«z»" n=1
        User(name='ann', password=SecretStr('«a b»'), token=b'«xyz»')
        { user: 'ann', password: '«abc»', apiKey: `«d'e»` }
        {"password"=>"«abc»"} {password:«abc»,user:ann} map[Token:«[a b]»] db_pass = «abc»
        GET /in?user=ann&password=«a%26b%20c»&next=1 HTTP/1.1
        GET /in?next=%2Fa%3Ftoken%3D«abc»%26x%3D1&user%5Bpassword%5D=«abc»
        Server=db;User Id=sa;Password=«abc»;Pooling=true
        Authorization: «Basic dXNlcjpwYXNz» was refused
        Cookie: «a=b; c=d»
        run --password «abc» --token=«def» --secret --verbose
        ["run","--password","«abc»","--user","ann"]
        password := "«abc»" password == «abc» password=r'«a b»'
        password='«it's me»' secret="""«a b»""" token="" n=1
        1,"{""password"":""«abc»"",""n"":1}"
        [('authorization', '«Basic dXNlcg==»'), (b'cookie', b'«a=b»'), (b'host', b'shop')]
        [{"name":"DB_PASSWORD","value":"«abc»"},{"name":"PORT","value":"80"}] { name: 'token', value: '«abc»' }
        Authorization: «Splunk  abc» cookie=«a=b; c=d» n=1
        "POST /in" 200 "{\x22password\x22:\x22«a\x5C\x22b»\x22,\x22to\x22:\x22«kim@example.org»\x22}"
        /in?body=%7B%22password%22%3A%22«a%5C%22b%5C%5C»%22%7D
        a 5" disk has password="«abc»" and {"secret":"«,x»"}
        {"msg":"\u001b[2mpassword\u001b[0m=\u001b[35m«abc»\u001b[0m n=1"}
        "#,
    );
}

#[test]
fn pairs_and_short_names_are_found() {
    check(
        &built_in(),
        r#"
        ["password","«a\",b»"] [["host","shop"],["cookie", "«a=b»"]] [ 'token', '«x»' ] ("pin", "«1»")
        {"msg":"[\"password\",\"«abc»\"]","required":["password","email","name"],"loc":["body","pin"]}
        { user: 'ann', pass: '«abc»' } REDIS_PASS=«abc» {"secrets":‹{"db":"abc"}›} bypass=1
        --- PASS: TestSignIn (0.01s)
        "#,
    );
}

#[test]
fn the_password_of_curl_is_found() {
    check(
        &built_in(),
        r#"
        curl -u ann:«a:b» -H 'X: Bearer «mF_9.B5f-4.1JqM»' --proxy-user 'bob:«a b»' -sSu ann:"«a b»" shop:80
        {"argv":["/bin/curl","--user","ann:«a\"b»"],"command":"curl -u \"ann:«a b»\" -U bob:«abc»"}
        docker run -u 1000:1000 alpine curl -u ann shop:80 -x proxy:80 --menu a:b
        "#,
    );
}

#[test]
fn a_tab_may_follow_a_name() {
    check(&built_in(), "password\t= «abc» {\"password\"\t:\"«abc»\"}");
}

#[test]
fn values_without_a_name_are_found() {
    check(
        &built_in(),
        r#"
        sent «eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2lnbmF0dXJl». Then Bearer «mF_9.B5f-4.1JqM» failed
        keys «ghp_abcdefghijklmnopqrst0123», «AKIAABCDEFGHIJKLMNOP» and «sk-proj-Abc_def-0123456789»
        {"pem":"-----BEGIN RSA PRIVATE KEY-----«\nMIIB\nAAAA\n»-----END RSA PRIVATE KEY-----\n"}
        {"dsn":"postgres://ann:«p%40ss#1»@db:5432/shop","cache":"redis:\/\/:«abc»@cache"}
        mysql://ann:«a/b?c»@db/shop CREATE USER ann PASSWORD '«it''s»'; IDENTIFIED BY '«a b»'
        card-«4111111111111111»-declined number=«4111+1111+1111+1111» recv«10.0.0.1»
        your code is «123456», OTP «12345678» {"code":"«654321»"}
        {"code":‹654321›}
        to «kim.lee+x@mail.example.org». <«jörg@example.de»> ('«kim@example.org»',)
        {"msg":"to\n«kim\u0040example.org»","url":"/?to=«kim%40example.org»&cc=«kim%2540example.org»"}
        from «192.0.2.9»:443, /«10.0.0.1» and «10.0.0.0»/8. Last «203.0.113.255».
        [«2001:db8::1»]:443 source:«fe80::1» «::ffff:192.0.2.9» «2001:db8:0:0:0:0:0:1»:8080 «::1»: refused
        {"peer":"«2001:db8:0:0:0:0:0:1»"}
        {"peer":"«::1»"}
        paid with «4111111111111111», «5500-0000-0000-0004» and 12 «3782 822463 10005» 99
        {"card":‹4111111111111111›,"text":"«4111 1111 1111 1111»","cvv":‹123›}
        "#,
    );
}

#[test]
fn harmless_values_survive() {
    check(
        &built_in(),
        r#"
        {"token_lifetime":3600,"tokenType":"Bearer","max_tokens":5,"password_changed":true,"spin":1}
        {"password":null,"token":"","has_password":false,"msg":"enter a password:","next":"x"}
        {"field":"password","message":"Sign-in refused: wrong password","status_code":200}
        password= user=ann msg="no token:" n=1
        token::parse failed: /etc/passwd: no such file; Bearer authentication failed with error code 100023
        react@18.2.0 getty@tty1.service logo@2x.png @ann root@localhost
        v1.2.3.4 1.2.3.4.5 1.2.3 999.1.1.1 Chrome/120.0.0.0 2026-03-04T05:06:07.890Z 00:1a:2b:3c:4d:5e
        std::fmt Face::add a::b :: https://example.org:8080/a?b=c sk-learn-worker-5d4f7c larch_ingester_flushes_total
        4111111111111112 1790812822494853000 0.4111111111111111 id4111111111111111 ab-4111-1111-1111-1111
        {"app_version":"2.0.0.1"} Version=4.0.0.0, rows[1::2] e2e::add git@github.com:a/b.git Exit code 123456
        ann : TTY=pts/0 ; PWD=/srv/shop ; USER=root get('token', 'none') http://[fe::]:80/@ann http://a:80/b@c
        100% done, 50%25 C:\\temp\\new -----BEGIN CERTIFICATE-----
        "#,
    );
}

#[test]
fn fields_are_found_by_name_or_path() {
    check(
        &compile(json!([{"name": "f", "action": "redact", "fields": ["address", "user.id"]}])),
        r#"
        {"address":"«a»","details":{"Address":"«b»"},"client.address":"«c»","mac_address":"d"}
        {"id":1,"user":{"name":"{","id":‹7›},"order":{"id":2},"user_id":‹7›,"userId":"«7»"}
        {"user":[{"id":‹1›},{"id":‹2›}],"superuser":{"id":3}}
        id=1 user.id=«7» address="«1 Main St»"
        "#,
    );
}

#[test]
fn a_regex_cannot_break_json() {
    let rules = compile(json!([
        {"name": "group", "action": "redact", "regex": r"(SSN|TIN) (?P<value>\d{3}-\d+)"},
        {"name": "across", "action": "redact", "regex": r#"ef":12|x"y|é"#},
    ]));
    check(
        &rules,
        r#"
        SSN «123-456» and TIN «123-7»
        {"r«ef»":‹1234›,"a":"«x\"y»","b":"caf«\u00e9»"}
        not JSON: r«ef":12»34
        "#,
    );
}

#[test]
fn masks_keep_rows_distinct_without_linking_them() {
    let rules = built_in();
    let lines: HashSet<String> = (0..1000).map(|pin| stored(&rules, 1, &format!("pin={pin}"))).collect();
    assert_eq!(lines.len(), 1000);
    assert_eq!(stored(&rules, 1, "pin=1"), stored(&built_in(), 1, "pin=1"), "a retry gives the same row");
    assert_ne!(stored(&rules, 1, "pin=1"), stored(&rules, 2, "pin=1"));

    let in_metadata =
        |nanos, value| action(&rules, nanos, "x", &[("a", "b"), ("db.password", value)]).unwrap();
    assert_eq!(in_metadata(1, "a"), in_metadata(2, "a"), "rows of one day stay in one series");
    assert_ne!(in_metadata(1, "a"), in_metadata(1, "b"));
    assert_ne!(in_metadata(1, "a"), in_metadata(86_400_000_000_000, "a"));
}

#[test]
fn pseudonyms_depend_only_on_the_value_the_key_and_the_tenant() {
    let written =
        json!([{"name": "p", "action": "pseudonymize", "patterns": ["email", "ip"], "fields": ["account"]}]);
    let rules = compile(written.clone());
    // Stored pseudonyms would no longer match if this changed.
    let kim = "[anon:xaupsn3zexr7j4bf]";
    for (nanos, line) in
        (0..).zip(["kim@example.org", "Kim%40Example.org", r#"account="kim\u0040example.org""#])
    {
        assert!(stored(&rules, nanos, line).contains(kim), "{}", stored(&rules, nanos, line));
    }
    assert_eq!(stored(&rules, 1, "::ffff:192.0.2.9"), stored(&rules, 2, "192.0.2.9"));

    let labels: Labels = r#"{account="kim@example.org"}"#.parse().unwrap();
    let of = |rules, tenant| {
        RuleRun::new(rules, tenant, &|| false).labels(&labels).unwrap().unwrap().kept[0].1.clone()
    };
    let other_key = LimitsSettings { ingest_rules_key: larch_types::Secret::new("other"), ..limits(written) };
    let other_key = IngestRules::new(&other_key).unwrap();
    assert_eq!(of(&rules, "acme"), kim);
    assert!(of(&rules, "other") != kim && of(&other_key, "acme") != kim);
}

#[test]
fn a_mask_wins_over_a_pseudonym() {
    let rules = compile(json!([
        {"name": "p", "action": "pseudonymize", "patterns": ["email", "ip"]},
        {"name": "r", "action": "redact", "patterns": ["password", "ip"]},
    ]));
    let line = stored(&rules, 1, "password=a@example.org 192.0.2.9 a@example.org");
    assert_eq!(without_tags(&line), "password=[redacted:] [redacted:] [anon:]");

    let rules = compile(json!([
        {"name": "p", "action": "pseudonymize", "fields": ["account"]},
        {"name": "r", "action": "redact", "patterns": ["card"]},
    ]));
    let labels = r#"{account="4111111111111111"}"#.parse().unwrap();
    let changed = RuleRun::new(&rules, "acme", &|| false).labels(&labels).unwrap().unwrap();
    assert_eq!(without_tags(&changed.kept[0].1), "[redacted:]");
}

#[test]
fn labels_are_hidden_and_moved() {
    let rules = compile(json!([
        {"name": "r", "action": "redact", "selector": r#"{} |= "never""#, "fields": ["app"], "patterns": ["ip"]},
        {"name": "m", "action": "move_to_metadata", "selector": r#"{app="kim"}"#, "labels": ["peer", "absent"]},
    ]));
    let mut run = RuleRun::new(&rules, "acme", &|| false);
    let labels = r#"{app="kim", env="prod", peer="192.0.2.9:80", service_name="kim"}"#.parse().unwrap();
    let changed = run.labels(&labels).unwrap().unwrap();
    let show =
        |pairs: &[(String, String)]| without_tags(&Labels::from_pairs(pairs.to_vec()).unwrap().canonical());
    assert_eq!(show(&changed.kept), r#"{app="[redacted:]", env="prod", service_name="[redacted:]"}"#);
    assert_eq!(show(&changed.moved), r#"{peer="[redacted:]:80"}"#);
    assert!(run.labels(&r#"{peer="a"}"#.parse().unwrap()).unwrap().is_none());

    let stream = run.stream(&labels, changed.by).unwrap();
    run.row(&stream, IncomingRow { timestamp: Timestamp::EPOCH, line: b"abc", metadata: &[] }).unwrap();
    assert!(run.counts().all(|(_, count)| count == RuleCount { lines: 1, bytes: 3 }));
}

#[test]
fn selectors_select_what_a_query_returns() {
    for (selector, line, metadata, is_dropped) in [
        (r#"{app="shop"}"#, "x", None, true),
        (r#"{app!="shop"}"#, "x", None, false),
        (r#"{} |= "health" != "failed""#, "health ok", None, true),
        (r#"{} |= "health" != "failed""#, "health failed", None, false),
        (r#"{} |~ "(?i)health""#, "HEALTH", None, true),
        (r#"{} | json | level="debug""#, r#"{"level":"debug"}"#, None, true),
        (r#"{} | json | level="debug""#, r#"{"level":"d\u0065bug"}"#, None, true),
        (r#"{} | json | level="debug""#, r#"{"level":"info","msg":"debug"}"#, None, false),
        (r#"{} | json | path="/up""#, r#"{"path":"\/up"}"#, None, true),
        (r#"{} | logfmt | status < 400"#, "status=200", None, true),
        (r#"{} | zone="north""#, "x", None, true),
        (r#"{} | http_route="ping""#, "x", Some(("http.route", "ping")), true),
        (r#"{} | detected_level="debug""#, "level=DEBUG", None, true),
        (r#"{} | detected_level="debug""#, "x", Some(("severity_number", "5")), true),
        (r#"{} | detected_level="debug""#, "level=info", None, false),
    ] {
        let rules = compile(json!([
            {"name": "other", "action": "drop", "selector": r#"{} |= "absent""#},
            {"name": "d", "action": "drop", "selector": selector},
        ]));
        let want = if is_dropped { RowAction::Drop { rule: 1 } } else { RowAction::Keep };
        assert_eq!(action(&rules, 1, line, metadata.as_slice()).unwrap(), want, "{selector} {line}");
    }
}

#[test]
fn sampling_keeps_its_share_and_whole_traces() {
    let rule = |keep| {
        compile(json!([{"name": "s", "action": "sample", "selector": "{}", "keep": keep, "by": "trace_id"}]))
    };
    let tenth = rule(0.1);
    let half = rule(0.5);
    let keeps = |rules, nanos, line: &str, metadata: &[(&str, &str)]| {
        action(rules, nanos, line, metadata).unwrap() == RowAction::Keep
    };
    let mut traces = 0;
    let mut rows = 0;
    for number in 0..2000 {
        let id = format!("{number:x}");
        let is_kept = keeps(&tenth, 1, &format!("trace_id={id} n=1"), &[]);
        assert_eq!(keeps(&tenth, 2, &format!(r#"{{"traceId":"{id}"}}"#), &[]), is_kept);
        assert_eq!(keeps(&tenth, 3, "x", &[("trace_id", &id)]), is_kept);
        assert!(!is_kept || keeps(&half, 4, "x", &[("trace_id", &id)]));
        traces += u32::from(is_kept);
        rows += u32::from(keeps(&tenth, number, "no trace", &[]));
    }
    assert!((150..250).contains(&traces) && (150..250).contains(&rows), "{traces} {rows}");
}

#[test]
fn a_row_that_cannot_be_searched_is_an_error() {
    assert_eq!(action(&built_in(), 1, &"pin=1 ".repeat(100_001), &[]), Err(RuleError::TooManyValues));
    let large = compile(json!([{"name": "large", "action": "redact", "regex": r"\w{1000}\d{1000}"}]));
    assert_eq!(action(&large, 1, &"-".repeat(4 << 20), &[]), Err(RuleError::TooCostly("large".to_owned())));

    // Each match makes this regex read to the end of the line.
    let slow = compile(json!([{"name": "s", "action": "redact", "regex": "a.*b|a"}]));
    let labels = Labels::default();
    let mut run = RuleRun::new(&slow, "acme", &|| true);
    let stream = run.stream(&labels, RuleSet::default()).unwrap();
    let row = IncomingRow { timestamp: Timestamp::EPOCH, line: &[b'a'; 10_000], metadata: &[] };
    assert_eq!(run.row(&stream, row), Err(RuleError::Stopped));
}

/// With quadratic time, each of these would take minutes.
#[test]
fn built_in_searches_take_linear_time() {
    let rules = compile(json!([
        {"name": "all", "action": "redact", "patterns": ["token", "password", "email", "ip", "card"], "fields": ["a.b"]},
    ]));
    let parts = [
        "pin=",
        "pin=[",
        "pin='",
        "eyJ-",
        "sk-",
        "a@",
        "1.",
        "1:",
        "::",
        "4 ",
        "\\",
        "--a",
        "://a",
        "%3A%2F%2F",
    ];
    let parts =
        parts.into_iter().chain(["('pin', '", "\"pin\",value:", "password '", "://a:b/", "pin=%22%5C"]);
    let parts =
        parts.chain(["[\"pin\",\"", "curl -u a", "curl -u a:[", "curl -u 'a:", "{value:'", "curl ' -u "]);
    let parts = parts.chain([
        "a:b@tcp(",
        "a@tcp(",
        "mysql -",
        "mysql ",
        "a:b@(",
        "sshpass -p",
        "identified by ",
        "set password for ",
        "sig=",
    ]);
    let parts = parts.chain([
        "A_TOKEN_",
        "A_KEY_B=[",
        "xoxb-",
        "SG.",
        "hooks.slack.com/",
        "4111111111111111,",
        ":thin:",
    ]);
    for part in parts.chain(["{\"b\":", "BEGIN PRIVATE KEY-", "code ", "\"", " :", "pin=a,"]) {
        action(&rules, 1, &part.repeat((256 << 10) / part.len()), &[]).unwrap();
    }
}

#[test]
fn invalid_rules_name_their_key_and_the_cure() {
    for (rule, want) in [
        (json!({"action": "drop"}), "0.selector: is missing"),
        (json!({"action": "drop", "selector": "app"}), "write a selector with filters"),
        (json!({"action": "drop", "selector": r#"{} |~ "(""#}), "0.selector: "),
        (json!({"action": "drop", "selector": r#"{} | line_format "a""#}), "use parsers and filters"),
        (
            json!({"action": "drop", "selector": "{}", "keep": 0.5}),
            "0.keep: has no effect with the action drop",
        ),
        (json!({"action": "sample", "selector": "{}", "keep": 10}), "0.keep: must be above 0 and at most 1"),
        (json!({"action": "redact"}), "add patterns, fields or a regex"),
        (json!({"action": "redact", "fields": ["a b"]}), "0.fields.0: must be the name of a field"),
        (json!({"action": "redact", "regex": "("}), "0.regex: error parsing regexp: missing closing )"),
        (
            json!({"action": "move_to_metadata", "labels": ["service_name"]}),
            "0.labels.0: Larch needs this label",
        ),
        (
            json!({"action": "move_to_metadata", "labels": ["a"], "selector": r#"{} |= "a""#}),
            "remove the filters",
        ),
    ] {
        let mut rule = rule;
        rule["name"] = json!("a");
        let error = limits(json!([rule])).check().unwrap_err().to_string();
        assert!(error.contains(want), "{error}");
    }
    let rule = json!({"name": "a", "action": "redact", "patterns": ["ip"]});
    assert_eq!(limits(json!([rule, rule])).check().unwrap_err().key, "ingest_rules.1.name");
    let keyless = LimitsSettings { ingest_rules_key: Default::default(), ..limits(json!([rule])) };
    assert!(keyless.check().unwrap_err().reason.contains("openssl rand"));
    assert!(IngestRules::new(&keyless).is_err());
    assert!(!format!("{:?}{:?}", built_in(), limits(json!([rule])).published(&[])).contains(KEY));
}

const PARTS: [&str; 58] = [
    "@tcp(",
    "IDENTIFIED BY ",
    "mysql -p",
    "A_SECRET_B",
    "hooks.slack.com/0123456789abcdef",
    "sig=0123456789abcdef",
    ":thin:a/",
    "[\"pin\",",
    "curl -u a:",
    "value",
    "password '",
    "('pin', '",
    "\\x22",
    "%5C",
    "password",
    "pin",
    "a",
    "cookie",
    "--token",
    "code",
    "\"",
    "'",
    "\\",
    "\\\"",
    ":",
    "=",
    "=>",
    " ",
    ",",
    "{",
    "}",
    "[",
    "]",
    "(",
    "\n",
    "%22",
    "%",
    "%3A",
    "\\u0022",
    "\\u00",
    "é",
    "b",
    "1",
    "1.2",
    "192.0.2.9",
    "::1",
    "@",
    "x.org",
    "<",
    ">",
    "://",
    "4111111111111111",
    "123456",
    "Bearer ",
    "BEGIN PRIVATE KEY-",
    "\u{1b}[0m",
    "null",
    "&",
];

fn text() -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(&PARTS[..]), 0..10).prop_map(|parts| parts.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn any_text_keeps_json_valid_and_hides_the_password(first in text(), second in text(), third in text()) {
        fuzz_redact(first.as_bytes());
        fuzz_redact(json!({&first: [second, 112, third], second.clone(): {third.clone(): 123_456}}).to_string().as_bytes());
    }
}
