//! Labels, series and their sizes.

use serde::{Deserialize, Serialize};

use crate::answer::{Answer, Stats, Success};
use crate::content::NOT_FOUND;
use crate::parameter::{
    ANY_SELECTOR, Count, END, Parameter, SELECTOR, SINCE, START, STEP, STREAMS, choice, count, segment, text,
};
use crate::queries::QueryData;
use crate::route::{JsonRoute, QUERY, Route, json_route};
use crate::scalars::LabelSet;

/// Series in a response with volumes. 0 stands for the default.
pub const VOLUMES: Count = Count { default: 100, min: 0, max: u32::MAX };

const NAME: Parameter = segment("name", "The name of a label.").example("service_name");
const LIMIT: Parameter = count("limit", VOLUMES, "The most series to return.");
const TARGETS: Parameter =
    text("targetLabels", "The labels to group by, with commas. The default is those of the selector.");
const AGGREGATION: Parameter =
    choice("aggregateBy", &["series", "labels"], "With `labels`, bytes are summed by the names of labels.");

pub static LABELS: JsonRoute<NameList> = json_route!(Route {
    name: "labels",
    description: "Lists the names of labels.",
    path: "/loki/api/v1/labels",
    aliases: &["/loki/api/v1/label"],
    parameters: &[ANY_SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static LABEL_VALUES: JsonRoute<NameList> = json_route!(Route {
    name: "label_values",
    description: "Lists the values of a label.",
    path: "/loki/api/v1/label/{name}/values",
    parameters: &[NAME, ANY_SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static LEGACY_LABELS: JsonRoute<LegacyNameList> = json_route!(Route {
    name: "legacy_labels",
    description: "Lists the names of labels, with the response format of old clients.",
    path: "/api/prom/label",
    parameters: &[ANY_SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static LEGACY_LABEL_VALUES: JsonRoute<LegacyNameList> = json_route!(Route {
    name: "legacy_label_values",
    description: "Lists the values of a label, with the response format of old clients.",
    path: "/api/prom/label/{name}/values",
    parameters: &[NAME, ANY_SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static SERIES: JsonRoute<SeriesList> = json_route!(Route {
    name: "series",
    description: "Lists the labels of streams.",
    path: "/loki/api/v1/series",
    aliases: &["/api/prom/series"],
    parameters: &[
        text("match[]", "A stream selector. Without any, all streams count.").repeatable().example(STREAMS),
        text("match", "The same as `match[]`.").repeatable().example(STREAMS),
        START,
        END,
        SINCE
    ],
    ..QUERY
});

pub static INDEX_STATS: JsonRoute<IndexStats> = json_route!(Route {
    name: "index_stats",
    description: "Measures the streams of a selector.",
    path: "/loki/api/v1/index/stats",
    parameters: &[SELECTOR, START, END, SINCE],
    ..QUERY
});

pub static INDEX_VOLUME: JsonRoute<Answer<QueryData>> = json_route!(Route {
    name: "index_volume",
    description: "Sums the bytes of streams, as a vector. It returns 404 with `volume_enabled: false`.",
    path: "/loki/api/v1/index/volume",
    parameters: &[SELECTOR, START, END, SINCE, LIMIT, TARGETS, AGGREGATION],
    replies: &[NOT_FOUND],
    ..QUERY
});

pub static INDEX_VOLUME_RANGE: JsonRoute<Answer<QueryData>> = json_route!(Route {
    name: "index_volume_range",
    description: "Sums the bytes of streams for each step, as a matrix unless each series has one point.",
    path: "/loki/api/v1/index/volume_range",
    parameters: &[SELECTOR, START, END, SINCE, LIMIT, TARGETS, AGGREGATION, STEP],
    replies: &[NOT_FOUND],
    ..QUERY
});

pub static INDEX_SHARDS: JsonRoute<Shards> = json_route!(Route {
    name: "index_shards",
    description: "Returns a single shard with all streams, because Larch plans shards itself.",
    path: "/loki/api/v1/index/shards",
    parameters: &[
        SELECTOR,
        START,
        END,
        SINCE,
        text("targetBytesPerShard", "A size. It is only checked.").required().example("600MB")
    ],
    ..QUERY
});

pub(crate) static ROUTES: &[&Route] = &[
    &LABELS.route,
    &LABEL_VALUES.route,
    &LEGACY_LABELS.route,
    &LEGACY_LABEL_VALUES.route,
    &SERIES.route,
    &INDEX_STATS.route,
    &INDEX_VOLUME.route,
    &INDEX_VOLUME_RANGE.route,
    &INDEX_SHARDS.route,
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct NameList {
    #[serde(default)]
    pub status: Success,
    /// Sorted.
    #[serde(rename = "data", default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LegacyNameList {
    /// Sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct SeriesList {
    #[serde(default)]
    pub status: Success,
    #[serde(rename = "data", default)]
    pub items: Vec<LabelSet>,
}

/// The size of a selection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct IndexStats {
    pub streams: u64,
    pub chunks: u64,
    pub bytes: u64,
    #[serde(rename = "entries")]
    pub rows: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Shards {
    pub shards: Vec<Shard>,
    pub statistics: Stats,
    pub chunk_groups: (),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Shard {
    pub bounds: ShardBounds,
    pub stats: IndexStats,
}

/// Fingerprints of streams.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ShardBounds {
    pub min: u64,
    pub max: u64,
}
