//! Invents the logs of a small shop: each visit of a customer writes lines in several services.
//!
//! Shortly before the start, most payments go to a new version that cannot read the stored cards.

use std::ops::Range;

use larch_runtime::Random;
use larch_types::{Span, Timestamp};

/// Enough to compare with the same time yesterday.
pub(super) const HISTORY: Span = Span::from_hours(26);

/// The time of the incident, in seconds before the start. It lies in the range that the interface shows first.
const INCIDENT: Range<i64> = 5 * 60..9 * 60;

/// Traffic peaks at the time of the start on each day, and thins out around it, so that the history stays small.
const PEAK_SECONDS: i64 = 20 * 60;
const THINNING_SECONDS: i64 = 5 * 60;
const DAY_SECONDS: i64 = 24 * 3600;

const PRODUCTS: [&str; 6] = ["teapot", "lantern", "wool-socks", "hammock", "compass", "notebook"];
const AGENTS: [&str; 3] = [
    "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) Mobile/15E148",
    "ShopApp/5.2 (Android 15)",
];
const STACK_TRACE: &str = "java.net.SocketTimeoutException: Read timed out
	at java.base/sun.nio.ch.NioSocketImpl.timedRead(NioSocketImpl.java:278)
	at shop.mailer.SmtpClient.send(SmtpClient.java:114)
	at shop.mailer.OrderMails.confirm(OrderMails.java:52)
	at java.base/java.lang.Thread.run(Thread.java:1583)";

pub(super) struct Line {
    pub(super) service: &'static str,
    /// Which of the service's two pods wrote it.
    pub(super) pod: u64,
    pub(super) time: Timestamp,
    pub(super) text: String,
    pub(super) trace_id: String,
    /// Set if the text has no level, as a collector would.
    pub(super) level: Option<&'static str>,
}

pub(super) struct Shop {
    random: Random,
    started: Timestamp,
    next_visit: Timestamp,
}

/// One request on its way through the services.
struct Visit<'a> {
    random: &'a Random,
    time: Timestamp,
    is_in_incident: bool,
    request_id: String,
    trace_id: String,
    user_id: u64,
    lines: &'a mut Vec<Line>,
}

impl Shop {
    pub(super) fn new(seed: u64, started: Timestamp) -> Self {
        Self { random: Random::from_seed(seed), started, next_visit: started.minus(HISTORY) }
    }

    /// The lines of all visits that began since the last call and before `end`.
    pub(super) fn run_until(&mut self, end: Timestamp) -> Vec<Line> {
        let random = &self.random;
        let mut lines = Vec::new();
        while self.next_visit < end {
            let age = (self.started.since(self.next_visit).as_secs_f64() as i64).max(0);
            let is_in_incident = INCIDENT.contains(&age);
            let visit = Visit {
                random,
                time: self.next_visit,
                is_in_incident,
                request_id: format!("req-{:012x}", random.below(1 << 48)),
                trace_id: format!("{:032x}", random.next_u128()),
                user_id: 1000 + random.below(400),
                lines: &mut lines,
            };
            visit.run();
            let from_peak = (age % DAY_SECONDS).min(DAY_SECONDS - age % DAY_SECONDS);
            let seconds = 1 + (from_peak - PEAK_SECONDS).max(0) / THINNING_SECONDS;
            // Customers whose order has failed try again.
            let mean = Span::from_millis(if is_in_incident { 500 } else { 1000 * seconds });
            self.next_visit = self.next_visit.plus(random.jitter(mean.to_std(), 0.9).into());
        }
        lines
    }
}

impl Visit<'_> {
    fn run(mut self) {
        let began = self.time;
        let product = self.pick(&PRODUCTS);
        let (method, path, status) = if self.chance(if self.is_in_incident { 50 } else { 20 }) {
            ("POST", "/api/checkout".to_owned(), self.order(product))
        } else if self.chance(30) {
            ("GET", format!("/search?q={product}"), self.search(product))
        } else {
            ("GET", format!("/products/{product}"), self.show(product))
        };
        let millis = self.time.since(began).to_std().as_millis();
        let level = match status {
            500.. => "error",
            400.. => "warn",
            _ => "info",
        };
        let fields = format!(
            r#""method":"{method}","path":"{path}","status":{status},"duration_ms":{millis},"user_id":{}"#,
            self.user_id
        );
        self.json("storefront", level, "request finished", &fields);
        let text = format!(
            r#"203.0.113.{} - - [{}] "{method} {path} HTTP/2.0" {status} {} "-" "{}" request_id={} duration={}ms"#,
            self.user_id % 250,
            self.clock("%d/%b/%Y:%H:%M:%S +0000"),
            200 + self.random.below(30_000),
            AGENTS[self.user_id as usize % AGENTS.len()],
            self.request_id,
            millis + 1,
        );
        self.write("gateway", Some(level), text);
    }

    /// Returns the HTTP status, as the other steps do.
    fn show(&mut self, sku: &str) -> u16 {
        if self.chance(2) {
            self.logfmt("catalog", "warn", "product is not listed", &format!("sku={sku}"));
            return 404;
        }
        let (cache, millis) =
            if self.chance(85) { ("hit", self.wait(1..6)) } else { ("miss", self.wait(20..90)) };
        self.logfmt(
            "catalog",
            "debug",
            "product loaded",
            &format!("sku={sku} cache={cache} duration_ms={millis}"),
        );
        200
    }

    fn search(&mut self, word: &str) -> u16 {
        let millis = self.wait(15..400);
        if millis > 300 {
            let time = self.clock("%Y-%m-%d %H:%M:%S%.3f UTC");
            let statement =
                format!("SELECT id, name, price FROM products WHERE name ILIKE '%{word}%' LIMIT 50");
            let text = format!(
                "{time} [{}] LOG:  duration: {} ms  statement: {statement}",
                self.user_id,
                millis - 9
            );
            self.write("postgres", Some("info"), text);
        }
        let fields = format!("query={word} results={} duration_ms={millis}", self.random.below(50));
        self.logfmt("catalog", "info", "search finished", &fields);
        200
    }

    fn order(&mut self, sku: &str) -> u16 {
        let id = format!("ord-{}", 100_000 + self.random.below(900_000));
        let items = 1 + self.random.below(4);
        let total = format!("{}.90", items * (4 + self.random.below(40)));
        let order =
            format!(r#""order_id":"{id}","items":{items},"total":{total},"user_id":{}"#, self.user_id);
        self.json("checkout", "info", "order received", &order);
        let left = self.random.below(120);
        let warehouse = self.pick(&["leipzig", "lyon", "malmo"]);
        let (level, message) = if left < 5 { ("warn", "stock is low") } else { ("info", "items reserved") };
        self.logfmt("inventory", level, message, &format!("sku={sku} warehouse={warehouse} left={left}"));
        match self.pay(&id, &total) {
            201 => {
                self.json("checkout", "info", "order placed", &order);
                self.confirm(&id);
                201
            }
            402 => {
                self.json("checkout", "warn", "order was not paid", &order);
                402
            }
            status => {
                self.json(
                    "checkout",
                    "error",
                    "order failed",
                    &format!(r#"{order},"error":"payments answered {status}""#),
                );
                502
            }
        }
    }

    fn pay(&mut self, order_id: &str, amount: &str) -> u16 {
        let is_new = self.chance(if self.is_in_incident { 75 } else { 3 });
        let payment = format!(
            r#""version":"{}","provider":"{}","region":"{}","order_id":"{order_id}","amount":{amount},"currency":"EUR""#,
            if is_new { "2.4.0" } else { "2.3.7" },
            self.pick(&["cardline", "paywave", "bankly"]),
            self.pick(&["eu-west", "eu-north", "us-east"]),
        );
        let (status, level, message, error, attempts) = if is_new && self.is_in_incident {
            (500, "error", "card token could not be decrypted", r#","error":"unknown key id vault-2""#, 3)
        } else if self.chance(2) {
            (504, "error", "provider did not answer", r#","error":"context deadline exceeded""#, 1)
        } else if self.chance(5) {
            (402, "warn", "card declined", r#","error":"insufficient funds""#, 1)
        } else {
            (201, "info", "payment captured", "", 1)
        };
        for _ in 0..attempts {
            let millis = self.wait(60..250);
            self.json("payments", level, message, &format!(r#"{payment},"duration_ms":{millis}{error}"#));
        }
        status
    }

    fn confirm(&mut self, order_id: &str) {
        let time = self.clock("%Y-%m-%d %H:%M:%S%.3f");
        let id = &self.request_id;
        let text = if self.chance(6) {
            format!(
                "{time} ERROR [{id}] OrderMails - Cannot send the confirmation of {order_id}\n{STACK_TRACE}"
            )
        } else {
            format!(
                "{time} INFO  [{id}] OrderMails - Sent the confirmation of {order_id} to user {}",
                self.user_id
            )
        };
        self.write("mailer", None, text);
    }

    fn json(&mut self, service: &'static str, level: &str, message: &str, fields: &str) {
        let ids = format!(r#""request_id":"{}","trace_id":"{}""#, self.request_id, self.trace_id);
        self.write(service, None, format!(r#"{{"level":"{level}","msg":"{message}",{fields},{ids}}}"#));
    }

    fn logfmt(&mut self, service: &'static str, level: &str, message: &str, fields: &str) {
        let ids = format!("request_id={} trace_id={}", self.request_id, self.trace_id);
        self.write(service, None, format!(r#"level={level} msg="{message}" {fields} {ids}"#));
    }

    fn write(&mut self, service: &'static str, level: Option<&'static str>, text: String) {
        self.wait(0..2);
        let pod = self.random.below(2);
        let trace_id = self.trace_id.clone();
        self.lines.push(Line { service, pod, time: self.time, text, trace_id, level });
    }

    /// Lets some milliseconds pass, and returns them.
    fn wait(&mut self, millis: Range<u64>) -> u64 {
        let millis = millis.start + self.random.below(millis.end - millis.start);
        self.time =
            self.time.plus(Span::from_nanos((millis * 1_000_000 + 1 + self.random.below(999_999)) as i64));
        millis
    }

    fn clock(&self, format: &str) -> String {
        jiff::Timestamp::from_millisecond(self.time.millis()).unwrap_or_default().strftime(format).to_string()
    }

    fn chance(&self, percent: u64) -> bool {
        self.random.below(100) < percent
    }

    fn pick(&self, choices: &[&'static str]) -> &'static str {
        choices[self.random.below(choices.len() as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_incident_stands_out() {
        let started = Timestamp::from_secs(1_800_000_000);
        let lines = Shop::new(1, started).run_until(started);
        assert!((15_000..40_000).contains(&lines.len()), "{}", lines.len());
        let count = |minutes: Range<i64>, text: &str| {
            let ago = |minutes| started.minus(Span::from_mins(minutes));
            let during =
                lines.iter().filter(|line| (ago(minutes.end)..ago(minutes.start)).contains(&line.time));
            during.filter(|line| line.service == "payments" && line.text.contains(text)).count()
        };
        let errors = count(5..9, r#""level":"error""#);
        let broken = count(5..9, "be decrypted");
        assert!(broken > 300 && broken * 100 > errors * 95, "{broken} of {errors}");
        assert_eq!(count(9..26 * 60, "be decrypted") + count(0..4, "be decrypted"), 0);
        assert!(count(9..26 * 60, "2.4.0") * 15 < count(9..26 * 60, "2.3.7"));
        // Other patterns must not look more frequent than yesterday.
        assert!(count(24 * 60..24 * 60 + 15, "captured") * 2 > count(0..15, "captured"));
        for line in lines.iter().filter(|line| line.text.starts_with('{')) {
            serde_json::from_str::<serde_json::Value>(&line.text).unwrap();
        }
    }
}
