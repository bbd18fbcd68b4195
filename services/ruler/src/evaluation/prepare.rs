//! Checks a loaded group, and decides whether it may be evaluated.

use std::sync::Arc;

use larch_rules::{GroupProgram, InvalidRule, RuleBudget, RuleGroup, fingerprint};

use crate::group::{Disabled, GroupId, PreparedGroup};
use crate::ruler::Ruler;

/// Fails if the group is invalid. One that exceeds a limit or is blamed for crashes is disabled.
pub(crate) async fn prepare(
    ruler: &Arc<Ruler>,
    id: &GroupId,
    group: Arc<RuleGroup>,
) -> Result<PreparedGroup, String> {
    let (inner, inner_id) = (Arc::clone(ruler), id.clone());
    let prepared = ruler.loaders.run(&id.tenant, move |is_stopped| {
        let (ruler, id) = (inner, inner_id);
        let fingerprint = fingerprint(&id.tenant, &id.namespace, &group);
        let disabled = |reason: String, until| PreparedGroup {
            program: GroupProgram::unparsed(Arc::clone(&group)),
            fingerprint,
            memory: ruler.memory.of(&id.tenant),
            disabled: Some(Disabled { reason, until }),
        };
        if let Some(crashes) = ruler.crashes.disabling(fingerprint) {
            let (count, until) = (crashes.count, crashes.pause_end());
            let reason = format!(
                "the group is disabled until {until}, because it was running during {count} crashes of the ruler; any \
                 change of the group enables it at once"
            );
            return Ok(disabled(reason, until));
        }
        let _mark = ruler.crashes.mark(fingerprint);
        let mut budget = RuleBudget::new(ruler.memory.of(&id.tenant), is_stopped);
        match GroupProgram::new(Arc::clone(&group), &mut budget) {
            Ok(program) => Ok(PreparedGroup { program, fingerprint, memory: budget.memory, disabled: None }),
            Err(InvalidRule::OverBudget(error)) => {
                let until = ruler.env.clock.now().plus(ruler.settings.poll_interval);
                Ok(disabled(format!("the group is disabled, because {error}"), until))
            }
            Err(error) => Err(error.to_string()),
        }
    });
    prepared.await.map_err(|error| error.to_string())?
}
