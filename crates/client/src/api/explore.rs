//! Calls that summarise lines: sizes, patterns, and the fields of a sample.

use larch_routes::explore::{DETECTED_FIELDS, DetectedField, PATTERNS, Pattern};
use larch_routes::labels::{INDEX_STATS, INDEX_VOLUME, INDEX_VOLUME_RANGE, IndexStats};

use super::call::Json;
use super::read::TimeRange;
use super::results::QueryResponse;
use crate::client::Client;
use crate::error::ClientError;

/// A selector with its options. The server has defaults for all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeQuery {
    pub selector: String,
    /// Labels to group by. Empty stands for those of the selector.
    pub by: Vec<String>,
    /// Maximum number of groups.
    pub limit: Option<u64>,
    /// Asks for a point per step, such as `1h`, instead of totals.
    pub step: Option<String>,
}

impl Client {
    pub async fn stats(&self, selector: &str, range: &TimeRange) -> Result<Json<IndexStats>, ClientError> {
        self.get(&INDEX_STATS, range, &[("query", Some(selector))]).await
    }

    /// Bytes of the streams that match a selector: a vector, or with a step usually a matrix.
    pub async fn volume(
        &self,
        query: &VolumeQuery,
        range: &TimeRange,
    ) -> Result<Json<QueryResponse>, ClientError> {
        let by = query.by.join(",");
        let limit = query.limit.map(|limit| limit.to_string());
        let parameters = [
            ("query", Some(query.selector.as_str())),
            ("targetLabels", Some(by.as_str()).filter(|by| !by.is_empty())),
            ("limit", limit.as_deref()),
            ("step", query.step.as_deref()),
        ];
        let route = if query.step.is_some() { &INDEX_VOLUME_RANGE } else { &INDEX_VOLUME };
        self.get(route, range, &parameters).await.map(Json::view)
    }

    /// The most frequent pattern comes first.
    pub async fn patterns(&self, selector: &str, range: &TimeRange) -> Result<Vec<Pattern>, ClientError> {
        let answer = self.get(&PATTERNS, range, &[("query", Some(selector))]).await?;
        let mut patterns = answer.decode()?.data.unwrap_or_default();
        patterns.sort_by_cached_key(|pattern| std::cmp::Reverse(pattern.rows()));
        Ok(patterns)
    }

    /// The fields of the newest 100 lines of a log query, by name. Loki has this too.
    pub async fn detected_fields(
        &self,
        query: &str,
        range: &TimeRange,
    ) -> Result<Vec<DetectedField>, ClientError> {
        let answer = self.get(&DETECTED_FIELDS, range, &[("query", Some(query))]).await?;
        let mut fields = answer.decode()?.fields.unwrap_or_default();
        fields.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(fields)
    }
}
