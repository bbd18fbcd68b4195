//! The workload `dense`: 100 busy streams over a day, without structured metadata.
//!
//! Half of the streams have the plain text of ten programs. The others log requests with unique trace ids, as flat JSON or
//! as logfmt. Each push has a burst of rows from eight streams.

use std::ops::Range;

use super::random::Random;
use super::row::{Pairs, Row};

/// Lines in one push.
pub(super) const BATCH_BYTES: usize = 750 << 10;

const STREAMS: usize = 100;
const STREAMS_PER_BATCH: usize = 8;

/// More rows than any batch has.
const MAX_ROWS: u64 = 20_000;
const MAX_GAP_NANOS: u64 = 400_000;

const WORDS: [&str; 24] = [
    "index", "journal", "ticket", "block", "mirror", "zone", "folder", "runner", "topic", "lock", "channel",
    "device", "backup", "account", "marker", "hash", "message", "network", "limit", "proxy", "store",
    "record", "receipt", "bundle",
];
const USERS: [&str; 16] = [
    "abe", "bea", "cleo", "dominik", "edda", "farid", "greta", "hugo", "ida", "jo", "kemal", "lars", "maud",
    "nell", "otto", "priya",
];

/// A program that runs on five hosts. [`expand`] explains the placeholders.
struct Program {
    job: &'static str,
    prefix: &'static str,
    messages: &'static [&'static str],
}

const PROGRAMS: [Program; 10] = [
    Program {
        job: "openssh",
        prefix: "Oct  1 <clock> gateway sshd[<30000>]: ",
        messages: &[
            "Failed password for invalid user <user> from <public> port <61000> ssh2",
            "Disconnected from <public> [preauth]",
            "pam_unix(sshd:session): session closed for user <user> on pts/0",
            "Accepted publickey for <user> from <private> port <61000> ssh2: RSA SHA256:<hex20>",
        ],
    },
    Program {
        job: "linux",
        prefix: "Oct  1 <clock> host<9> ",
        messages: &[
            "kernel: [<99999>.<1000000>] nvme0: queue is ready, 8 poll queues",
            "CRON[<30000>]: (root) CMD (/opt/<word>/cleanup --days <9>)",
            "systemd[1]: Removed slice <90000> of user <user>.",
            "login(pam_unix)[<30000>]: authentication failure; logname= uid=0 euid=0 tty=tty<5> rhost=<public> user=admin",
        ],
    },
    Program {
        job: "apache",
        prefix: "[Thu Oct 01 <clock> 2026] [<lvl>] ",
        messages: &[
            "[client <public>] script not found: /var/www/<word>/<word>.cgi",
            "proxy worker is in error state <9>",
            "child process <9999> has taken slot <20> of the table",
        ],
    },
    Program {
        job: "nginx",
        prefix: "<public> - - [01/Oct/2026:<clock> +0000] ",
        messages: &[
            "\"<GET|GET|POST> /<word>/<word>?id=<100000> HTTP/1.1\" <200|200|200|304|404|500|502> <90000> \"-\" \
                     \"Mozilla/5.0 (X11; Linux aarch64) Gecko/2020<9999>\" 0.<400>",
        ],
    },
    Program {
        job: "kafka",
        prefix: "[2026-10-01 <clock>,<millis>] <INFO|INFO|INFO|WARN|ERROR> ",
        messages: &[
            "[Log partition=<word>-<48>, dir=/disk] Deleted segment with base offset <1000000000> after <40> ms. \
             (kafka.<log|server|cluster>.<LogCleaner|ReplicaFetcher|GroupMetadata>)",
            "[GroupCoordinator <9>]: Member has left group <word>-<word> in state Stable during generation <900> \
             (kafka.<log|server|cluster>.<LogCleaner|ReplicaFetcher|GroupMetadata>)",
            "Error in the response with correlation id <1000000> : {<word>=NOT_LEADER_OR_FOLLOWER} \
             (kafka.<log|server|cluster>.<LogCleaner|ReplicaFetcher|GroupMetadata>)",
        ],
    },
    Program {
        job: "postgres",
        prefix: "2026-10-01 <clock>.<millis> UTC [<30000>] <user>@stock ",
        messages: &[
            "LOG:  duration: <40>.<1000> ms  statement: UPDATE <word> SET seen = true WHERE id = <1000000>",
            "ERROR:  null value violates the not-null constraint of \"<word>_id\"",
            "LOG:  restartpoint complete: wrote <9000> buffers (<50>.<10>%); 1 WAL file(s) recycled",
        ],
    },
    Program {
        job: "hdfs",
        prefix: "261001 <clock> <9000> INFO dfs.<DataNode$BlockReceiver|FSNamesystem|DataNode$DataTransfer>: ",
        messages: &[
            "Responder <3> has verified block blk_<1000000000000000000> completely",
            "BLOCK* NameSystem.allocateBlock: replica on <private>:50010 is listed for blk_<1000000000000000000> size <67108864>",
            "Sending block blk_<1000000000000000000> src: /<private>:<61000> dest: /<private>:50010",
        ],
    },
    Program {
        job: "java",
        prefix: "2026-10-01 <clock>.<millis> ",
        messages: &[
            " INFO <9> --- [http-nio-8080-exec-<20>] c.mall.<word>.<word>Manager : Finished <word> <hex8> in <900> ms",
            "ERROR <9> --- [background-<4>] c.mall.<word>.<word>Task : Task has been aborted\n\
             java.lang.IllegalStateException: <word> <9999> is in use\n\
             \tat c.mall.<word>.<word>List.remove(<word>List.java:<900>)\n\
             \tat java.base/java.lang.Thread.run(Thread.java:1575)",
        ],
    },
    Program {
        job: "k8s",
        prefix: "<I|I|I|W|E>1001 <clock>.<1000000>       <9> <word>.go:<900>] ",
        messages: &[
            "\"Container status has changed\" pod=\"<word>/<word>-<hex10>\" \
             event={\"ID\":\"<hex32>\",\"Type\":\"ContainerRunning\"}",
            "\"Probe failed\" probeType=\"Liveness\" pod=\"<word>/<word>-<hex5>\" \
             output=\"the endpoint returned the status <500|503>\"",
        ],
    },
    Program {
        job: "redis",
        prefix: "<9>:M 01 Oct 2026 <clock>.<millis> * ",
        messages: &[
            "<9999> changes in 300 seconds. Saving...",
            "Background AOF rewrite by pid <99999>",
            "Replica is in sync",
            "Fork CoW for AOF: current <90> MB, peak <90> MB, average <90> MB",
        ],
    },
];

const JSON_APPS: [&str; 4] = ["checkout", "payments", "search", "gateway"];
const LOGFMT_APPS: [&str; 3] = ["auth", "billing", "mailer"];

/// The rows of one stream in one push.
struct Burst {
    stream: usize,
    labels: Pairs,
    time: u64,
}

pub(super) fn batch(random: &Random, times: Range<u64>) -> Vec<Row> {
    let mut bursts: Vec<Burst> = Vec::new();
    // A burst occurs here two to nine times, so that some get more rows than others.
    let mut turns = Vec::new();
    while bursts.len() < STREAMS_PER_BATCH {
        let stream = random.below(STREAMS);
        if bursts.iter().all(|burst| burst.stream != stream) {
            turns.extend(std::iter::repeat_n(bursts.len(), 2 + random.below(8)));
            bursts.push(Burst { stream, labels: labels(stream), time: times.start });
        }
    }
    let max_gap = MAX_GAP_NANOS.min((times.end - times.start) / MAX_ROWS);
    let mut rows = Vec::new();
    let mut bytes = 0;
    while bytes < BATCH_BYTES {
        let burst = &mut bursts[random.pick(&turns)];
        burst.time += 1 + random.below(max_gap as usize) as u64;
        let mut row = Row { time: burst.time, labels: burst.labels.clone(), ..Row::default() };
        let line = match burst.stream {
            0..50 => {
                let Program { prefix, messages, .. } = PROGRAMS[burst.stream / 5];
                expand(random, &mut row, prefix) + expand(random, &mut row, random.pick(messages)).as_str()
            }
            50..82 => json_line(random, &mut row),
            _ => logfmt_line(random, &mut row),
        };
        bytes += line.len();
        rows.push(Row { line, ..row });
    }
    rows
}

fn labels(stream: usize) -> Pairs {
    let (names, owner, replica, namespace) = match stream {
        0..50 => (["job", "host"], PROGRAMS[stream / 5].job, stream % 5, None),
        50..82 => (["app", "pod"], JSON_APPS[(stream - 50) / 8], (stream - 50) % 8, Some("shop")),
        _ => (["app", "pod"], LOGFMT_APPS[(stream - 82) / 6], (stream - 82) % 6, Some("core")),
    };
    let env = if replica == 0 { "staging" } else { "prod" };
    let mut labels =
        vec![(names[0], owner.to_owned()), (names[1], format!("{owner}-{replica}")), ("env", env.to_owned())];
    labels.extend(namespace.map(|namespace| ("namespace", namespace.to_owned())));
    labels
}

/// Returns the level and the status of a request.
fn draw_outcome(random: &Random) -> (&'static str, u16) {
    match random.below(10) {
        0 => ("error", 502),
        1 => ("warn", 404),
        _ => ("info", 200),
    }
}

fn json_line(random: &Random, row: &mut Row) -> String {
    let (level, status) = draw_outcome(random);
    let message = if status == 200 { "request succeeded" } else { "request failed: upstream timeout" };
    row.level = level;
    format!(
        "{{\"level\":\"{level}\",\"msg\":\"{message}\",{},\"status\":{},\"duration_ms\":{},\"bytes\":{},\"user_id\":{},\
         \"client_ip\":\"{}\",\"trace_id\":\"{}\",\"request_id\":\"req-{}\"}}",
        expand(
            random,
            row,
            r#""method":"<GET|POST|PUT>","path":"/api/v1/<orders|users|cart|search>/<5000>""#
        ),
        row.field("status", status),
        row.field("duration_ms", format!("{:.2}", random.latency(20.0))),
        random.below(90_000),
        row.field("user_id", random.below(20_000)),
        expand(random, row, "<private>"),
        row.field("trace_id", random.hex(32)),
        random.below(1_000_000_000),
    )
}

/// The row gets no fields, because the queries parse these streams as JSON.
fn logfmt_line(random: &Random, row: &mut Row) -> String {
    let (level, status) = draw_outcome(random);
    let message = if status == 200 { "request handled" } else { "request failed" };
    let caller = expand(random, row, "<word>.go:<400>");
    format!(
        r#"ts={}Z level={level} caller={caller} msg="{message}" method={} status={status} duration={:.2}ms org={} traceID={}"#,
        row.date_time('T', 3),
        random.pick(&["GET", "POST"]),
        random.latency(7.4),
        random.below(500),
        random.hex(32),
    )
}

/// Fills in placeholders: `<500>` is a number below 500, `<hex8>` has eight digits, and `<a|b>` is one of the two.
fn expand(random: &Random, row: &mut Row, template: &str) -> String {
    let mut text = String::with_capacity(2 * template.len());
    let mut rest = template;
    while let Some((literal, tail)) = rest.split_once('<')
        && let Some((name, tail)) = tail.split_once('>')
    {
        let value = match name {
            "clock" => row.clock(),
            "millis" => format!("{:03}", row.time / 1_000_000 % 1000),
            "lvl" => row.field("lvl", random.pick(&["notice", "error", "error", "warn"])),
            "word" => random.pick(&WORDS).to_owned(),
            "user" => random.pick(&USERS).to_owned(),
            "private" => format!("10.{}.{}.{}", random.below(4), random.below(64), 1 + random.below(254)),
            "public" => {
                let network = random.pick(&[37, 88, 176, 212]);
                format!("{network}.{}.{}.{}", random.below(256), random.below(256), 1 + random.below(254))
            }
            _ => match (name.strip_prefix("hex"), name.trim_start_matches("hex").parse::<usize>()) {
                (Some(_), Ok(len)) => random.hex(len),
                (None, Ok(bound)) => random.below(bound).to_string(),
                _ => random.pick(&name.split('|').collect::<Vec<_>>()).to_owned(),
            },
        };
        text.push_str(literal);
        text.push_str(&value);
        rest = tail;
    }
    text + rest
}
