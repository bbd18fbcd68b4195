//! Takes one workload through the phases of the benchmark.

use super::dataset::{Case, Dataset, Recipe, Workload};
use super::ingest::IngestCost;
use super::measurement::{Correctness, Measurement};
use super::options::{Options, Phase};
use super::plot::{Comparison, Panel};
use super::progress::Progress;
use super::queries::{COLD, PANELS};
use super::query::Kind;
use super::report::{Cells, Figure, Figures, Report};
use super::single::Timing;
use super::slow_store::LATENCY;
use super::sql::Languages;
use super::system::{PEER, System};
use super::{browser, concurrent, ingest, merged, single};
use crate::Result;
use crate::bodies::MIB;

/// Larch flushes a tenant at 64 MiB, or at 48 MiB if the rows arrive as fast as here.
const FRESH_BYTES: usize = 32 << 20;

pub(super) struct Benchmark<'a> {
    pub(super) options: &'a Options,
    pub(super) recipe: Recipe,
    pub(super) progress: &'a Progress,
}

impl Benchmark<'_> {
    /// Returns the figures of Larch that depend on the size.
    pub(super) fn run(&self, report: &mut Report) -> Result<Vec<Figure>> {
        let workload = self.recipe.workload;
        let progress = self.progress;
        let has = |phase: Phase| self.options.phases.contains(&phase) && phase.uses(workload);
        if has(Phase::Fresh) {
            self.fresh(report)?;
        }
        if !self.options.phases.iter().any(|phase| *phase != Phase::Fresh && has(*phase)) {
            return Ok(Vec::new());
        }
        let dataset = self.generate(self.recipe.bytes)?;
        let mut systems = Vec::new();
        let mut costs = Vec::new();
        for binary in &self.options.binaries {
            let system = System::start(binary)?;
            costs.push(ingest::store(&system, workload, &dataset, progress)?);
            systems.push(system);
        }
        let rows: Vec<Cells> = costs.iter().map(|cost| cost.cells.clone()).collect();
        report.add_table(&self.title("pushes", &dataset), ingest::NOTE, &rows);
        for other in &costs[1..] {
            let title = self.title(&format!("pushes against {}", other.figures.name), &dataset);
            report.add_ratios(&title, "From the table above.", &costs[0].figures, &other.figures);
        }
        let mut figures = costs[0].figures.values.clone();
        let note = "Caches are warm after the first run.";
        if has(Phase::Stored) {
            let timings = self.warm("stored rows", note, &systems, &dataset, report)?;
            report.panels.extend(self.panel(&dataset, &costs, &timings));
            figures.extend(single::medians("stored", &timings));
        }
        if has(Phase::Sql) {
            let languages =
                Languages { larch: systems[0].target, range: &dataset.range, runs: self.options.runs };
            languages.compare(
                &self.title("SQL against LogQL", &dataset),
                &self.cases(&dataset),
                progress,
                report,
            )?;
        }
        if has(Phase::Merged) {
            let title = self.title("merges", &dataset);
            systems = merged::merge_all(&self.options.binaries, systems, &dataset, &title, progress, report)?;
            figures.extend(single::medians(
                "merged",
                &self.warm("merged rows", note, &systems, &dataset, report)?,
            ));
        }
        if has(Phase::Cold) {
            figures.extend(self.cold(&systems, &dataset, report)?);
        }
        if has(Phase::Browser) {
            browser::first_view(&systems[0], &dataset, progress, report)?;
        }
        if has(Phase::Burst) {
            concurrent::burst(&systems, &dataset, self.options.runs, progress, report)?;
        }
        if has(Phase::Dashboard) {
            concurrent::dashboard(&systems, self.recipe, &dataset, progress, report)?;
        }
        Ok(figures)
    }

    fn generate(&self, bytes: usize) -> Result<Dataset> {
        let has_dashboard = self.options.phases.contains(&Phase::Dashboard);
        let is_wanted =
            |name: &str| self.options.has_query(name) || (has_dashboard && PANELS.contains(&name));
        Dataset::generate(self.recipe, bytes, &is_wanted, tempfile::tempfile()?, self.progress)
    }

    /// Empty servers get only the end of the workload, so every answer comes from rows that Larch has not flushed.
    /// Then they flush these rows, and answer again.
    fn fresh(&self, report: &mut Report) -> Result<()> {
        let dataset = self.generate(FRESH_BYTES)?;
        let mut systems = Vec::new();
        for binary in &self.options.binaries {
            let step =
                self.progress.step(format!("push fresh rows to {}", binary.name), dataset.pushes.len());
            let system = System::start(binary)?;
            ingest::push(&system, self.recipe.workload, &dataset, &step)?;
            if system.target.is_peer {
                system.flush()?;
            }
            system.settle(&step)?;
            systems.push(system);
        }
        let note = "The servers have only the newest rows, with needles of their own. Larch has not flushed them. \
                    VictoriaLogs writes rows to its disk within seconds.";
        let fresh = self.warm("fresh rows", note, &systems, &dataset, report)?;
        let step = self.progress.step("flush fresh rows".to_owned(), systems.len());
        for system in &systems {
            if system.metric("larch_ingester_flushes_total")? > 0.0 {
                return Err(format!("{} has flushed rows that were meant to be fresh", system.name).into());
            }
            system.flush()?;
            system.settle(&step)?;
        }
        drop(step);
        let flushed =
            self.warm("flushed rows", "The fresh rows after a flush.", &systems, &dataset, report)?;
        let fresh = Figures { name: "fresh".to_owned(), values: single::medians("median", &fresh) };
        let flushed = Figures { name: "flushed".to_owned(), values: single::medians("median", &flushed) };
        report.add_ratios(&self.title("fresh against flushed", &dataset), "Larch only.", &fresh, &flushed);
        Ok(())
    }

    fn warm<'d>(
        &self,
        subject: &str,
        note: &str,
        systems: &[System],
        dataset: &'d Dataset,
        report: &mut Report,
    ) -> Result<Vec<Timing<'d>>> {
        let title = self.title(subject, dataset);
        let cases = self.cases(dataset);
        let runs = self.options.runs;
        let step =
            self.progress.step(format!("query {subject} of {}", self.recipe.workload.name()), cases.len());
        let mut timings = Vec::new();
        for case in cases {
            timings.push(single::warm(systems, case, &dataset.range, runs, &step)?);
        }
        let needles = single::needle_rows(&systems[0], dataset, &timings)?;
        drop(step);
        single::add_table(report, &title, &format!("{note} Medians of {runs} runs."), &timings);
        report.add_table(
            &format!("{title}: reads for needles"),
            "Larch only. The shares are of all data. Rows that are not sealed yet count as rows, but not as chunks read.",
            &needles,
        );
        Ok(timings)
    }

    fn cold(&self, systems: &[System], dataset: &Dataset, report: &mut Report) -> Result<Vec<Figure>> {
        let mut cases = self.cases(dataset);
        if self.options.only.is_empty() {
            cases.retain(|case| case.query.is_needle() || COLD.contains(&case.query.name.as_str()));
        }
        let step = self.progress.step(format!("query {} cold", self.recipe.workload.name()), cases.len());
        let mut timings = Vec::new();
        for case in cases {
            let mut measurements = Vec::new();
            for (binary, writer) in self.options.binaries.iter().zip(systems) {
                if !writer.target.is_peer {
                    measurements.push(single::cold(binary, writer, case, &dataset.range)?);
                }
            }
            timings.push(Timing { case, measurements });
            step.advance()?;
        }
        drop(step);
        let note = format!(
            "Each query runs once, in a new process with empty caches, behind an S3 store with a latency of {LATENCY:?}. \
             Larch only, because {PEER} reads a local disk."
        );
        single::add_table(report, &self.title("cold", dataset), &note, &timings);
        Ok(single::medians("cold", &timings))
    }

    /// Returns `None` without the peer.
    fn panel(&self, dataset: &Dataset, costs: &[IngestCost], timings: &[Timing<'_>]) -> Option<Panel> {
        let peer = self.options.binaries.iter().position(|binary| binary.name == PEER)?;
        let mut comparisons = Vec::new();
        for Timing { case, measurements } in timings {
            let is_alike = measurements[peer].correctness == Correctness::Right
                && !matches!(case.query.kind, Kind::Volume | Kind::VolumeRange | Kind::Stats);
            let name = format!("{}{}", case.query.name, if is_alike { "" } else { " *" });
            let [larch, peer] = [&measurements[0], &measurements[peer]].map(Measurement::median);
            comparisons.push(Comparison { name, larch, peer });
        }
        let subject = match self.recipe.workload {
            Workload::Fleet => "a week of a Kubernetes cluster",
            Workload::Dense => "a day of 100 busy streams",
        };
        let note = format!(
            "Pushes take {:.0} s of CPU in Larch (before merges) and {:.0} s in {PEER}. Larch stores {:.0} MiB and {PEER} {:.0} MiB.",
            costs[0].cpu_seconds, costs[peer].cpu_seconds, costs[0].stored_mib, costs[peer].stored_mib
        );
        Some(Panel { title: self.title(subject, dataset), note, comparisons })
    }

    fn cases<'d>(&self, dataset: &'d Dataset) -> Vec<&'d Case> {
        dataset.cases.iter().filter(|case| self.options.has_query(&case.query.name)).collect()
    }

    fn title(&self, subject: &str, dataset: &Dataset) -> String {
        let mib = dataset.bytes as f64 / MIB;
        let millions = dataset.rows as f64 / 1e6;
        format!("{}: {subject} ({mib:.0} MiB, {millions:.2} million rows)", self.recipe.workload.name())
    }
}
