//! One entry of `scrape_configs`.

use std::path::PathBuf;
use std::sync::Arc;

use encoding_rs::{Encoding, UTF_8};
use larch_config::{Node, Problem};
use larch_pipeline::{Counters, Options, Pipeline};
use larch_relabel::RelabelSettings;
use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use super::reader::Reader;
use crate::collect::LimitSettings;
use crate::files::{Compression, Format};
use crate::sources::{self, SourceSettings};
use crate::static_targets::{TargetFiles, TargetGroup};

#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct JobSettings {
    #[serde(flatten)]
    pub(crate) own: JobFields,
    #[serde(flatten)]
    pub(crate) sources: SourceSettings,
    #[serde(serialize_with = "serialize_stages")]
    pub(crate) pipeline_stages: Option<Node>,
    #[serde(skip)]
    pub(crate) local_zone: Option<String>,
}

/// The keys other than sources and stages.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct JobFields {
    pub(crate) job_name: String,
    pub(crate) static_configs: Vec<TargetGroup>,
    pub(crate) file_sd_configs: Vec<TargetFiles>,
    pub(crate) relabel_configs: Vec<RelabelSettings>,
    pub(crate) encoding: String,
    pub(crate) decompression: Decompression,
    /// Like logrotate's `olddir`: absolute, or relative to the directory of each file.
    pub(crate) rotated_directories: Vec<PathBuf>,
    /// Removes the framing of container runtimes from the lines that have it.
    pub(crate) detect_framing: bool,
    pub(crate) join_stack_traces: bool,
    /// Gives files the label `service_name` from their path.
    pub(crate) detect_service_name: bool,
    /// Skips the lines that files have when the job first starts.
    pub(crate) tail_from_end: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Decompression {
    enabled: bool,
    format: Compression,
    initial_delay: Span,
}

impl Section for JobFields {
    fn check(&self) -> Result<(), InvalidSetting> {
        let below = |key: String| {
            move |invalid: InvalidSetting| InvalidSetting { key: format!("{key}.{}", invalid.key), ..invalid }
        };
        ensure(
            !self.job_name.is_empty(),
            "job_name",
            "is missing: the ledger keeps positions under this name",
        )?;
        for (index, group) in self.static_configs.iter().enumerate() {
            group.check().map_err(below(format!("static_configs.{index}")))?;
        }
        for (index, files) in self.file_sd_configs.iter().enumerate() {
            files.check().map_err(below(format!("file_sd_configs.{index}")))?;
        }
        for (index, rule) in self.relabel_configs.iter().enumerate() {
            let key = format!("relabel_configs.{index}");
            rule.check().map_err(|error| InvalidSetting { key, reason: error.to_string() })?;
        }
        let skips_archives = self.tail_from_end && self.decompression.enabled;
        ensure(!skips_archives, "tail_from_end", "contradicts decompression: compressed files do not grow")?;
        let is_known = self.encoding.is_empty() || self.encoding().is_some();
        ensure(is_known, "encoding", "is unknown: use a name such as UTF-16LE, ISO-8859-1 or Shift_JIS")
    }
}

impl JobFields {
    fn encoding(&self) -> Option<&'static Encoding> {
        Encoding::for_label_no_replacement(self.encoding.as_bytes())
    }
}

impl JobSettings {
    pub(super) fn read(reader: &mut Reader, node: &Node, path: &str) -> Self {
        let earlier_problems = reader.problems.len();
        let mut own = node.clone();
        let mut of_sources = node.clone();
        for (key, _) in node.entries().filter(|(key, _)| !sources::KEYS.contains(key)) {
            of_sources.take_below(key);
            if let Some(text) = sources::unsupported(key) {
                reader.refuse(node, path, key, text);
                own.take_below(key);
            }
        }
        let job = Self {
            own: reader.section(&own, path, "scrape_configs"),
            sources: if node.is_mapping() {
                reader.section(&of_sources, path, "sources")
            } else {
                SourceSettings::default()
            },
            pipeline_stages: node.child("pipeline_stages").cloned(),
            local_zone: reader.local_zone.clone(),
        };
        if reader.problems.len() == earlier_problems {
            job.check_sources(reader, node, path);
        }
        match job.pipeline(&LimitSettings::default(), &Arc::default()) {
            Ok(pipeline) => reader.warnings.extend(pipeline.warnings.iter().cloned()),
            Err(problem) => reader.problems.push(problem),
        }
        job
    }

    pub(crate) fn pipeline(
        &self,
        limits: &LimitSettings,
        counters: &Arc<Counters>,
    ) -> Result<Arc<Pipeline>, Problem> {
        let options = Options {
            detects_framing: self.own.detect_framing || self.sources.has_container_files(),
            joins_stack_traces: self.own.join_stack_traces,
            max_line_bytes: limits.longest_line(),
            local_zone: self.local_zone.as_deref(),
        };
        Pipeline::new(self.pipeline_stages.as_ref(), options, counters)
    }

    pub(crate) fn format(&self, limits: &LimitSettings) -> Format {
        let decompression = &self.own.decompression;
        Format {
            encoding: self.own.encoding().filter(|encoding| *encoding != UTF_8),
            compression: decompression.enabled.then_some(decompression.format),
            initial_delay: decompression.initial_delay.to_std(),
            max_line_bytes: limits.longest_line(),
            rotated_directories: self.own.rotated_directories.clone(),
        }
    }

    /// These mistakes would collect nothing, without an error. Configurations for `-stdin` make them on purpose.
    fn check_sources(&self, reader: &mut Reader, node: &Node, path: &str) {
        let own = &self.own;
        let mut warn = |text: &str| reader.warnings.push(Problem::new(node.origin().clone(), path, text));
        if own.static_configs.is_empty() && own.file_sd_configs.is_empty() && self.sources.is_empty() {
            warn("the job has no source: add static_configs, or for example `journal: {}`");
        }
        let lacks_path = own.static_configs.iter().any(|group| !group.labels.contains_key("__path__"));
        if lacks_path && own.relabel_configs.is_empty() && !self.sources.stdin {
            warn("a target names no files: add the label __path__");
        }
    }
}

fn serialize_stages<S: Serializer>(stages: &Option<Node>, serializer: S) -> Result<S::Ok, S::Error> {
    stages.as_ref().map(to_json).serialize(serializer)
}

fn to_json(node: &Node) -> Value {
    match node.text() {
        Some(text) => text.into(),
        None if node.is_null() => Value::Null,
        None if node.is_mapping() => node.entries().map(|(key, node)| (key, to_json(node))).collect(),
        None => node.elements().iter().map(to_json).collect(),
    }
}
