//! Builds the stages of a job from its configuration.

use std::cell::RefCell;
use std::sync::Arc;

use larch_config::{Node, Problem};

use crate::counters::Counters;
use crate::join::{Framing, Multiline, Runtime, StackTraces};
use crate::keys::Keys;
use crate::stage::Stage;
use crate::stages;

const STAGE_NAMES: &str = "cri, decolorize, docker, drop, json, labelallow, labeldrop, labels, limit, logfmt, match, \
    metrics, multiline, output, pack, regex, replace, sampling, static_labels, structured_metadata, template, tenant, \
    timestamp";

/// The settings of a pipeline, apart from its stages.
#[derive(Debug, Clone, Copy)]
pub struct Options<'a> {
    /// Removes the framing of CRI and Docker from lines that have it, unless a `cri` or `docker` stage does.
    pub detects_framing: bool,
    /// Joins stack traces of Java, Python, Go and Node.js, unless there is a `multiline` stage.
    pub joins_stack_traces: bool,
    /// The largest entry that joining makes.
    pub max_line_bytes: usize,
    /// The name of the time zone that `location: Local` stands for, if it is known.
    pub local_zone: Option<&'a str>,
}

impl Default for Options<'_> {
    fn default() -> Self {
        // The default of the server's `max_line_size`.
        Self {
            detects_framing: false,
            joins_stack_traces: false,
            max_line_bytes: 256 << 10,
            local_zone: None,
        }
    }
}

/// The stages of a job, in one list: the stages inside a `match` follow it, and it skips them.
#[derive(Debug)]
pub struct Pipeline {
    pub(crate) steps: Vec<Step>,
    /// The keys that it ignores.
    pub warnings: Vec<Problem>,
}

#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) name: String,
    pub(crate) stage: Box<dyn Stage>,
}

impl Pipeline {
    /// `stages` is the value of `pipeline_stages`.
    pub fn new(
        stages: Option<&Node>,
        options: Options<'_>,
        counters: &Arc<Counters>,
    ) -> Result<Arc<Self>, Problem> {
        let builder = Builder { max_bytes: options.max_line_bytes, local_zone: options.local_zone, counters };
        let warnings = RefCell::default();
        let mut steps = match stages {
            Some(stages) => builder.list(&Keys::new(stages, "pipeline_stages".to_owned(), &warnings))?,
            None => Vec::new(),
        };
        let is_framing = |step: &Step| step.name == "cri" || step.name == "docker";
        if options.joins_stack_traces && !steps.iter().any(|step| step.name == "multiline") {
            let at = steps.iter().take_while(|step| is_framing(step)).count();
            steps.insert(at, Step::new("stack traces", StackTraces::new(builder.max_bytes)));
        }
        if options.detects_framing && !steps.iter().any(is_framing) {
            steps.insert(0, Step::new("framing", Framing::new(Runtime::Any, builder.max_bytes, counters)));
        }
        Ok(Arc::new(Self { steps, warnings: warnings.into_inner() }))
    }
}

impl Step {
    fn new(name: &str, stage: impl Stage + 'static) -> Self {
        Self { name: name.to_owned(), stage: Box::new(stage) }
    }
}

struct Builder<'a> {
    max_bytes: usize,
    local_zone: Option<&'a str>,
    counters: &'a Arc<Counters>,
}

impl Builder<'_> {
    fn list(&self, list: &Keys<'_>) -> Result<Vec<Step>, Problem> {
        let mut steps = Vec::new();
        for element in list.elements()? {
            let entries = element.entries()?;
            let [(name, keys)] = entries.as_slice() else {
                return Err(element.problem(
                    "each element of the list must have exactly one key, the name of a stage; indent its settings further",
                ));
            };
            if *name == "match" {
                let nested = keys.get("stages").map_or(Ok(Vec::new()), |stages| self.list(&stages))?;
                steps.push(Step::new(name, stages::Match::new(keys, nested.len(), self.counters)?));
                steps.extend(nested);
            } else {
                steps.push(self.step(name, keys)?);
            }
        }
        Ok(steps)
    }

    fn step(&self, name: &str, keys: &Keys<'_>) -> Result<Step, Problem> {
        let Self { max_bytes, local_zone, counters } = *self;
        Ok(match name {
            "cri" => Step::new(name, Framing::cri(keys, max_bytes, counters)?),
            "docker" => {
                keys.allow(&[])?;
                Step::new(name, Framing::new(Runtime::Docker, max_bytes, counters))
            }
            "multiline" => Step::new(name, Multiline::new(keys, max_bytes)?),
            "json" => Step::new(name, stages::Json::new(keys, counters)?),
            "logfmt" => Step::new(name, stages::Logfmt::new(keys)?),
            "regex" => Step::new(name, stages::Regex::new(keys)?),
            "replace" => Step::new(name, stages::Replace::new(keys)?),
            "template" => Step::new(name, stages::Template::new(keys)?),
            "output" => Step::new(name, stages::Output::new(keys)?),
            "decolorize" => Step::new(name, stages::Decolorize::new(keys)?),
            "pack" => Step::new(name, stages::Pack::new(keys)?),
            "timestamp" => Step::new(name, stages::ParseTime::new(keys, local_zone)?),
            "labels" => Step::new(name, stages::SetLabels::new(keys)?),
            "static_labels" => Step::new(name, stages::StaticLabels::new(keys)?),
            "structured_metadata" | "non_indexed_labels" => Step::new(name, stages::SetMetadata::new(keys)?),
            "labeldrop" => Step::new(name, stages::DropLabels::new(keys)?),
            "labelallow" => Step::new(name, stages::AllowLabels::new(keys)?),
            "tenant" => Step::new(name, stages::TenantStage::new(keys)?),
            "drop" => Step::new(name, stages::DropLines::new(keys, counters)?),
            "sampling" => Step::new(name, stages::Sampling::new(keys, counters)?),
            "limit" => Step::new(name, stages::Limit::new(keys, counters)?),
            "metrics" => Step::new(name, stages::Metrics::new(keys, counters)?),
            "geoip" | "eventlogmessage" => {
                return Err(
                    keys.problem("this stage is unsupported; remove it, or collect this job with Alloy")
                );
            }
            _ => return Err(keys.problem(format!("unknown stage; use one of {STAGE_NAMES}"))),
        })
    }
}
