//! Asks all ingesters how old the data on their disks is.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use larch_membership::ServiceKind;
use larch_rpc::CallContext;
use larch_store::NodeRegistry;
use larch_types::{NodeId, Span, Timestamp};

use super::CompactContext;

/// All requests of a round share the answers.
const ASK_EVERY: Span = Span::from_mins(5);

/// An ingester answers from memory.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct IngesterDisks {
    asked: Option<Timestamp>,
    /// An answer stays true, so it still counts while its ingester is away or has restarted.
    nodes: BTreeMap<NodeId, Disk>,
}

#[derive(Debug)]
struct Disk {
    name: String,
    /// The node has no data that it received before this time.
    oldest: Timestamp,
}

impl IngesterDisks {
    /// Fails with the ingester that may still have data from before `time`. `now` must not be ahead of the store's clock.
    pub(super) async fn confirm(
        &mut self,
        context: &CompactContext,
        time: Timestamp,
        now: Timestamp,
    ) -> Result<(), String> {
        if self.asked.is_none_or(|asked| now < asked || now.since(asked) >= ASK_EVERY) {
            self.ask(context, now).await?;
            self.asked = Some(now);
        }
        // Without a registry, the ingester of this process must answer.
        if self.nodes.is_empty() && !context.has_cluster {
            return Err("an ingester to start".to_owned());
        }
        match self.nodes.iter().find(|(_, disk)| disk.oldest < time) {
            None => Ok(()),
            Some((node, Disk { name, .. })) => {
                Err(format!("the ingester {name} ({node}) to confirm that older rows have left its disks"))
            }
        }
    }

    async fn ask(&mut self, context: &CompactContext, now: Timestamp) -> Result<(), String> {
        let view = context.members.view();
        // Gossip knows new nodes that a listing of the registry does not show yet.
        let mut names: BTreeMap<NodeId, String> = view
            .alive(ServiceKind::Ingester)
            .map(|member| (member.node, member.process.name.clone()))
            .collect();
        if context.has_cluster {
            let registry = NodeRegistry::new(context.store.clone(), context.env.clone());
            registry
                .refresh(Duration::ZERO)
                .await
                .map_err(|error| format!("the list of ingesters: {error}"))?;
            let registered = registry.view();
            let members: BTreeSet<NodeId> = registered.roster.members().collect();
            let entries = registered.roster.entries().filter(|(node, _)| members.contains(node));
            names.extend(entries.map(|(node, entry)| (node, entry.info.name.clone())));
        }
        let view = &view;
        let calls = names.keys().copied().map(|node| async move {
            let member = view.find(ServiceKind::Ingester, node)?;
            let call = CallContext::background(context.env.random.next_u128(), TIMEOUT);
            let state = context.transport.ingester(&member.address).state(call).await.ok()?;
            state.disk_age.filter(|_| state.node == node)
        });
        let ages = join_all(calls.collect::<Vec<_>>()).await;
        self.nodes.retain(|node, _| names.contains_key(node));
        for ((node, name), age) in names.into_iter().zip(ages) {
            let disk = self.nodes.entry(node).or_insert(Disk { name, oldest: Timestamp::MIN });
            disk.oldest = disk.oldest.max(age.map_or(Timestamp::MIN, |age| now.minus(age.into())));
        }
        Ok(())
    }
}
