//! The meaning of a server's answer to a push.

use bytes::Bytes;
use http::Response;

/// Larch ends a 429 with this if waiting cannot help. At the end of the text, no label can imitate it.
const ABOVE_BURST: &str = "; this is above the burst size, so send less at once";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PushVerdict {
    Accepted,
    /// The tenant's pushes are blocked on purpose.
    Blocked,
    /// The server will never take these rows. It stored the other rows of the push.
    Refused,
    /// The key is valid, but may not write this many of the rows. The server stored the others.
    NotGranted(u64),
    TooLarge,
    /// A limit of the whole tenant.
    RateLimited,
    /// A limit of at least one stream in the push.
    StreamLimited,
    /// The key has several tenants, and the push names none. Lines that name one still pass.
    NoTenant,
    /// The push may succeed later. An expired key or a wrong route must not discard logs.
    Failed,
}

impl PushVerdict {
    pub(super) fn of(answer: &Result<Response<Bytes>, String>) -> Self {
        let Ok(response) = answer else { return Self::Failed };
        match response.status().as_u16() {
            400 if wants_tls(response) => Self::Failed,
            400 if wants_tenant(response) => Self::NoTenant,
            260 => Self::Blocked,
            200..300 => Self::Accepted,
            403 => rows_outside_grant(response).map_or(Self::Failed, Self::NotGranted),
            413 => Self::TooLarge,
            429 if response.body().trim_ascii_end().ends_with(ABOVE_BURST.as_bytes()) => Self::TooLarge,
            429 => {
                let text = String::from_utf8_lossy(response.body()).to_lowercase();
                let is_of_stream = text.contains("stream rate limit") || text.contains("stream limit");
                if is_of_stream { Self::StreamLimited } else { Self::RateLimited }
            }
            400 | 422 => Self::Refused,
            _ => Self::Failed,
        }
    }
}

/// Larch ends a 403 with `; refused lines: 3` only if it has accepted the key, and looked at each stream.
fn rows_outside_grant(response: &Response<Bytes>) -> Option<u64> {
    String::from_utf8_lossy(response.body()).trim_end().rsplit_once("; refused lines: ")?.1.parse().ok()
}

/// Whether Go's server or nginx answers a plain request on its TLS port. Neither has looked at the rows.
fn wants_tls(response: &Response<Bytes>) -> bool {
    let text = String::from_utf8_lossy(response.body());
    text.starts_with("Client sent an HTTP request to an HTTPS server")
        || (text.starts_with("<html>") && text.contains("plain HTTP request was sent to HTTPS port"))
}

/// Whether the key has several tenants, and the push names none. Larch has not looked at the rows.
fn wants_tenant(response: &Response<Bytes>) -> bool {
    response.body().starts_with(b"no org id")
}

/// The answer for the agent's log, with the cure if it is known.
pub(super) fn describe(answer: &Result<Response<Bytes>, String>) -> String {
    // Enough for the first reason in a refusal.
    const MAX_CHARS: usize = 600;
    let response = match answer {
        Ok(response) => response,
        Err(error) => return error.clone(),
    };
    let text: String = String::from_utf8_lossy(response.body()).trim().chars().take(MAX_CHARS).collect();
    let cure = match response.status().as_u16() {
        400 if wants_tls(response) => ": begin the URL with https://",
        400 if wants_tenant(response) => ": set tenant_id, --tenant, or the chart's agent.tenant",
        403 if rows_outside_grant(response).is_some() => {
            ": widen the selectors of the key, or drop these lines with a rule"
        }
        401 | 403 => ": check the tenant and the key",
        300..=399 | 404 | 405 => ": configure the final URL, which usually ends with /loki/api/v1/push",
        _ => "",
    };
    format!("{}: {text}{cure}", response.status())
}

/// The number of refused rows, if the text of a refusal tells it.
///
/// `2 errors like: entry too far behind; 1 errors like: line too long` gives 3, and so does `total ignored: 3 out of 9`.
pub(super) fn refused_rows(text: &str) -> Option<u64> {
    let counted = text.match_indices(" errors like: ").filter_map(|(at, _)| text[..at].rsplit(' ').next());
    let ignored = text.split("total ignored: ").skip(1).filter_map(|rest| rest.split(' ').next());
    counted.chain(ignored).filter_map(|number| number.parse().ok()).reduce(u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_tell_their_rows() {
        assert_eq!(refused_rows("2 errors like: too old; 10 errors like: too long"), Some(12));
        assert_eq!(refused_rows("user 'a', total ignored: 3 out of 9 for stream: {}"), Some(3));
        assert_eq!(refused_rows("snappy: corrupt input"), None);
    }
}
