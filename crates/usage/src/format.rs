//! The bytes of an object with usage: lines of JSON, compressed by zstd with a checksum.
//!
//! ```text
//! {"version":1,"revision":7}
//! {"tenant":"shop","stored":[["checkout","ci (3f9c)",1200,10]],"dropped":[],"scanned":[],"labelled":[],"queries":[]}
//! ```

use std::io::{self, BufRead, BufReader, Read, Write};

use larch_role::{Amount, DayUsage, OTHER_TENANTS, QueryCost, QueryName, TenantUsage, UsageItem};
use serde::{Deserialize, Serialize};

const VERSION: u32 = 1;
/// The limits of `DayUsage` allow about 25 MB for a tenant and 400 MB for all, if each character needs an escape.
const MAX_LINE_BYTES: u64 = 32 << 20;
const MAX_TEXT_BYTES: u64 = 512 << 20;
/// A process compresses its object every minute, so speed matters more than size.
const LEVEL: i32 = 1;
/// The level above uses a window of 512 KB.
const MAX_WINDOW_LOG: u32 = 23;

#[derive(Debug, Default, PartialEq)]
pub(crate) struct Content {
    /// Grows with each write of a part. It is 0 in a sum.
    pub(crate) revision: u64,
    pub(crate) tenants: Vec<(String, TenantUsage)>,
}

/// The reason why an object cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Damage {
    #[error("cannot decompress it: {0}")]
    Compression(#[from] io::Error),
    /// Without the parser's text, which can quote the names of another tenant.
    #[error("a line is not the expected JSON")]
    Json,
    #[error("it is too large")]
    TooLarge,
    #[error(
        "it has version {0}, but this program reads only version {VERSION}: use the build of Larch that wrote it"
    )]
    Version(u32),
}

#[derive(Serialize, Deserialize)]
struct Header {
    version: u32,
    /// Another version may lack it.
    #[serde(default)]
    revision: u64,
}

/// Each entry has its names, its bytes, and its number of lines or runs.
#[derive(Default, Serialize, Deserialize)]
struct TenantLine {
    /// Comes first, so that a reader can skip the line without parsing it.
    tenant: String,
    stored: Vec<(String, String, u64, u64)>,
    dropped: Vec<(String, String, String, u64, u64)>,
    scanned: Vec<(String, String, u64, u64)>,
    labelled: Vec<(String, String, u64, u64)>,
    /// Ends with the milliseconds of all runs.
    queries: Vec<(String, String, u64, u64, u64)>,
}

pub(crate) fn encode(usage: &DayUsage, revision: u64) -> io::Result<Vec<u8>> {
    let mut out = zstd::Encoder::new(Vec::new(), LEVEL)?;
    out.include_checksum(true)?;
    write_line(&mut out, &Header { version: VERSION, revision })?;
    for (tenant, usage) in usage.tenants() {
        write_line(&mut out, &TenantLine::new(tenant, usage))?;
    }
    out.finish()
}

/// Returns all tenants, or only the given one and [`OTHER_TENANTS`]. It verifies the whole object in both cases.
pub(crate) fn decode(bytes: &[u8], only: Option<&str>) -> Result<Content, Damage> {
    let mut decoder = zstd::Decoder::with_buffer(bytes)?;
    decoder.window_log_max(MAX_WINDOW_LOG)?;
    decode_text(BufReader::new(decoder), only)
}

/// Fuzz target for objects, and for their text, which the checksum would shield from a fuzzer.
pub fn fuzz_usage(bytes: &[u8]) {
    drop(decode(bytes, None));
    drop(decode_text(bytes, None));
    drop(decode_text(bytes, Some("shop")));
}

/// The text of a valid object, as a seed for [`fuzz_usage`].
pub fn usage_examples() -> Vec<Vec<u8>> {
    let text = r#"{"version":1,"revision":7}
{"tenant":"shop","stored":[["checkout","ci",1200,10]],"dropped":[["checkout","ci","rate_limited",240,2]],"scanned":[["","ruler",9000,3]],"labelled":[["team","pay",1200,10]],"queries":[["{a=\"b\"}","ruler",9000,3,41]]}
"#;
    vec![text.into()]
}

fn decode_text(mut text: impl BufRead, only: Option<&str>) -> Result<Content, Damage> {
    let mut line = Vec::new();
    let mut total = 0;
    let mut read_line = |line: &mut Vec<u8>| {
        line.clear();
        let length = text.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', line)? as u64;
        total += length;
        if length == MAX_LINE_BYTES || total > MAX_TEXT_BYTES {
            Err(Damage::TooLarge)
        } else {
            Ok(length > 0)
        }
    };
    read_line(&mut line)?;
    let Header { version, revision } = serde_json::from_slice(&line).map_err(|_| Damage::Json)?;
    if version != VERSION {
        // Only the checksum at the end tells another version from damage.
        while read_line(&mut line)? {}
        return Err(Damage::Version(version));
    }
    let start_of = |tenant: &str| format!("{{\"tenant\":{},", serde_json::Value::from(tenant));
    let starts = only.map(|tenant| [start_of(tenant), start_of(OTHER_TENANTS)]);
    let mut content = Content { revision, tenants: Vec::new() };
    while read_line(&mut line)? {
        if starts.as_ref().is_none_or(|starts| starts.iter().any(|start| line.starts_with(start.as_bytes())))
        {
            let parsed: TenantLine = serde_json::from_slice(&line).map_err(|_| Damage::Json)?;
            content.tenants.push(parsed.into_usage());
        }
    }
    Ok(content)
}

fn write_line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    out.write_all(&line)
}

impl TenantLine {
    fn new(tenant: &str, usage: &TenantUsage) -> Self {
        let mut line = Self { tenant: tenant.to_owned(), ..Self::default() };
        for (item, &Amount { bytes, count }) in &usage.items {
            match item.clone() {
                UsageItem::Stored { service, key } => line.stored.push((service, key, bytes, count)),
                UsageItem::Dropped { service, key, reason } => {
                    line.dropped.push((service, key, reason, bytes, count));
                }
                UsageItem::Scanned { service, key } => line.scanned.push((service, key, bytes, count)),
                UsageItem::Labelled { label, value } => line.labelled.push((label, value, bytes, count)),
            }
        }
        for (name, cost) in &usage.queries {
            line.queries.push((name.text.clone(), name.key.clone(), cost.bytes, cost.runs, cost.millis));
        }
        line
    }

    fn into_usage(self) -> (String, TenantUsage) {
        let mut usage = TenantUsage::default();
        let mut add = |item, bytes, count| usage.items.entry(item).or_default().add(Amount { bytes, count });
        for (service, key, bytes, count) in self.stored {
            add(UsageItem::Stored { service, key }, bytes, count);
        }
        for (service, key, reason, bytes, count) in self.dropped {
            add(UsageItem::Dropped { service, key, reason }, bytes, count);
        }
        for (service, key, bytes, count) in self.scanned {
            add(UsageItem::Scanned { service, key }, bytes, count);
        }
        for (label, value, bytes, count) in self.labelled {
            add(UsageItem::Labelled { label, value }, bytes, count);
        }
        for (text, key, bytes, runs, millis) in self.queries {
            usage.queries.entry(QueryName { text, key }).or_default().add(QueryCost { bytes, runs, millis });
        }
        (self.tenant, usage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> DayUsage {
        let mut day = DayUsage::default();
        for (tenant, usage) in decode_text(&usage_examples()[0][..], None).unwrap().tenants {
            day.add_tenant(&tenant, usage);
        }
        day
    }

    #[test]
    fn writes_the_documented_text() {
        let text = zstd::decode_all(&encode(&example(), 7).unwrap()[..]).unwrap();
        assert_eq!(String::from_utf8(text), String::from_utf8(usage_examples().remove(0)));
    }

    #[test]
    fn finds_a_tenant_whose_name_begins_another() {
        let mut day = example();
        day.add_tenant("sho", day.tenants()["shop"].clone());
        let content = decode(&encode(&day, 3).unwrap(), Some("sho")).unwrap();
        assert_eq!(
            content,
            Content { revision: 3, tenants: vec![("sho".into(), day.tenants()["sho"].clone())] }
        );
    }

    #[test]
    fn damage_never_changes_a_number() {
        let bytes = encode(&example(), 7).unwrap();
        let whole = decode(&bytes, None).unwrap();
        for place in 0..bytes.len() {
            assert!(decode(&bytes[..place], None).is_err(), "cut at {place}");
            let mut changed = bytes.clone();
            changed[place] ^= 1;
            assert!(decode(&changed, None).ok().is_none_or(|content| content == whole), "bit in {place}");
        }
    }

    #[test]
    fn refuses_other_versions_and_endless_lines() {
        assert!(matches!(decode_text(&br#"{"version":2,"revision":1}"#[..], None), Err(Damage::Version(2))));
        assert!(matches!(decode_text(BufReader::new(io::repeat(b' ')), None), Err(Damage::TooLarge)));
    }

    #[test]
    fn survives_mutations() {
        larch_testkit::fuzz::mutations(&[&usage_examples()[0]], fuzz_usage);
    }
}
