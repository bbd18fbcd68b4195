//! The format of chains: signed lines, the names of their files, and checkpoints.
//!
//! ```text
//! .access/audit/<day>/<chain>-<seq>     the records of a chain from the number seq on, one a line
//! .access/audit/checkpoints/<chain>     the last record that was uploaded
//!
//! {"time":…,"event":"request",…,"process":"larch-0","chain":"01J…","seq":7,"prev":"<mac of 6>","mac":"<32 digits>"}
//! ```
//!
//! Each start of a process begins a chain. `mac` is the HMAC-SHA-256 of the line before `,"mac"`, cut to 128 bits. The
//! first record in a file names the file before it as `after`, so that a gap tells what is missing and how old it was.

use std::fmt;
use std::str::FromStr;

use larch_store::{AUDIT_CHECKPOINTS, Key};
use larch_types::{Day, FactId};
use ring::hmac;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use subtle::ConstantTimeEq;

use crate::secrets::{Purpose, Secrets};

pub(super) const FOLDER: &str = "audit";

const MAC_FIELD: &str = r#","mac":""#;

/// Sorts by time, and has no meaning besides.
pub(super) type ChainId = FactId;

/// A file of records, on the disk or in the store. Those of one chain sort in the order of their records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId {
    pub(super) day: Day,
    pub(super) chain: ChainId,
    /// The number of its first record. A chain begins with 1.
    pub(super) first: u64,
}

/// The end of a chain that is being written.
pub(super) struct Chain {
    id: ChainId,
    /// A JSON string.
    process: String,
    last: u64,
    mac: String,
    file: Option<FileId>,
    /// The previous file, until a record has named it.
    after: Option<FileId>,
}

/// The fields of a record that verification needs.
#[derive(Deserialize)]
pub(super) struct Link {
    pub(super) time: String,
    pub(super) event: String,
    pub(super) process: String,
    pub(super) chain: String,
    pub(super) seq: u64,
    pub(super) prev: String,
    pub(super) mac: String,
    pub(super) after: Option<String>,
    pub(super) count: Option<u64>,
    pub(super) keeps_from: Option<String>,
}

/// States that a chain has at least the records up to `last`, so that its end cannot be cut off.
#[derive(Deserialize)]
pub(super) struct Checkpoint {
    /// The file of that record.
    pub(super) checkpoint: String,
    pub(super) last: u64,
}

/// The keys that verify lines.
pub(super) struct Keys(Vec<hmac::Key>);

impl FileId {
    pub(super) fn key(self) -> Key {
        Key::access(&[FOLDER, &self.day.to_string(), &format!("{}-{:012}", self.chain, self.first)])
    }

    pub(super) fn name_on_disk(self) -> String {
        self.to_string().replace('/', "-") + ".jsonl"
    }

    pub(super) fn of_name_on_disk(name: &str) -> Option<Self> {
        name.strip_suffix(".jsonl")?.replacen('-', "/", 1).parse().ok()
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}-{:012}", self.day, self.chain, self.first)
    }
}

impl FromStr for FileId {
    type Err = ();

    /// Accepts only the canonical text, so that a file has one name.
    fn from_str(text: &str) -> Result<Self, ()> {
        let (day, rest) = text.split_once('/').ok_or(())?;
        let (chain, first) = rest.split_once('-').ok_or(())?;
        let day = day.parse().map_err(drop)?;
        let chain = chain.parse().map_err(drop)?;
        let file = Self { day, chain, first: first.parse().map_err(drop)? };
        if file.to_string() == text { Ok(file) } else { Err(()) }
    }
}

impl Chain {
    pub(super) fn new(id: ChainId, process: &str) -> Self {
        Self { id, process: json!(process).to_string(), last: 0, mac: String::new(), file: None, after: None }
    }

    /// The file that would begin with the next record. Its day does not go back when the clock does.
    pub(super) fn next_file(&self, today: Day) -> FileId {
        FileId {
            day: self.file.map_or(today, |file| file.day.max(today)),
            chain: self.id,
            first: self.last + 1,
        }
    }

    pub(super) fn begin_file(&mut self, file: FileId) {
        self.after = self.file.replace(file);
    }

    /// Makes the next line, without its line break, from a JSON object that has fields.
    pub(super) fn sign(&mut self, key: &hmac::Key, record: &str) -> String {
        self.last += 1;
        let Self { id, process, last, mac, .. } = &*self;
        let fields = record.strip_suffix('}').unwrap_or(record);
        let mut text = format!(r#"{fields},"process":{process},"chain":"{id}","seq":{last},"prev":"{mac}""#);
        if let Some(after) = self.after.take() {
            text += &format!(r#","after":"{after}""#);
        }
        self.mac = mac_of(key, &text);
        text.extend([MAC_FIELD, &self.mac, "\"}"]);
        text
    }
}

impl Checkpoint {
    pub(super) fn key(chain: ChainId) -> Key {
        Key::access(&[FOLDER, AUDIT_CHECKPOINTS, &chain.to_string()])
    }

    pub(super) fn sign(key: &hmac::Key, file: FileId, last: u64) -> String {
        let text = format!(r#"{{"checkpoint":"{file}","last":{last}"#);
        format!("{text}{MAC_FIELD}{}\"}}", mac_of(key, &text))
    }
}

impl Keys {
    pub(super) fn new(secrets: &Secrets) -> Self {
        Self(
            secrets
                .accepted_keys(Purpose::Audit)
                .iter()
                .map(|key| hmac::Key::new(hmac::HMAC_SHA256, key))
                .collect(),
        )
    }

    /// Parses a line. `None` unless one of the keys has signed it.
    pub(super) fn open<T: DeserializeOwned>(&self, line: &[u8]) -> Option<T> {
        let (text, mac) = std::str::from_utf8(line).ok()?.strip_suffix("\"}")?.rsplit_once(MAC_FIELD)?;
        let is_signed =
            self.0.iter().any(|key| bool::from(mac_of(key, text).as_bytes().ct_eq(mac.as_bytes())));
        is_signed.then(|| serde_json::from_slice(line).ok())?
    }
}

pub(super) fn signing_key(secrets: &Secrets) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &secrets.current_key(Purpose::Audit))
}

/// The lines of a file, without their line breaks.
pub(super) fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    bytes.split_inclusive(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\n").unwrap_or(line))
}

fn mac_of(key: &hmac::Key, text: &str) -> String {
    let tag = hmac::sign(key, text.as_bytes());
    let number = tag.as_ref().iter().take(16).fold(0, |number: u128, byte| (number << 8) | u128::from(*byte));
    format!("{number:032x}")
}
