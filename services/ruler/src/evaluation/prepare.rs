//! Checks a loaded group, and decides whether it may be evaluated.

use std::sync::Arc;

use larch_rules::{GroupProgram, InvalidRule, OverBudget, RuleBudget, RuleGroup, fingerprint};

use crate::group::{GroupId, PreparedGroup, Suspension};
use crate::ruler::Ruler;
use crate::work::IsStopped;

/// Fails if the group is invalid. One that exceeds a limit or is blamed for crashes is disabled.
pub(crate) async fn prepare(
    ruler: &Arc<Ruler>,
    id: &GroupId,
    group: Arc<RuleGroup>,
) -> Result<PreparedGroup, String> {
    let inner = Arc::clone(ruler);
    let inner_id = id.clone();
    let prepared =
        ruler.loaders.run(&id.tenant, move |is_stopped| compile(&inner, &inner_id, group, is_stopped));
    prepared.await.map_err(|error| error.to_string())?
}

fn compile(
    ruler: &Ruler,
    id: &GroupId,
    group: Arc<RuleGroup>,
    is_stopped: IsStopped<'_>,
) -> Result<PreparedGroup, String> {
    let fingerprint = fingerprint(&id.tenant, &id.namespace, &group);
    let disabled = |reason: String, until, lacks_memory| PreparedGroup {
        program: GroupProgram::unparsed(Arc::clone(&group)),
        fingerprint,
        memory: Vec::new(),
        disabled: Some(Suspension { reason, until, lacks_memory }),
    };
    if let Some(crashes) = ruler.crashes.disabling(fingerprint) {
        let count = crashes.count;
        let until = crashes.pause_end();
        let reason = format!(
            "the group is disabled until {until}, because it was running during {count} crashes of the ruler; any \
             change of the group enables it at once"
        );
        return Ok(disabled(reason, until, false));
    }
    let _mark = ruler.crashes.mark(fingerprint);
    let mut budget = RuleBudget::new(ruler.memory.of(&id.tenant), is_stopped);
    let until = ruler.env.clock.now().plus(ruler.settings.poll_interval);
    let program = match GroupProgram::new(Arc::clone(&group), &mut budget) {
        Ok(program) => program,
        Err(InvalidRule::OverBudget(error)) => {
            let lacks_memory = matches!(error, OverBudget::Memory(_) | OverBudget::Pool(_));
            return Ok(disabled(format!("the group is disabled, because {error}"), until, lacks_memory));
        }
        Err(error) => return Err(error.to_string()),
    };
    let mut share = ruler.program_memory.of(&id.tenant);
    if share.take(usize::try_from(budget.memory.used()).unwrap_or(usize::MAX)).is_err() {
        let reason = format!(
            "the group is disabled, because the rules of the tenant must leave a quarter of its memory limit of {} \
             (ruler.max_memory_per_tenant) to their results: use fewer or smaller rules, labels and annotations",
            ruler.settings.max_memory_per_tenant
        );
        return Ok(disabled(reason, until, true));
    }
    Ok(PreparedGroup { program, fingerprint, memory: vec![budget.memory, share], disabled: None })
}
