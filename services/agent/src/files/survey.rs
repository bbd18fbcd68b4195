//! Measures large compressed files in steps, so that other files are read meanwhile. The search of their tail waits.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use super::candidate::Candidate;
use super::content::{Content, Measurement, STEP_BYTES, check_expansion};
use super::disk::{FileIdentity, Stat};
use super::mark::{self, TAIL_BYTES};
use crate::ledger::Mark;

/// A smaller log expands to about one step, so the search measures it at once.
const MIN_BYTES: u64 = 64 << 10;

#[derive(Default)]
pub(super) struct Surveys(BTreeMap<FileIdentity, Survey>);

struct Survey {
    stat: Stat,
    /// The offsets at which the search compares the file with marks.
    offsets: BTreeSet<u64>,
    /// `None` when it is finished.
    content: Option<Content>,
    /// As far as it has come.
    measurement: Measurement,
}

impl Surveys {
    /// Gives a candidate its measurement, or starts one and returns false.
    ///
    /// With `accepts_old_failure`, a file that is still being written does not keep the search waiting.
    pub(super) fn apply(&mut self, file: &mut Candidate, marks: &[Mark], accepts_old_failure: bool) -> bool {
        let stat = file.stat;
        if !file.content.is_compressed() || stat.size < MIN_BYTES {
            return true;
        }
        let similar = marks.iter().filter(|mark| mark::starts_with(&file.head, mark.head));
        let offsets: BTreeSet<u64> = similar.map(|mark| mark.offset).collect();
        let fits = |survey: &&Survey| match survey.measurement.size {
            Ok(_) => survey.stat == stat && offsets.is_subset(&survey.offsets),
            Err(_) => survey.stat == stat || accepts_old_failure,
        };
        if let Some(survey) = self.0.get(&stat.identity).filter(fits) {
            file.content.set_measurement(stat, survey.measurement.clone());
            return survey.content.is_none();
        }
        let measurement = Measurement { size: Ok(0), samples: vec![(0, file.head.clone())] };
        self.0.insert(
            stat.identity,
            Survey { stat, offsets, content: Some(file.content.duplicate()), measurement },
        );
        false
    }

    /// The file whose survey the next step continues.
    pub(super) fn running(&self) -> Option<&Content> {
        self.0.values().find_map(|survey| survey.content.as_ref())
    }

    /// Returns false if all are finished.
    pub(super) fn step(&mut self) -> bool {
        let Some(survey) = self.0.values_mut().find(|survey| survey.content.is_some()) else { return false };
        if let Err(error) = survey.step() {
            survey.measurement.size = Err(Arc::new(error));
            survey.content = None;
        }
        true
    }

    /// Forgets the files that are gone or have changed.
    pub(super) fn retain(&mut self, is_present: impl Fn(Stat) -> bool) {
        self.0.retain(|_, survey| is_present(survey.stat));
    }
}

impl Survey {
    fn step(&mut self) -> io::Result<()> {
        let (Some(content), Ok(position)) = (&mut self.content, &mut self.measurement.size) else {
            return Ok(());
        };
        // A sample may begin in the last step.
        let start = position.saturating_sub(TAIL_BYTES as u64);
        let bytes = content.bytes_at(start, STEP_BYTES as usize)?;
        let end = check_expansion(self.stat, start + bytes.len() as u64)?;
        let is_last = bytes.len() < STEP_BYTES as usize;
        let passed = self.offsets.iter().copied().filter(|offset| (*position + 1..=end).contains(offset));
        for offset in passed.chain(is_last.then_some(end)) {
            let first = offset.saturating_sub(TAIL_BYTES as u64).max(start);
            self.measurement
                .samples
                .push((first, bytes[(first - start) as usize..(offset - start) as usize].to_vec()));
        }
        *position = end;
        if is_last {
            self.content = None;
        }
        Ok(())
    }
}
