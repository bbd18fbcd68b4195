//! Object keys.
//!
//! ```text
//! <prefix>/<tenant>/seg/<day|wide>/<ulid>.seg
//! <prefix>/<tenant>/cat/<day|wide>/{add,swap,snap}-<ulid>
//! <prefix>/<tenant>/cat/<day|wide>/bad-{add,swap,snap}-<ulid>
//! <prefix>/<tenant>/idx/<day>/{head,<ulid>-<part>}
//! <prefix>/<tenant>/{rules,alerts,deletes,usage,pins}/<part>[/<part>]
//! <prefix>/.nodes/<name>
//! <prefix>/.marks/<name>
//! <prefix>/.usage/<day>/<name>
//! <prefix>/.access/<part>[/<part>...]
//! ```
//!
//! Parts over 250 bytes are split into nested folders (`long_names`).
//!
//! Keys are built from typed values, so a client cannot choose one. Names from listings are untrusted: the parsers
//! accept only names that these functions produce.

use std::fmt;
use std::str::FromStr;

use larch_proto::Partition;
use larch_types::{Day, FactId, SegmentId, TenantId};

/// Kind of a fact in the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FactKind {
    Add,
    Swap,
    Snap,
}

/// Name of a catalog object within its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct FactName {
    pub kind: FactKind,
    pub id: FactId,
}

/// Kinds of small documents outside the data path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DocumentKind {
    Rules,
    /// States of active alerts.
    Alerts,
    Deletes,
    Usage,
    /// Protects objects from deletion for some time.
    Pins,
}

/// Full key of an object, below the store's prefix.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Key {
    tenant: Option<TenantId>,
    path: Box<str>,
}

/// A folder to list, below the store's prefix.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Folder(Box<str>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKey {
    #[error("a document name must have one or two non-empty parts")]
    Parts,
    #[error("a document name has {bytes} bytes, and the limit is {MAX_DOCUMENT_NAME_BYTES}")]
    TooLong { bytes: usize },
}

/// Stores accept keys of at least 1,024 bytes. A tenant takes up to 450 of them, and the prefix needs some. In a local
/// directory, each part is also a file name.
pub const MAX_DOCUMENT_NAME_BYTES: usize = 400;

impl Key {
    pub fn segment(tenant: &TenantId, partition: Partition, id: SegmentId) -> Self {
        Self::new(tenant, &format!("seg/{partition}/{id}.seg"))
    }

    pub fn fact(tenant: &TenantId, partition: Partition, name: FactName) -> Self {
        Self::new(tenant, &format!("cat/{partition}/{name}"))
    }

    /// Key for a damaged fact. Readers do not take it for a fact.
    pub fn set_aside(tenant: &TenantId, partition: Partition, name: FactName) -> Self {
        Self::new(tenant, &format!("cat/{partition}/bad-{name}"))
    }

    pub fn day_index_head(tenant: &TenantId, day: Partition) -> Self {
        Self::new(tenant, &format!("idx/{day}/head"))
    }

    pub fn day_index_part(tenant: &TenantId, day: Partition, id: SegmentId, part: usize) -> Self {
        Self::new(tenant, &format!("idx/{day}/{id}-{part}"))
    }

    /// An object of a day index by its name in [`Folder::day_index`]. `None` for other names.
    pub(crate) fn of_day_index(tenant: &TenantId, day: Partition, name: &str) -> Option<Self> {
        if name == "head" {
            return Some(Self::day_index_head(tenant, day));
        }
        let (id, part) = name.split_once('-')?;
        Some(Self::day_index_part(tenant, day, id.parse().ok()?, part.parse().ok()?))
    }

    /// A segment or fact by its name below the tenant, such as `seg/20260701/<ulid>.seg`. `None` for other names.
    pub fn of_object(tenant: &TenantId, name: &str) -> Option<Self> {
        let mut parts = name.splitn(3, '/');
        let kind = parts.next()?;
        let folder = parts.next()?;
        let rest = parts.next()?;
        let partition: Partition = folder.parse().ok()?;
        match kind {
            "seg" => Some(Self::segment(tenant, partition, parse_segment_name(rest)?)),
            "cat" => Some(Self::fact(tenant, partition, rest.parse().ok()?)),
            _ => None,
        }
    }

    /// The name below the tenant.
    pub fn name(&self) -> &str {
        let path: &str = &self.path;
        path.split_once('/').map_or(path, |(_, name)| name)
    }

    /// Encodes any text into a key.
    pub fn document(tenant: &TenantId, kind: DocumentKind, parts: &[&str]) -> Result<Self, InvalidKey> {
        if !(1..=2).contains(&parts.len()) || parts.iter().any(|part| part.is_empty()) {
            return Err(InvalidKey::Parts);
        }
        let mut path = kind.as_str().to_owned();
        for part in parts {
            path.push('/');
            encode(part, &mut path);
        }
        if path.len() > MAX_DOCUMENT_NAME_BYTES {
            return Err(InvalidKey::TooLong { bytes: path.len() });
        }
        Ok(Self::new(tenant, &path))
    }

    fn new(tenant: &TenantId, rest: &str) -> Self {
        Self { tenant: Some(tenant.clone()), path: format!("{}/{rest}", tenant.key()).into() }
    }

    pub(crate) fn in_registry(name: &str) -> Self {
        Self { tenant: None, path: format!("{}{name}", Folder::nodes()).into() }
    }

    pub(crate) fn mark(name: &str) -> Self {
        Self { tenant: None, path: format!("{}{name}", Folder::marks()).into() }
    }

    /// An object of access control, such as `.access/keys/<id>`. Each part is encoded.
    pub fn access(parts: &[&str]) -> Self {
        Self { tenant: None, path: Folder::access(parts).0 }
    }

    /// An object with the usage of all tenants on one day. The name is encoded.
    pub fn usage(day: Day, name: &str) -> Self {
        Self { tenant: None, path: format!("{}/{day}/{}", Folder::usage().0, encoded(name)).into() }
    }

    /// The tenant that owns the object. Objects in folders that start with a dot have none.
    pub fn tenant(&self) -> Option<&TenantId> {
        self.tenant.as_ref()
    }

    pub fn as_str(&self) -> &str {
        &self.path
    }
}

impl Folder {
    /// Contains one folder per tenant.
    pub fn tenants() -> Self {
        Self("".into())
    }

    /// The node registry. No tenant has this folder, because a dot in its name is encoded.
    pub(crate) fn nodes() -> Self {
        Self(".nodes".into())
    }

    pub(crate) fn marks() -> Self {
        Self(".marks".into())
    }

    /// Contains one folder per day with usage.
    pub fn usage() -> Self {
        Self(".usage".into())
    }

    /// A folder of access control. Each part is encoded.
    pub fn access(parts: &[&str]) -> Self {
        let mut path = ".access".to_owned();
        for part in parts {
            path.push('/');
            encode(part, &mut path);
        }
        Self(path.into())
    }

    /// All objects of a tenant.
    pub fn tenant(tenant: &TenantId) -> Self {
        Self(tenant.key().into())
    }

    pub fn segments(tenant: &TenantId, partition: Partition) -> Self {
        Self(format!("{}/seg/{partition}", tenant.key()).into())
    }

    pub fn facts(tenant: &TenantId, partition: Partition) -> Self {
        Self(format!("{}/cat/{partition}", tenant.key()).into())
    }

    pub fn day_index(tenant: &TenantId, day: Partition) -> Self {
        Self(format!("{}/idx/{day}", tenant.key()).into())
    }

    /// Contains one folder per partition with facts.
    pub fn catalogs(tenant: &TenantId) -> Self {
        Self(format!("{}/cat", tenant.key()).into())
    }

    /// Contains one folder per partition with segments.
    pub fn segment_partitions(tenant: &TenantId) -> Self {
        Self(format!("{}/seg", tenant.key()).into())
    }

    pub fn documents(tenant: &TenantId, kind: DocumentKind) -> Self {
        Self(format!("{}/{}", tenant.key(), kind.as_str()).into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The id of a segment, from its name in a listing.
pub fn parse_segment_name(name: &str) -> Option<SegmentId> {
    name.strip_suffix(".seg")?.parse().ok()
}

/// The parts of a document's name, from a listing.
pub fn parse_document_name(name: &str) -> Option<Vec<String>> {
    let mut parts = Vec::new();
    for part in name.split('/') {
        parts.push(decode(part)?);
    }
    (parts.len() <= 2).then_some(parts)
}

/// Fuzz target for all name parsers. An accepted name must be equal to the one that its parts produce.
pub fn fuzz_names(bytes: &[u8]) {
    let Ok(name) = std::str::from_utf8(bytes) else { return };
    let taken = |again: String| assert_eq!(again, name, "two names for one thing");
    if let Some(id) = parse_segment_name(name) {
        taken(format!("{id}.seg"));
    }
    if let Ok(fact) = name.parse::<FactName>() {
        taken(fact.to_string());
    }
    if let Ok(partition) = name.parse::<Partition>() {
        taken(partition.to_string());
    }
    if let Some(tenant) = TenantId::from_key(name) {
        taken(tenant.key());
    }
    if let Some(parts) = parse_document_name(name) {
        let encoded: Vec<String> = parts.iter().map(|part| encoded(part)).collect();
        taken(encoded.join("/"));
    }
}

impl DocumentKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rules => "rules",
            Self::Alerts => "alerts",
            Self::Deletes => "deletes",
            Self::Usage => "usage",
            Self::Pins => "pins",
        }
    }
}

impl FactKind {
    pub const ALL: [Self; 3] = [Self::Add, Self::Swap, Self::Snap];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Swap => "swap",
            Self::Snap => "snap",
        }
    }
}

/// The text is not the name of a fact.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid name of a catalog object: {}", larch_types::quoted(.0))]
pub struct InvalidName(String);

impl FromStr for FactName {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Self, InvalidName> {
        let invalid = || InvalidName(text.to_owned());
        let (kind, id) = text.split_once('-').ok_or_else(invalid)?;
        let kind = FactKind::ALL.into_iter().find(|known| known.as_str() == kind).ok_or_else(invalid)?;
        Ok(Self { kind, id: id.parse().map_err(|_| invalid())? })
    }
}

impl fmt::Display for FactName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.kind.as_str(), self.id)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)
    }
}

impl fmt::Display for Folder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/", self.0)
    }
}

fn encoded(part: &str) -> String {
    let mut out = String::new();
    encode(part, &mut out);
    out
}

/// Percent-encodes all bytes outside `[A-Za-z0-9_-]`, like tenant ids.
fn encode(part: &str, out: &mut String) {
    for byte in part.bytes() {
        if byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-' {
            out.push(char::from(byte));
        } else {
            out.push_str(&format!("%{byte:02X}"));
        }
    }
}

/// Accepts only output of [`encode`].
fn decode(part: &str) -> Option<String> {
    let text = percent_decoded(part)?;
    (!text.is_empty() && encoded(&text) == part).then_some(text)
}

/// `None` if an escape is incomplete or the bytes are not UTF-8.
pub(crate) fn percent_decoded(text: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.bytes();
    while let Some(byte) = rest.next() {
        if byte == b'%' {
            let mut digit = || rest.next().and_then(|digit| char::from(digit).to_digit(16));
            let value = digit()? << 4 | digit()?;
            bytes.push(u8::try_from(value).ok()?);
        } else {
            bytes.push(byte);
        }
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use larch_testkit::fuzz::mutations;

    fn tenant(text: &str) -> TenantId {
        text.parse().unwrap()
    }

    #[test]
    fn keys_are_as_documented() {
        let day = "20260701".parse().unwrap();
        let segment = Key::segment(&tenant("a.b"), day, SegmentId::from_u128(7));
        assert_eq!(segment.as_str(), "a%2Eb/seg/20260701/00000000000000000000000007.seg");
        for (kind, name) in [(FactKind::Add, "add"), (FactKind::Swap, "swap"), (FactKind::Snap, "snap")] {
            let fact = FactName { kind, id: FactId::from_u128(u128::MAX) };
            let key = Key::fact(&tenant("t"), Partition::Wide, fact);
            assert_eq!(key.as_str(), format!("t/cat/wide/{name}-7ZZZZZZZZZZZZZZZZZZZZZZZZZ"));
        }
        let rules = Key::document(&tenant("t"), DocumentKind::Rules, &["../x", "ä b"]).unwrap();
        assert_eq!(rules.as_str(), "t/rules/%2E%2E%2Fx/%C3%A4%20b");
        assert_eq!(Folder::tenants().as_str(), "");
        assert_eq!(Folder::facts(&tenant("*"), Partition::Wide).as_str(), "%2A/cat/wide");
    }

    #[test]
    fn documents_have_names_of_bounded_length() {
        let document = |parts: &[&str]| Key::document(&tenant("t"), DocumentKind::Usage, parts);
        assert_eq!(document(&[]), Err(InvalidKey::Parts));
        assert_eq!(document(&["a", ""]), Err(InvalidKey::Parts));
        assert_eq!(document(&["a", "b", "c"]), Err(InvalidKey::Parts));
        assert_eq!(document(&[&"x".repeat(395)]), Err(InvalidKey::TooLong { bytes: 401 }));
        assert!(document(&[&"x".repeat(394)]).is_ok());
    }

    #[test]
    fn strange_names_are_not_ours() {
        for name in ["", "x.seg", "00000000000000000000000007", "00000000000000000000000007.SEG", "0.seg"] {
            assert_eq!(parse_segment_name(name), None, "{name}");
        }
        for name in
            ["", "add", "add-", "add-x", "Add-00000000000000000000000007", "add_00000000000000000000000007"]
        {
            assert!(name.parse::<FactName>().is_err(), "{name}");
        }
        let fact = FactName { kind: FactKind::Add, id: FactId::from_u128(7) };
        let aside = Key::set_aside(&tenant("t"), Partition::Wide, fact);
        let aside = aside.as_str().strip_prefix("t/cat/wide/").unwrap();
        assert_eq!(aside, "bad-add-00000000000000000000000007");
        assert!(aside.parse::<FactName>().is_err());
        for name in ["", "/", "a/", "a//b", "a/b/c", "a.b", "%2e", "%41", "%", "%FF"] {
            assert_eq!(parse_document_name(name), None, "{name}");
        }
    }

    #[test]
    fn no_name_breaks_the_parsers() {
        let corpus: [&[u8]; 6] = [
            b"00000000000000000000000007.seg",
            b"add-7ZZZZZZZZZZZZZZZZZZZZZZZZZ",
            b"swap-01J1Z3NDEKTSV4RRFFQ69G5FAV",
            b"20260701",
            b"a%2Eb-c_d%C3%A4/%2E%2E",
            b"wide",
        ];
        mutations(&corpus, fuzz_names);
    }

    proptest! {
        #[test]
        fn document_names_come_back(parts in prop::collection::vec("\\PC{1,20}", 1..=2)) {
            let given: Vec<&str> = parts.iter().map(String::as_str).collect();
            let key = Key::document(&tenant("t"), DocumentKind::Deletes, &given).unwrap();
            let name = key.as_str().strip_prefix("t/deletes/").unwrap();
            prop_assert_eq!(parse_document_name(name), Some(parts));
        }

        #[test]
        fn facts_come_back(kind in 0..3_usize, id in any::<u128>()) {
            let fact = FactName { kind: FactKind::ALL[kind], id: FactId::from_u128(id) };
            prop_assert_eq!(fact.to_string().parse(), Ok(fact));
        }
    }
}
