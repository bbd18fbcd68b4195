//! The steps, bytes and time that work on a rule may take, because rules come from tenants.

use larch_logql::{BudgetError, Memory, Sample};
use larch_types::{ByteSize, Labels};

/// The steps of five templates at their limit, or about half a second. A rule with 500 alerts and five ordinary
/// templates takes 100,000.
pub(crate) const MAX_STEPS: usize = 5_000_000;

/// Memory of a label or an annotation besides its text.
pub(crate) const PAIR_BYTES: usize = 64;

/// A ruler copies the labels of a series this often: for its state, the store, notifications and remote write.
const LABEL_COPIES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OverBudget {
    #[error(
        "the work exceeds the limit of {MAX_STEPS} steps: use fewer or simpler templates and expressions"
    )]
    Steps,
    #[error(
        "the rules and alerts of the tenant exceed its memory limit of {0} (ruler.max_memory_per_tenant): use fewer \
         or smaller rules, labels and annotations"
    )]
    Memory(ByteSize),
    #[error(
        "the rules of all tenants together are too close to their memory limit of {0} (ruler.max_memory)"
    )]
    Pool(ByteSize),
    #[error("the work exceeds its time limit: use fewer or simpler templates and expressions")]
    Stopped,
}

impl From<BudgetError> for OverBudget {
    fn from(error: BudgetError) -> Self {
        match error {
            BudgetError::Memory(limit) => Self::Memory(limit),
            BudgetError::Pool(limit) => Self::Pool(limit),
            BudgetError::Stopped => Self::Stopped,
        }
    }
}

/// The budget for preparing one group, or for evaluating one rule.
pub struct RuleBudget<'a> {
    /// Pays for the results. The caller keeps it as long as them.
    pub memory: Memory,
    /// Bytes that the caller holds for the alerts or series of the previous evaluation. They cover the new ones.
    pub prepaid: usize,
    pub(crate) spent_steps: usize,
    pub(crate) is_stopped: &'a dyn Fn() -> bool,
}

impl<'a> RuleBudget<'a> {
    /// `is_stopped` returns whether the work was cancelled or its time is over.
    pub fn new(memory: Memory, is_stopped: &'a dyn Fn() -> bool) -> Self {
        Self { memory, prepaid: 0, spent_steps: 0, is_stopped }
    }

    pub(crate) fn steps(&mut self, count: usize) -> Result<(), OverBudget> {
        self.spent_steps = self.spent_steps.saturating_add(count);
        if self.spent_steps > MAX_STEPS {
            return Err(OverBudget::Steps);
        }
        if (self.is_stopped)() { Err(OverBudget::Stopped) } else { Ok(()) }
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Result<(), OverBudget> {
        Ok(self.memory.take(count)?)
    }

    /// Pays for an alert or a series.
    pub(crate) fn result_bytes(&mut self, count: usize) -> Result<(), OverBudget> {
        let covered = count.min(self.prepaid);
        self.prepaid -= covered;
        self.bytes(count - covered)
    }
}

/// For tools and tests, which have no other tenants and no deadline.
impl Default for RuleBudget<'_> {
    fn default() -> Self {
        Self::new(Memory::new(ByteSize::mib(256)), &|| false)
    }
}

/// Estimated memory of the result of a query.
pub fn sample_bytes(samples: &[Sample]) -> usize {
    let labels = samples.iter().flat_map(|sample| sample.labels.iter());
    samples.len() * PAIR_BYTES + pair_bytes(labels.map(|label| (&*label.name, &*label.value)))
}

/// Estimated memory of a series that a ruler writes, with all copies.
pub fn series_bytes(labels: &Labels) -> usize {
    LABEL_COPIES * pair_bytes(labels.iter().map(|label| (&*label.name, &*label.value)))
}

pub(crate) fn pair_bytes(pairs: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> usize {
    pairs.into_iter().map(|(name, value)| PAIR_BYTES + name.as_ref().len() + value.as_ref().len()).sum()
}
