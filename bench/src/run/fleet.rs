//! The workload `fleet`: a week of a Kubernetes cluster.
//!
//! Sixty services of very different volume run six pods each, and replace them every 1 to 24 hours. That makes about
//! 10,300 streams, most of them sparse. Each of the five namespaces has its own format.

use std::ops::Range;
use std::sync::LazyLock;
use std::time::Duration;

use super::random::Random;
use super::row::{HOUR_SECONDS, Row};
use crate::bodies::{NANOS_PER_SECOND, START_SECONDS};

/// Lines and metadata in one push.
pub(super) const BATCH_BYTES: usize = 512 << 10;

const SERVICES: usize = 60;
const REPLICAS: usize = 6;

/// Clients and users. Those in the upper half or so are rare enough to be needles.
const CLIENTS: usize = 500_000;
const USERS: usize = 200_000;

/// Spreads consecutive numbers over 32 bits.
const SCATTER: u32 = 0x9e37_79b1;

const NOUNS: [&str; 24] = [
    "parcel", "item", "receipt", "profile", "grant", "delivery", "return", "voucher", "customer", "contact",
    "rating", "wallet", "transfer", "callback", "digest", "upload", "folder", "lock", "replica", "cursor",
    "archive", "label", "member", "budget",
];
const VERBS: [&str; 14] = [
    "stored",
    "changed",
    "fetched",
    "confirmed",
    "parked",
    "announced",
    "received",
    "removed",
    "retried",
    "ignored",
    "signed",
    "declined",
    "joined",
    "postponed",
];
const GIVEN_NAMES: [&str; 25] = [
    "abe", "bea", "cleo", "dov", "edda", "finn", "gia", "hugo", "ida", "jo", "kit", "lars", "mae", "nell",
    "oz", "pam", "qing", "ravi", "sol", "theo", "una", "val", "wim", "xena", "yuri",
];
const SURNAMES: [&str; 20] = [
    "abbot", "berg", "clark", "duarte", "engel", "frost", "gupta", "hale", "imai", "jung", "khan", "lund",
    "moreau", "nagy", "ortiz", "petrov", "reyes", "sato", "torres", "vogel",
];
const FAULTS: [&str; 6] = [
    "operation was cancelled late",
    "connection refused",
    "write: broken pipe on a socket",
    r#"sql: insert or update violates foreign key constraint "parcels_fkey""#,
    "dial timeout",
    "gateway Timeout on the last try",
];
/// The texts before and after a version.
const AGENTS: [[&str; 2]; 5] = [
    [
        "Mozilla/5.0 (Macintosh; Intel Mac OS X 14_5) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/",
        ".0.0 Safari/537.36",
    ],
    ["Mozilla/5.0 (Linux; Android 15; Pixel 9) AppleWebKit/537.36 Chrome/", ".0 Mobile Safari/537.36"],
    ["curl/8.", ".0"],
    ["Go-http-client/", ""],
    ["Mozilla/5.0 (Windows NT 10.0; rv:", ".0) Gecko/20100101 Firefox"],
];
const METHODS: [&str; 5] = ["GET", "GET", "POST", "PUT", "DELETE"];

static ID_NAMES: LazyLock<[String; 24]> = LazyLock::new(|| NOUNS.map(|noun| format!("{noun}_id")));

/// The rows of one push, in the order of their times. No two have the same time.
pub(super) fn batch(random: &Random, times: Range<u64>) -> Vec<Row> {
    let nanos_per_byte = ((times.end - times.start) / BATCH_BYTES as u64).max(2);
    let mut rows = Vec::new();
    let mut bytes = 0;
    while bytes < BATCH_BYTES {
        let jitter = 1 + random.below(nanos_per_byte as usize - 1) as u64;
        let time = times.start + bytes as u64 * nanos_per_byte + jitter;
        // LogQL would count a row on the full hour for the hour before, and SQL for the hour after.
        let row = new_row(random, time + u64::from(time.is_multiple_of(HOUR_SECONDS * NANOS_PER_SECOND)));
        bytes += row.size();
        rows.push(row);
    }
    rows
}

fn new_row(random: &Random, time: u64) -> Row {
    let (level, status) = match random.below(1000) {
        0..8 => ("error", 500 + random.below(4)),
        8..50 => ("warn", 400 + random.below(5)),
        _ => ("info", random.pick(&[200, 200, 200, 201, 204, 304])),
    };
    let mut row = Row { time, level, ..Row::default() };
    let service = random.skewed(SERVICES);
    let (namespace, line) = match service % 5 {
        0 => ("shop", json_line(random, &mut row, status)),
        1 => ("ingress", access_line(random, &mut row, status)),
        2 => ("otel", otel_line(random, &mut row, status)),
        3 => ("platform", logfmt_line(random, &mut row)),
        _ => ("billing", java_line(random, &row)),
    };
    let lifetime = (1 + service as u64 * 7 % 24) * HOUR_SECONDS;
    let rollout = (time / NANOS_PER_SECOND - START_SECONDS) / lifetime;
    let name = format!("{namespace}-{}", service / 5);
    let pod = format!("{name}-{:x}-{}", (rollout as u32 + 1).wrapping_mul(SCATTER), random.below(REPLICAS));
    let labels = vec![
        ("cluster", "prod".to_owned()),
        ("namespace", namespace.to_owned()),
        ("pod", pod),
        ("service_name", name),
    ];
    Row { labels, line, ..row }
}

/// Nested JSON. The row gets all of its fields.
fn json_line(random: &Random, row: &mut Row, status: usize) -> String {
    let site = random.skewed(120);
    let level = row.level;
    let ts = row.date_time('T', 3);
    let noun = NOUNS[site % 24];
    let verb = VERBS[site % 14];
    let [a, b, c, d, e] = [8, 4, 3, 3, 12].map(|len| random.hex(len));
    let mut line = format!(
        r#"{{"level":"{}","ts":"{}","caller":"{}","request_id":"{}""#,
        row.field("level", level),
        row.field("ts", ts + "Z"),
        row.field("caller", format!("{noun}/service.go:{}", 25 + 7 * site)),
        row.field("request_id", format!("{a}-{b}-4{c}-a{d}-{e}")),
    );
    line += &if random.below(10) < 6 {
        format!(
            r#","msg":"{}","http":{{"method":"{}","route":"{}","status":{},"duration_ms":{}}}"#,
            row.field("msg", "request answered"),
            row.field("http_method", random.pick_skewed(&METHODS)),
            row.field("http_route", route(random)),
            row.field("http_status", status),
            row.field("http_duration_ms", format!("{:.2}", random.latency(20.0))),
        )
    } else {
        let id = random.text(b"0123456789ABCDEFGHJKMNPQRSTVWXYZabcdefghjkmnpqrstvwxyz", 14);
        format!(
            r#","msg":"{}","{noun}_id":"{}","attempt":{}"#,
            row.field("msg", format!("{noun} {verb}")),
            row.field(ID_NAMES[site % 24].as_str(), format!("{}_{id}", &noun[..3])),
            row.field("attempt", 1 + random.skewed(3)),
        )
    };
    if random.below(10) < 7 {
        let user = random.skewed(USERS);
        let email =
            format!("{}.{}{}@example.org", GIVEN_NAMES[user % 25], SURNAMES[user / 25 % 20], user / 500);
        row.rare_value = (user > USERS / 2).then(|| email.clone());
        line += &format!(
            r#","user":{{"email":"{}","plan":"{}"}}"#,
            row.field("user_email", email),
            row.field("user_plan", random.pick_skewed(&["free", "plus", "company"])),
        );
    }
    if level == "error" {
        line += &format!(r#","error":{:?}"#, row.field("error", random.pick_skewed(&FAULTS)));
    }
    line + "}"
}

fn access_line(random: &Random, row: &mut Row, status: usize) -> String {
    let noun = || random.pick_skewed(&NOUNS);
    let client = random.skewed(CLIENTS);
    let [a, b, c, d] = (client as u32 + 1).wrapping_mul(SCATTER).to_be_bytes();
    let address = format!("{}.{b}.{c}.{d}", 11 + a % 200);
    let mut path = format!("{}/{}", route(random), random.skewed(90_000));
    if random.below(4) == 0 {
        path += &format!("?q={}+{}&sort={}", noun(), random.pick_skewed(&VERBS), noun());
    }
    let [browser, platform] = random.pick_skewed(&AGENTS);
    let method = row.field("method", random.pick_skewed(&METHODS));
    let status = row.field("status", status);
    let line = format!(
        "{address} - - [{:02}/Oct/2026:{} +0000] \"{method} {path} HTTP/1.1\" {status} {} \
         \"https://shop.example.org/{}\" \"{browser}{}{platform}\" {:.3} [shop-{}-80] {}",
        row.day(),
        row.clock(),
        random.skewed(90_000),
        noun(),
        120 + random.skewed(12),
        random.latency(0.02),
        noun(),
        random.hex(32),
    );
    row.level = "unknown";
    row.rare_value = (client > CLIENTS * 2 / 5).then_some(address);
    line
}

/// A short text. All details are structured metadata.
fn otel_line(random: &Random, row: &mut Row, status: usize) -> String {
    row.metadata = vec![
        ("trace_id", random.hex(32)),
        ("span_id", random.hex(16)),
        ("severity_text", row.level.to_uppercase()),
        ("observed_timestamp", (row.time + random.below(90_000) as u64).to_string()),
        ("scope_name", format!("shop.{}", random.pick_skewed(&NOUNS))),
        ("http_route", route(random)),
        ("http_response_status_code", status.to_string()),
        ("duration_ms", format!("{:.1}", random.latency(20.0))),
        ("telemetry_sdk_language", "nodejs".to_owned()),
        ("service_version", "2.31.7".to_owned()),
    ];
    let noun = random.pick_skewed(&NOUNS);
    let verb = random.pick_skewed(&VERBS);
    format!("{noun} {verb} by {}", random.pick_skewed(&GIVEN_NAMES))
}

fn logfmt_line(random: &Random, row: &mut Row) -> String {
    let site = random.skewed(80);
    let noun = NOUNS[site % 24];
    let verb = VERBS[site % 14];
    let duration = Duration::from_secs_f64(random.latency(0.02));
    row.fields.push(("duration_ns", duration.as_nanos().to_string()));
    let caller = row.field("caller", format!("{noun}.go:{}", 35 + 3 * site));
    let mut line = format!(
        r#"ts={}Z level={} caller={caller} org={}-{} msg="{noun} {verb}" duration={duration:?} size={}kB"#,
        row.date_time('T', 9),
        row.level,
        random.pick_skewed(&SURNAMES),
        random.pick_skewed(&NOUNS),
        random.skewed(4000),
    );
    if row.level == "error" {
        line += &format!(" err={:?}", random.pick_skewed(&FAULTS));
    }
    line
}

/// Errors have a stack trace of 20 to 59 frames.
fn java_line(random: &Random, row: &Row) -> String {
    let site = random.skewed(200);
    let noun = NOUNS[site % 24];
    let verb = VERBS[site % 14];
    let mut line = format!(
        "{} {:>5} 1 --- [nio-8080-exec-{}] o.e.shop.{noun}.{}Manager : {noun} {} got {verb} for {} {} in {:.0} ms",
        row.date_time(' ', 3),
        row.level.to_uppercase(),
        1 + random.below(20),
        NOUNS[site / 9],
        random.below(9_000_000),
        random.pick_skewed(&GIVEN_NAMES),
        random.pick_skewed(&SURNAMES),
        random.latency(20.0),
    );
    if row.level == "error" {
        line += &format!("\njava.lang.IllegalStateException: {}", random.pick_skewed(&FAULTS));
        for frame in site..site + 20 + site % 40 {
            let package = NOUNS[frame % 24];
            let class = NOUNS[frame % 23];
            let method = VERBS[frame % 14];
            let number = 15 + frame * 13 % 400;
            line += &format!(
                "\n\tat org.example.shop.{package}.{class}Adapter.{method}({class}Adapter.java:{number})"
            );
        }
    }
    line
}

fn route(random: &Random) -> String {
    format!("/api/v2/{}s", random.pick_skewed(&NOUNS))
}
