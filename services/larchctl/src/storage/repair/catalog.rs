//! Repairs facts and documents: puts back an intact copy, or rebuilds the catalog from segments.

use std::collections::BTreeSet;

use bytes::Bytes;
use larch_proto::Partition;
use larch_store::{
    CatalogSets, Content, DeleteDocument, Deletes, Depth, Fact, FactName, Facts, Finding, IntactCopy, Key,
    MAX_FACT_BYTES, ObjectError, Problem, Rebuild, RebuildMode, RebuildTotals, check_documents, is_obsolete,
    list_partition, read_facts,
};

use super::Repair;
use super::outcome::{Loss, Outcome};

impl Repair<'_> {
    pub(super) async fn repair_documents(&mut self) -> Result<(), ObjectError> {
        let deletes = Deletes::new(self.tool.store.clone(), self.tool.env.clone());
        for (key, document, problem) in check_documents(&self.tool.store, self.tenant).await? {
            let outcome = match self.put_back(&key, &Content::Delete(document)).await? {
                Some(outcome) => outcome,
                None if self.accepts_loss => {
                    deletes.give_up(self.tenant, document).await?;
                    Outcome::LostDocument(describe_loss(document))
                }
                None => Outcome::WouldLoseDocument(describe_loss(document)),
            };
            self.outcomes.objects.push((Finding { object: key.to_string(), problem }, outcome));
        }
        Ok(())
    }

    /// Replaces an object by an intact copy. `None` if there is none.
    pub(super) async fn put_back(
        &mut self,
        key: &Key,
        content: &Content,
    ) -> Result<Option<Outcome>, ObjectError> {
        let accept = |bytes: Bytes| content.check(&bytes, Depth::Rows).is_ok().then_some(bytes);
        let Some(copy) = self.copies.find(key, content.max_bytes(), accept).await? else { return Ok(None) };
        self.tool.store.put(key, copy.value).await?;
        Ok(Some(Outcome::Repaired(format!("copied from {}", copy.origin))))
    }

    /// Returns the facts after the repair.
    pub(super) async fn repair_facts(&mut self, partition: Partition) -> Result<Facts, ObjectError> {
        let mut facts = self.read_facts(partition).await?;
        let mut tried = BTreeSet::new();
        // An add that returns may name another missing one.
        while facts.problems().iter().any(|(name, _)| !tried.contains(name)) {
            // Removals come first, because they decide whether an add is still needed.
            for (name, problem) in facts.problems().into_iter().rev().filter(|(name, _)| tried.insert(*name))
            {
                let key = Key::fact(self.tenant, partition, name);
                let accept = |bytes| decode_intact(partition, name, bytes);
                let found = self.copies.find(&key, MAX_FACT_BYTES, accept).await?;
                let Some(IntactCopy { value: (fact, bytes), origin }) = found else { continue };
                let text = if is_obsolete(&fact, &facts.sets) {
                    self.tool.store.delete(&key).await?;
                    format!("deleted, because {origin} shows that its segments were replaced")
                } else {
                    self.tool.store.put(&key, bytes).await?;
                    facts.sets.apply(&fact);
                    format!("copied from {origin}")
                };
                self.outcomes
                    .objects
                    .push((Finding { object: key.to_string(), problem }, Outcome::Repaired(text)));
            }
            facts = self.read_facts(partition).await?;
        }
        if facts.problems().is_empty() {
            return Ok(facts);
        }
        self.rebuild_facts(partition, &facts).await?;
        self.read_facts(partition).await
    }

    /// Rebuilds a partition whose damaged facts have no copy.
    async fn rebuild_facts(&mut self, partition: Partition, facts: &Facts) -> Result<(), ObjectError> {
        let mode = if self.accepts_loss { RebuildMode::AcceptLoss } else { RebuildMode::Lossless };
        let mut results = Vec::new();
        let rebuild = Rebuild { mode, ..self.lossless_rebuild() };
        rebuild
            .partition(partition, &mut RebuildTotals::default(), &mut |result| results.push(result))
            .await?;
        for finding in facts.findings(self.tenant, partition) {
            let result = results.iter().find(|result| result.object == finding.object);
            let outcome = match result.map(|result| &result.problem) {
                Some(Problem::GivenUp(_)) => Outcome::Lost(Loss::of_fact(partition)),
                Some(Problem::Missing | Problem::Corrupt(_)) if self.accepts_loss => Outcome::other_format(),
                Some(Problem::Missing | Problem::Corrupt(_)) => Outcome::WouldLose(Loss::of_fact(partition)),
                _ => Outcome::Repaired("rebuilt from segments".to_owned()),
            };
            self.outcomes.objects.push((finding, outcome));
        }
        Ok(())
    }

    /// Announces intact segments that no fact names.
    pub(super) async fn rebuild(&self, partition: Partition) -> Result<(), ObjectError> {
        self.lossless_rebuild().partition(partition, &mut RebuildTotals::default(), &mut |_| {}).await?;
        Ok(())
    }

    pub(super) async fn read_facts(&self, partition: Partition) -> Result<Facts, ObjectError> {
        let listed = list_partition(&self.tool.store, self.tenant, partition).await?;
        read_facts(&self.tool.catalog, self.tenant, partition, &listed).await
    }

    fn lossless_rebuild(&self) -> Rebuild<'_> {
        let store = &self.tool.store;
        let catalog = &self.tool.catalog;
        let env = &self.tool.env;
        Rebuild { store, catalog, env, tenant: self.tenant, mode: RebuildMode::Lossless }
    }
}

const fn describe_loss(document: DeleteDocument) -> &'static str {
    match document {
        DeleteDocument::Request(_) => "this delete request; its lines may show until you send it again",
        DeleteDocument::LogEntry(_) => "this entry of the log; its delete request stays in force",
        DeleteDocument::Rewrite(..) => "this count of removed lines; the report will name too few",
        DeleteDocument::Report(_) => "this report; the compactor writes it again after a restart",
    }
}

/// The fact in an object, if it and all its embedded segments are intact.
fn decode_intact(partition: Partition, name: FactName, bytes: Bytes) -> Option<(Fact, Bytes)> {
    let fact = Fact::decode(name, &bytes).ok()?;
    let mut sets = CatalogSets::default();
    sets.apply(&fact);
    Content::of_fact(partition, name, &sets).check(&bytes, Depth::Rows).ok()?;
    Some((fact, bytes))
}
