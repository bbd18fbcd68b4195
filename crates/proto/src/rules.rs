//! Calls of rulers: instant queries, log lines about alerts, and the groups of other rulers.

use larch_types::{TenantId, Timestamp};

use crate::check::{list, tenant, to_list};
use crate::{InvalidMessage, Pair, wire};

/// A metric query or an SQL statement at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstantRequest {
    pub query: String,
    pub time: Timestamp,
    /// Tenants whose logs are read; empty means the tenant of the call.
    pub tenants: Vec<TenantId>,
    pub query_tags: String,
}

#[derive(Debug, Clone, PartialEq)]
pub struct InstantResponse {
    /// A number without labels is one sample.
    pub samples: Vec<InstantSample>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct InstantSample {
    pub labels: Vec<Pair>,
    pub value: f64,
}

// === conversions ===

impl From<InstantRequest> for wire::rules::InstantRequest {
    fn from(request: InstantRequest) -> Self {
        Self {
            query: request.query,
            time_ns: request.time.nanos(),
            tenants: request.tenants.iter().map(ToString::to_string).collect(),
            query_tags: request.query_tags,
        }
    }
}

impl TryFrom<wire::rules::InstantRequest> for InstantRequest {
    type Error = InvalidMessage;

    fn try_from(request: wire::rules::InstantRequest) -> Result<Self, InvalidMessage> {
        let tenants = request.tenants.iter().map(|text| tenant("tenants", text)).collect::<Result<_, _>>()?;
        let time = Timestamp::from_nanos(request.time_ns);
        Ok(Self { query: request.query, time, tenants, query_tags: request.query_tags })
    }
}

impl From<InstantResponse> for wire::rules::InstantResponse {
    fn from(response: InstantResponse) -> Self {
        Self { samples: to_list(response.samples) }
    }
}

impl TryFrom<wire::rules::InstantResponse> for InstantResponse {
    type Error = InvalidMessage;

    fn try_from(response: wire::rules::InstantResponse) -> Result<Self, InvalidMessage> {
        Ok(Self { samples: list("samples", response.samples)? })
    }
}

impl From<InstantSample> for wire::rules::InstantSample {
    fn from(sample: InstantSample) -> Self {
        Self { labels: to_list(sample.labels), value: sample.value }
    }
}

impl TryFrom<wire::rules::InstantSample> for InstantSample {
    type Error = InvalidMessage;

    fn try_from(sample: wire::rules::InstantSample) -> Result<Self, InvalidMessage> {
        Ok(Self { labels: list("labels", sample.labels)?, value: sample.value })
    }
}

impl From<()> for wire::rules::PushResponse {
    fn from((): ()) -> Self {
        Self {}
    }
}

impl TryFrom<wire::rules::PushResponse> for () {
    type Error = InvalidMessage;

    fn try_from(_: wire::rules::PushResponse) -> Result<Self, InvalidMessage> {
        Ok(())
    }
}

impl From<()> for wire::rules::GroupsRequest {
    fn from((): ()) -> Self {
        Self {}
    }
}

impl TryFrom<wire::rules::GroupsRequest> for () {
    type Error = InvalidMessage;

    fn try_from(_: wire::rules::GroupsRequest) -> Result<Self, InvalidMessage> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn instant_queries_round_trip() {
        let request = InstantRequest {
            query: "vector(1)".to_owned(),
            time: Timestamp::from_secs(5),
            tenants: vec!["a".parse().unwrap(), "b".parse().unwrap()],
            query_tags: "source=ruler".to_owned(),
        };
        let bytes = wire::rules::InstantRequest::from(request.clone()).encode_to_vec();
        let decoded = wire::rules::InstantRequest::decode(bytes.as_slice()).unwrap();
        assert_eq!(InstantRequest::try_from(decoded.clone()), Ok(request));
        let refused = InstantRequest::try_from(wire::rules::InstantRequest {
            tenants: vec!["a|b".to_owned()],
            ..decoded
        });
        assert!(refused.unwrap_err().to_string().contains("tenants"));
    }
}
