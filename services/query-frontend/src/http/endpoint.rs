//! Endpoints of the query API, and their names in logs and metrics.

/// Endpoint of the query API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Endpoint {
    QueryRange,
    Query,
    LegacyQuery,
    Labels { legacy: bool },
    LabelValues { name: String, legacy: bool },
    Series,
    IndexStats,
    Volume,
    VolumeRange,
    Shards,
    Patterns,
    DetectedLabels,
    DetectedFields,
    DetectedFieldValues { name: String },
    Fields,
    Rows,
    Context,
}

impl Endpoint {
    /// Name in logs and metrics.
    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::QueryRange => "query_range",
            Self::Query => "query",
            Self::LegacyQuery => "legacy_query",
            Self::Labels { .. } => "labels",
            Self::LabelValues { .. } => "label_values",
            Self::Series => "series",
            Self::IndexStats => "index_stats",
            Self::Volume => "index_volume",
            Self::VolumeRange => "index_volume_range",
            Self::Shards => "index_shards",
            Self::Patterns => "patterns",
            Self::DetectedLabels => "detected_labels",
            Self::DetectedFields => "detected_fields",
            Self::DetectedFieldValues { .. } => "detected_field_values",
            Self::Fields => "fields",
            Self::Rows => "rows",
            Self::Context => "context",
        }
    }
}
