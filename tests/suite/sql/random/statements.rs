//! Random statements whose result does not depend on the order of the rows.

use larch_types::Timestamp;
use rand::RngExt;
use rand::rngs::StdRng;

use super::data::{self, NAMES};
use super::pick;

const OTHER_NAMES: [&str; 6] = ["a->>'b'", "a", "msg", "line", "service_name", "nowhere"];
const COMPARISONS: [&str; 8] = ["=", "=", "=", "<>", "<", "<=", ">", ">="];
const NUMBERS: [&str; 7] = ["0", "1", "-1", "2.5", "7", "200", "1000"];
const LIKE: [&str; 14] = [
    "%ann%",
    "ann",
    "A_n",
    "%REFUSED%",
    "%in ref%",
    "%éclair%",
    "%kelvin%",
    "%",
    "",
    "1%",
    "%100%",
    "%\"ann\"%",
    "%two_lines%",
    "%s%p%",
];
const REGEXES: [&str; 10] =
    ["ann", "^ann$", "Refused|shop", r"^\d+$", "(?i)éclair", "kelvin", "^$", "two.lines", r"a\\b", ".*"];
const LOG_QUERIES: [&str; 4] = [
    r#"{service_name=~"s1.*"}"#,
    r#"{service_name=~".+", app=""} |= "ann""#,
    r#"{service_name=~".+"} | json | n > 1"#,
    r#"{service_name=~".+"} != "shop" | logfmt | user != "ann""#,
];
const BUCKETS: [&str; 8] = [
    "time(30m)",
    "time(7h)",
    "time(1d)",
    "date_bin(INTERVAL '90 minutes', timestamp)",
    "date_bin(2h, timestamp, TIMESTAMP '2020-01-01 00:10:00')",
    "date_trunc('hour', timestamp)",
    "date_trunc('week', timestamp)",
    "date_part('hour', timestamp)",
];

pub(super) struct Statement {
    pub(super) text: String,
    /// The first column is a sorted time, and a limit may cut through rows with equal times.
    pub(super) is_page: bool,
}

pub(super) struct Writer {
    pub(super) random: StdRng,
    /// The rows begin here.
    pub(super) start: Timestamp,
}

impl Writer {
    pub(super) fn statement(&mut self) -> Statement {
        let (with, source) = self.source();
        let from = format!("FROM {source}{}", self.filter(source == "logs"));
        let kind = self.random.random_range(0..16);
        let select = match kind {
            0 | 1 => format!("SELECT timestamp, {} {from}", self.columns("c", Self::value)),
            2 => format!("SELECT * {from}"),
            3 => format!("SELECT DISTINCT {} {from}", self.columns("c", Self::key)),
            4..=6 => self.page(&from),
            7 => format!("SELECT count(*) FROM (SELECT {} {from} LIMIT {})", self.name(), self.limit()),
            8 => self.two_scans(&from),
            9 | 10 => format!("SELECT {} {from}", self.columns("v", Self::aggregate)),
            _ => self.groups(&from),
        };
        Statement { text: format!("{with}{select}"), is_page: matches!(kind, 4..=6) }
    }

    fn source(&mut self) -> (String, String) {
        match self.random.random_range(0..10) {
            0 => (String::new(), format!("(SELECT * FROM logs{})", self.filter(true))),
            1 => (format!("WITH part AS (SELECT * FROM logs{}) ", self.filter(true)), "part".to_owned()),
            // An outer condition must not move below the limit.
            2 => {
                let order = "timestamp DESC, service_name, line::text";
                (String::new(), format!("(SELECT * FROM logs ORDER BY {order} LIMIT 300) newest"))
            }
            _ => (String::new(), "logs".to_owned()),
        }
    }

    fn filter(&mut self, is_on_logs: bool) -> String {
        let mut conditions = Vec::new();
        for _ in 0..self.pick(&[0, 1, 1, 1, 2]) {
            conditions.push(self.condition(2));
        }
        if self.random.random_ratio(1, 3) {
            conditions.push(self.time_bound());
        }
        if is_on_logs && self.random.random_ratio(1, 12) {
            conditions.push(format!("logql('{}')", self.pick(&LOG_QUERIES)));
        }
        if is_on_logs && self.random.random_ratio(1, 6) {
            let place = self.pick(&["label", "meta", "field"]);
            let name = self.pick(&NAMES);
            let test = self.pick(&["= 'ann'", "IS NULL", "IS NOT NULL", "<> 'ann'", "> 0"]);
            conditions.push(format!("{place}('{name}') {test}"));
        }
        if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) }
    }

    fn page(&mut self, from: &str) -> String {
        let columns = self.columns("c", Self::value);
        let direction = self.pick(&["", " DESC"]);
        let limit = self.limit();
        let offset = self.pick(&["", "", " OFFSET 3", " OFFSET 150"]);
        format!("SELECT timestamp, {columns} {from} ORDER BY timestamp{direction} LIMIT {limit}{offset}")
    }

    fn groups(&mut self, from: &str) -> String {
        let first = self.key();
        let values = self.columns("v", Self::aggregate);
        let having = self.pick(&["", "", " HAVING count(*) > 3", " HAVING max(n) > 1"]);
        match self.key() {
            second if second != first && self.random.random() => {
                format!("SELECT {first} AS k1, {second} AS k2, {values} {from} GROUP BY k1, k2{having}")
            }
            _ => format!("SELECT {first} AS k, {values} {from} GROUP BY k{having}"),
        }
    }

    fn two_scans(&mut self, from: &str) -> String {
        let name = self.name();
        let other = format!("FROM logs{}", self.filter(true));
        let left = format!("SELECT {name} AS k {from}");
        let right = format!("SELECT {name} AS k {other}");
        match self.random.random_range(0..4) {
            0 => format!("SELECT k, count(*) FROM ({left} UNION ALL {right}) GROUP BY k"),
            1 => format!("{left} EXCEPT {right}"),
            2 => format!("SELECT k, count(*) FROM ({left}) WHERE k IN ({right}) GROUP BY k"),
            _ => format!(
                "SELECT x.k, count(*), count(y.k) FROM ({left}) x \
                 LEFT JOIN (SELECT DISTINCT k FROM ({right})) y ON x.k = y.k GROUP BY x.k"
            ),
        }
    }

    fn columns(&mut self, prefix: &str, column: fn(&mut Self) -> String) -> String {
        let count = self.random.random_range(1..=3);
        Vec::from_iter((0..count).map(|number| format!("{} AS {prefix}{number}", column(self)))).join(", ")
    }

    fn key(&mut self) -> String {
        if self.random.random_ratio(1, 3) { self.pick(&BUCKETS).to_owned() } else { self.value() }
    }

    fn value(&mut self) -> String {
        let name = self.name();
        match self.random.random_range(0..12) {
            0 => format!("lower({name})"),
            1 => format!("coalesce({name}, {})", self.name()),
            2 => format!("{name}::int"),
            3 => format!("CASE WHEN {} THEN {name} ELSE 'other' END", self.condition(1)),
            4 => format!("({})", self.condition(0)),
            _ => name.to_owned(),
        }
    }

    fn aggregate(&mut self) -> String {
        let name = self.name();
        let function = self.pick(&["sum", "avg", "min", "max", "count"]);
        let call = match self.random.random_range(0..14) {
            0..=2 => "count(*)".to_owned(),
            3 => format!("count(DISTINCT {name})"),
            4 => format!("{function}(DISTINCT {name})"),
            5 => format!("{function}(CASE WHEN {} THEN 1 END)", self.condition(1)),
            6 => format!("{function}(CASE WHEN {} THEN {name}::float ELSE 0 END)", self.condition(0)),
            7 => format!("{function}({name} * 2 + 1)"),
            8 => format!("{}(timestamp)", self.pick(&["min", "max"])),
            9 => format!("{}({name}::text)", self.pick(&["min", "max"])),
            10 => format!("percentile({name}, {})", self.pick(&[0, 50, 95])),
            _ => format!("{function}({name})"),
        };
        if self.random.random_ratio(1, 5) {
            format!("{call} FILTER (WHERE {})", self.condition(1))
        } else {
            call
        }
    }

    fn condition(&mut self, depth: usize) -> String {
        match self.random.random_range(0..8) {
            0 if depth > 0 => format!("({} AND {})", self.condition(depth - 1), self.condition(depth - 1)),
            1 if depth > 0 => format!("({} OR {})", self.condition(depth - 1), self.condition(depth - 1)),
            2 if depth > 0 => format!("NOT ({})", self.condition(depth - 1)),
            _ => self.test(),
        }
    }

    fn test(&mut self) -> String {
        let name = self.name();
        let not = self.pick(&["", "", "NOT "]);
        let operator = self.pick(&COMPARISONS);
        let text = self.text();
        let number = self.pick(&NUMBERS);
        let searched = self.pick(&[name, "line", "message"]);
        match self.random.random_range(0..24) {
            0..=3 => format!("{name} {operator} {text}"),
            4..=6 => format!("{name} {operator} {number}"),
            7 | 8 => {
                format!("{name} {not}IN ({text}, {}, {})", self.text(), self.pick(&["'ann'", "''", "NULL"]))
            }
            9 => format!("{name} {not}IN ({number}, 1)"),
            10 => format!("{name} IS {not}NULL"),
            11 => format!("{not}has({name})"),
            12..=14 => format!("{searched} {not}LIKE '{}'", self.pick(&LIKE)),
            15 | 16 => format!("{searched} {} '{}'", self.pick(&["~", "~*", "!~"]), self.pick(&REGEXES)),
            17 => format!("{name} {not}BETWEEN {number} AND 200"),
            18 => format!("{not}{name}{}", self.pick(&["", " = true", " = false"])),
            19 => format!("{number} {operator} {name}{}", self.pick(&["", "::int", " / 2"])),
            20 => format!("{name} {operator} {}", self.name()),
            21 => format!("({name} IS {not}DISTINCT FROM {text})"),
            22 => format!(
                "{} {operator} {text}",
                self.pick(&["coalesce(X, 'ann')", "lower(X)"]).replace('X', name)
            ),
            _ => self.time_bound(),
        }
    }

    fn time_bound(&mut self) -> String {
        let first = data::time(&mut self.random, self.start);
        let second = data::time(&mut self.random, self.start);
        match self.random.random_range(0..8) {
            0 => format!("timestamp BETWEEN '{}' AND '{}'", first.min(second), first.max(second)),
            1 => format!("'{first}' {} timestamp", self.pick(&COMPARISONS)),
            2 => format!("timestamp + 1h > '{first}'"),
            _ => format!("timestamp {} '{first}'", self.pick(&COMPARISONS[2..])),
        }
    }

    fn name(&mut self) -> &'static str {
        if self.random.random_ratio(1, 6) { self.pick(&OTHER_NAMES) } else { self.pick(&NAMES) }
    }

    fn text(&mut self) -> String {
        format!("'{}'", data::text(&mut self.random).replace('\'', "''"))
    }

    fn limit(&mut self) -> usize {
        self.pick(&[0, 1, 10, 10, 100, 2000])
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        pick(&mut self.random, choices)
    }
}
