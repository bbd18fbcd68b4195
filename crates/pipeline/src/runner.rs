//! Runs the lines of one source through a pipeline.

use std::sync::Arc;

use larch_types::{Labels, Timestamp};

use crate::entry::{Entry, Line, Row};
use crate::fields::{Fields, clear_buffer};
use crate::pipeline::Pipeline;
use crate::saved::{self, DamagedState};
use crate::stage::{Flow, Held, Memory, Scratch, Work};
use crate::stream::Stream;
use crate::trace;

type Emit<'e> = dyn FnMut(Row<'_>) + 'e;

/// The state of a pipeline for one source. Keep it across rotations: the parts of a line may be in two files.
#[derive(Debug)]
pub struct Runner {
    entry: Entry,
    stages: Stages,
}

#[derive(Debug)]
struct Stages {
    pipeline: Arc<Pipeline>,
    /// One for each step.
    memories: Vec<Memory>,
    /// Restored entries of a stage that no longer exists. They start again at the first stage, so that none of them
    /// bypasses a stage that hides secrets.
    orphans: Vec<Held>,
    scratch: Scratch,
    metadata: SortedMetadata,
    trace: Option<Vec<String>>,
}

/// The metadata of the last row. Most rows of a source have the same.
#[derive(Debug, Default)]
struct SortedMetadata {
    unsorted: Fields,
    pairs: Vec<(String, String)>,
}

impl Runner {
    pub fn new(pipeline: &Arc<Pipeline>) -> Self {
        let stages = Stages {
            pipeline: Arc::clone(pipeline),
            memories: pipeline.steps.iter().map(|_| Memory::default()).collect(),
            orphans: Vec::new(),
            scratch: Scratch::default(),
            metadata: SortedMetadata::default(),
            trace: None,
        };
        Self { entry: Entry::empty(Stream::new(Labels::default())), stages }
    }

    /// Continues from the result of [`Runner::save`]. The pipeline may have changed since.
    pub fn restore(pipeline: &Arc<Pipeline>, saved: &[u8]) -> Result<Self, DamagedState> {
        let mut runner = Self::new(pipeline);
        for stage in saved::decode(saved)? {
            let mut namesakes = pipeline.steps.iter().enumerate().filter(|(_, step)| step.name == stage.name);
            match namesakes.nth(stage.ordinal) {
                Some((index, _)) => runner.stages.memories[index] = stage.memory,
                None => runner.stages.orphans.extend(stage.memory.held),
            }
        }
        Ok(runner)
    }

    /// All state, including the lines that are held. It is empty if there is none.
    pub fn save(&self) -> Vec<u8> {
        let Stages { pipeline, memories, orphans, .. } = &self.stages;
        let mut out = Vec::new();
        for (index, memory) in memories.iter().enumerate().filter(|(_, memory)| !memory.is_empty()) {
            let name = &pipeline.steps[index].name;
            let ordinal = pipeline.steps[..index].iter().filter(|step| step.name == *name).count();
            saved::encode(&mut out, name, ordinal, &memory.held, &memory.numbers);
        }
        if !orphans.is_empty() {
            saved::encode(&mut out, "", 0, orphans, &Memory::default().numbers);
        }
        out
    }

    /// Emits the entries that this line completes.
    pub fn push(&mut self, line: Line<'_>, emit: &mut Emit<'_>) {
        self.stages.run_orphans(emit);
        self.entry.load(&line);
        self.stages.run(0, &mut self.entry, emit);
    }

    /// The time at which [`Runner::expire`] will release an entry.
    pub fn deadline(&self) -> Option<Timestamp> {
        if !self.stages.orphans.is_empty() {
            return Some(Timestamp::EPOCH);
        }
        self.stages.held().map(|held| held.deadline).filter(|deadline| *deadline < Timestamp::MAX).min()
    }

    /// Releases the entries that have waited long enough for more lines. Time ends an entry nowhere else, so a replay must
    /// repeat this call.
    pub fn expire(&mut self, now: Timestamp, emit: &mut Emit<'_>) {
        self.stages.run_orphans(emit);
        for index in 0..self.stages.memories.len() {
            self.stages.memories[index].release(|held| held.deadline <= now);
            self.stages.run_released(index, emit);
        }
    }

    /// Releases all entries, because the source has ended.
    pub fn finish(&mut self, emit: &mut Emit<'_>) {
        self.expire(Timestamp::MAX, emit);
    }

    /// The smallest position of a line that is held.
    pub fn held_from(&self) -> Option<u64> {
        self.stages.held().chain(&self.stages.orphans).map(|held| held.entry.position).min()
    }

    /// The time before which a `limit` stage wants no more lines.
    pub fn paused_until(&self) -> Option<Timestamp> {
        self.stages.scratch.paused_until
    }

    /// From now on, records the effect of each stage for [`Runner::take_trace`].
    pub fn start_tracing(&mut self) {
        self.stages.trace = Some(Vec::new());
    }

    /// Texts such as `json: extracted level = "warn"`, since the last call.
    pub fn take_trace(&mut self) -> Vec<String> {
        self.stages.trace.as_mut().map(std::mem::take).unwrap_or_default()
    }
}

impl Stages {
    fn held(&self) -> impl Iterator<Item = &Held> {
        self.memories.iter().flat_map(|memory| &memory.held)
    }

    /// Runs the steps from `index` on.
    fn run(&mut self, mut index: usize, entry: &mut Entry, emit: &mut Emit<'_>) {
        while let Some(step) = self.pipeline.steps.get(index) {
            let before = self.trace.is_some().then(|| entry.clone());
            clear_buffer(&mut self.scratch.text);
            self.scratch.fields.clear();
            let mut work = Work { memory: &mut self.memories[index], scratch: &mut self.scratch };
            let flow = step.stage.run(entry, &mut work);
            self.run_released(index, emit);
            if let (Some(trace), Some(before)) = (&mut self.trace, before) {
                trace::describe(trace, &self.pipeline.steps[index].name, &before, entry, flow);
            }
            index += match flow {
                Flow::Next => 1,
                Flow::Skip(count) => 1 + count,
                Flow::Dropped | Flow::Held => return,
            };
        }
        emit(Row {
            stream: self.scratch.streams.stream_of(entry),
            text: &entry.text,
            timestamp: entry.timestamp,
            has_own_timestamp: entry.has_own_timestamp,
            metadata: self.metadata.of(&entry.metadata),
            position: entry.position,
        });
    }

    fn run_released(&mut self, index: usize, emit: &mut Emit<'_>) {
        for mut entry in std::mem::take(&mut self.memories[index].released) {
            if let Some(trace) = &mut self.trace {
                trace::describe_release(trace, &self.pipeline.steps[index].name, &entry);
            }
            self.run(index + 1, &mut entry, emit);
        }
    }

    fn run_orphans(&mut self, emit: &mut Emit<'_>) {
        for mut held in std::mem::take(&mut self.orphans) {
            self.run(0, &mut held.entry, emit);
        }
    }
}

impl SortedMetadata {
    fn of(&mut self, metadata: &Fields) -> &[(String, String)] {
        if self.unsorted.as_bytes() != metadata.as_bytes() {
            self.unsorted.clear();
            self.unsorted.extend(metadata);
            self.pairs.clear();
            for (name, value) in metadata.all(&Labels::default()) {
                if !value.is_empty() {
                    self.pairs.push((name.to_owned(), String::from_utf8_lossy(value).into_owned()));
                }
            }
        }
        &self.pairs
    }
}
