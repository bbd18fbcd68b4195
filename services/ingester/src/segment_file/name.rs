//! Names of the files beside the log: `<id>.<tenant>.seg` for segments and `<id>.<tenant>.rows` for rows that are set
//! aside.
//!
//! A name contains the tenant, so that the file can still be assigned if the log that lists it is damaged. A tenant
//! whose name has characters other than `A-Za-z0-9_-` is written in base64 behind two dots:
//!
//! | file | name |
//! |---|---|
//! | segment of tenant `acme` | `01JF….acme.seg` |
//! | segment of tenant `a.b` | `01JF…..YS5i.seg` |

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use larch_types::{SegmentId, TenantId};
use larch_wal::FileName;

/// A segment file has this suffix only when it is complete.
const SUFFIX: &str = ".seg";

/// Suffix while the file is written. The next start removes files that still have it.
const UNFINISHED: &str = ".seg-new";

/// The same for files of rows that are set aside.
const SET_ASIDE: &str = ".rows";
const UNFINISHED_SET_ASIDE: &str = ".rows-new";

/// Added to a damaged file of set-aside rows after its readable rows were flushed. No start reads it again.
const DAMAGED: &str = "-damaged";

/// A parsed file name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ParsedName {
    pub(crate) id: SegmentId,
    /// `None` for the name `<id>.seg`, which has no tenant.
    pub(crate) tenant: Option<TenantId>,
    pub(crate) is_finished: bool,
}

pub(crate) fn finished(id: SegmentId, tenant: &TenantId) -> FileName {
    format_name(id, tenant, SUFFIX)
}

pub(crate) fn unfinished(id: SegmentId, tenant: &TenantId) -> FileName {
    format_name(id, tenant, UNFINISHED)
}

pub(crate) fn set_aside(id: SegmentId, tenant: &TenantId) -> FileName {
    format_name(id, tenant, SET_ASIDE)
}

pub(crate) fn unfinished_set_aside(id: SegmentId, tenant: &TenantId) -> FileName {
    format_name(id, tenant, UNFINISHED_SET_ASIDE)
}

#[expect(clippy::expect_used, reason = "letters, digits, dots, `-` and `_`, fewer than 255")]
pub(crate) fn damaged(set_aside: &FileName) -> FileName {
    format!("{set_aside}{DAMAGED}").parse().expect("a file name")
}

/// The longest name has 242 bytes: a ULID, 150 characters of a tenant in base64, dots and the longest suffix.
#[expect(clippy::expect_used, reason = "letters, digits, dots, `-` and `_`, fewer than 255")]
fn format_name(id: SegmentId, tenant: &TenantId, suffix: &str) -> FileName {
    let text = if is_plain(tenant.as_str()) {
        format!("{id}.{tenant}{suffix}")
    } else {
        format!("{id}..{}{suffix}", URL_SAFE_NO_PAD.encode(tenant.as_str()))
    };
    text.parse().expect("a file name")
}

/// `None` if it is not the name of a segment file.
pub(crate) fn parse(name: &FileName) -> Option<ParsedName> {
    parse_with(name, SUFFIX, UNFINISHED)
}

/// `None` if it is not the name of a file of set-aside rows.
pub(crate) fn parse_set_aside(name: &FileName) -> Option<ParsedName> {
    parse_with(name, SET_ASIDE, UNFINISHED_SET_ASIDE)
}

/// Whether it is a segment file or a file of set-aside rows, in any state.
pub(crate) fn has_rows(name: &FileName) -> bool {
    parse(name).is_some() || parse_set_aside(name).is_some() || name.as_str().ends_with(DAMAGED)
}

fn parse_with(name: &FileName, finished: &str, unfinished: &str) -> Option<ParsedName> {
    let name = name.as_str();
    let (rest, is_finished) = match name.strip_suffix(finished) {
        Some(rest) => (rest, true),
        None => (name.strip_suffix(unfinished)?, false),
    };
    let (id, tenant) = match rest.split_once('.') {
        None => (rest, None),
        Some((id, tenant)) => (id, Some(parse_tenant(tenant)?)),
    };
    Some(ParsedName { id: id.parse().ok()?, tenant, is_finished })
}

fn parse_tenant(text: &str) -> Option<TenantId> {
    let Some(encoded) = text.strip_prefix('.') else {
        return text.parse().ok().filter(|_| is_plain(text));
    };
    let bytes = URL_SAFE_NO_PAD.decode(encoded).ok()?;
    String::from_utf8(bytes).ok()?.parse().ok()
}

fn is_plain(tenant: &str) -> bool {
    tenant.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_survive_a_round_trip() {
        let id = SegmentId::from_u128(7);
        let longest = "'".repeat(150);
        for tenant in ["acme", "a-b_C9", "a.seg", "..x", "o'neill(1)*!", &longest] {
            let tenant: TenantId = tenant.parse().unwrap();
            let parsed = |is_finished| Some(ParsedName { id, tenant: Some(tenant.clone()), is_finished });
            assert_eq!(parse(&finished(id, &tenant)), parsed(true), "{tenant}");
            assert_eq!(parse(&unfinished(id, &tenant)), parsed(false), "{tenant}");
            assert_eq!(parse_set_aside(&set_aside(id, &tenant)), parsed(true), "{tenant}");
            assert_eq!(parse_set_aside(&unfinished_set_aside(id, &tenant)), parsed(false), "{tenant}");
            assert_eq!(parse(&set_aside(id, &tenant)), None, "{tenant}");
            assert_eq!(parse_set_aside(&damaged(&set_aside(id, &tenant))), None, "{tenant}");
        }
        let name = finished(id, &"acme".parse().unwrap());
        assert_eq!(name.as_str(), "00000000000000000000000007.acme.seg");
    }

    #[test]
    fn refuses_names_of_other_files() {
        let parse_text = |name: &str| parse(&name.parse().unwrap());
        let id = SegmentId::from_u128(7);
        let without_tenant = ParsedName { id, tenant: None, is_finished: true };
        assert_eq!(parse_text("00000000000000000000000007.seg"), Some(without_tenant));
        for name in
            ["node", "lock", "00000000000000000001.wal", "x.seg", "00000000000000000000000007..a%.seg"]
                .map(|name| name.replace('%', "_"))
        {
            assert_eq!(parse_text(&name), None, "{name}");
        }
    }
}
