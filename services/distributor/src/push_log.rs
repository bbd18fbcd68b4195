//! Optional log messages about single pushes. `operational_config` enables them for all tenants or, under
//! `configs`, for single ones.

use std::net::{IpAddr, SocketAddr};

use http::HeaderMap;
use larch_limits::OperationalSettings;
use larch_proto::AppendStream;
use tracing::info;

use crate::check::CheckedPush;
use crate::metrics::Volume;
use crate::task::PushTask;

/// Longer than any IPv6 address with a port. The address is logged for each stream.
const MAX_ADDRESS_BYTES: usize = 64;

/// Returns the address of the client: the first one in the proxy headers, otherwise that of the connection.
/// Clients can forge the headers, so use it only for logging.
pub(crate) fn agent_address(headers: &HeaderMap, peer: Option<SocketAddr>) -> String {
    let noted = headers.get("x-forwarded-for").and_then(|value| value.to_str().ok()).unwrap_or_default();
    match noted.split(',').next().map(str::trim) {
        Some(first) if !first.is_empty() => first[..first.floor_char_boundary(MAX_ADDRESS_BYTES)].to_owned(),
        _ => peer.map(|peer| peer.ip().to_canonical().to_string()).unwrap_or_default(),
    }
}

/// Returns true if the address is logged for this tenant.
pub(crate) fn needs_address(operational: &OperationalSettings) -> bool {
    operational.log_push_request || operational.log_push_request_streams
}

/// Logs a checked push and its accepted streams. The first message also counts rejected rows.
pub(crate) fn log_push(task: &PushTask, checked: &CheckedPush) {
    let PushTask { tenant, operational, labels_hash, .. } = task;
    let agent = task.head.user_agent.as_str();
    let address = task.address.as_str();
    if operational.log_push_request {
        let Volume { rows, line_bytes, metadata_bytes } = checked.received;
        let streams = checked.streams.len();
        let bytes = line_bytes + metadata_bytes;
        info!(
            %tenant, streams, rows, line_bytes, metadata_bytes, bytes, agent, address, labels_hash,
            "push request parsed"
        );
    } else if let Some(labels_hash) = labels_hash {
        info!(%tenant, agent, labels_hash, "labels of a push request");
    }
    if operational.log_push_request_streams && is_shown(&operational.filter_push_request_streams_ips, address)
    {
        for AppendStream { labels, entries, .. } in &checked.streams {
            info!(%tenant, stream = labels, rows = entries.len(), address, "push request stream");
        }
    }
}

/// Returns true if streams from this address are logged. An empty list means all addresses.
fn is_shown(addresses: &[String], address: &str) -> bool {
    let same = |wanted: &String| match (wanted.trim().parse::<IpAddr>(), address.parse::<IpAddr>()) {
        (Ok(wanted), Ok(address)) => wanted.to_canonical() == address.to_canonical(),
        _ => wanted.trim() == address,
    };
    addresses.is_empty() || addresses.iter().any(same)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uses_the_first_forwarded_address() {
        for (noted, peer, want) in [
            ("", Some("10.0.0.1:5"), "10.0.0.1"),
            ("", Some("[::ffff:10.0.0.1]:5"), "10.0.0.1"),
            ("", None, ""),
            ("1.1.1.1, 2.2.2.2", Some("10.0.0.1:5"), "1.1.1.1"),
            (" , 2.2.2.2", Some("10.0.0.1:5"), "10.0.0.1"),
            ("somewhere", None, "somewhere"),
        ] {
            let mut headers = HeaderMap::new();
            if !noted.is_empty() {
                headers.insert("x-forwarded-for", noted.parse().unwrap());
            }
            let peer = peer.map(|peer| peer.parse().unwrap());
            assert_eq!(agent_address(&headers, peer), want, "{noted:?} {peer:?}");
        }
    }

    #[test]
    fn compares_addresses_by_value() {
        let shown = |wanted: &[&str], address| {
            is_shown(&wanted.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>(), address)
        };
        assert!(shown(&[], "10.0.0.1") && shown(&[], ""));
        assert!(shown(&["1.1.1.1", " 10.0.0.1"], "10.0.0.1"));
        assert!(shown(&["2001:db8::1"], "2001:0db8:0::1"));
        assert!(shown(&["::ffff:10.0.0.1"], "10.0.0.1"));
        assert!(!shown(&["10.0.0.1"], "10.0.0.11") && !shown(&["10.0.0.1"], ""));
        assert!(shown(&["somewhere"], "somewhere"));
    }
}
