//! One run of the agent with one configuration: the collector, the clients and the sources. A reload starts another.

use std::sync::Arc;
use std::time::Duration;

use larch_pipeline::Counters;
use larch_relabel::Relabeling;
use larch_runtime::{Env, Scope};
use larch_telemetry::Registry;
use larch_wal::Dir;
use tokio::sync::{mpsc, watch};
use tracing::warn;

use crate::collect::{self, Collector, Control, Inspector, JobSetup, Phase, Setup};
use crate::files::{Disk, SavedFiles};
use crate::intake::{Board, Job, Request};
use crate::ledger::{Book, Ledger};
use crate::metrics::Metrics;
use crate::send::{Outbox, Sender, Transport};
use crate::settings::{JobSettings, Settings};
use crate::{sources, static_targets};

/// The collector takes requests in every turn, so a short queue is enough.
const QUEUED_REQUESTS: usize = 64;

/// How long sources may store their last lines, and how long other tasks may take to end.
const CLOSE_TIME: Duration = Duration::from_secs(2);

/// Longer than the collector's own deadline. It only passes if a disk hangs.
const COLLECTOR_TIME: Duration = Duration::from_secs(7);

/// The parts that outlive a reload.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) env: Env,
    pub(crate) scope: Scope,
    pub(crate) registry: Registry,
    pub(crate) counters: Arc<Counters>,
    pub(crate) board: Board,
    pub(crate) hostname: Arc<str>,
}

/// The world outside the process, which the simulator replaces.
pub(crate) struct Outside {
    pub(crate) control: Arc<Control>,
    pub(crate) disk: Arc<dyn Disk>,
    /// `None` keeps no state.
    pub(crate) ledger: Option<Arc<dyn Dir>>,
    /// Has the unsent rest of deleted files. The lock of the ledger covers it.
    pub(crate) saved: Option<Arc<dyn Dir>>,
    pub(crate) keeps_positions: bool,
    /// One for each client.
    pub(crate) transports: Vec<Arc<dyn Transport>>,
    pub(crate) inspector: Option<Inspector>,
}

pub(crate) struct Agent {
    pub(crate) control: Arc<Control>,
    pub(crate) jobs: Vec<Job>,
    pub(crate) metrics: Metrics,
    /// The sources stop first, and the collector and the clients after them.
    sources: Scope,
    core: Scope,
    has_ended: watch::Receiver<bool>,
    /// Keeps the collector's channel open.
    requests: mpsc::Sender<Request>,
}

impl Agent {
    pub(crate) async fn start(
        settings: &Settings,
        shared: &Shared,
        outside: Outside,
    ) -> Result<Self, String> {
        let (requests, received) = mpsc::channel(QUEUED_REQUESTS);
        let (ended, has_ended) = watch::channel(false);
        let control = Arc::clone(&outside.control);
        let sources = shared.scope.child();
        let core = shared.scope.child();
        let metrics = Metrics::new(&shared.registry);
        let mut agent = Self { control, jobs: Vec::new(), metrics, sources, core, has_ended, requests };
        let mut started = agent.start_core(settings, shared, &outside, received, ended).await;
        for job in &settings.scrape_configs {
            if started.is_ok() {
                let result = agent.start_job(job, shared, &outside).await;
                started = result.map_err(|error| format!("job {}: {error}", job.own.job_name));
            }
        }
        match started {
            Ok(()) => Ok(agent),
            Err(error) => {
                agent.stop().await;
                Err(error)
            }
        }
    }

    /// Resolves when the collector has ended.
    ///
    /// # Cancel safety
    /// May be dropped and called again.
    pub(crate) async fn ended(&self) {
        // An error means that the collector never started, or has failed.
        drop(self.has_ended.clone().wait_for(|has_ended| *has_ended).await);
    }

    /// Sends the lines that are read, and saves the positions.
    pub(crate) async fn stop(self) {
        close(&self.sources).await;
        self.control.enter(Phase::Stopping);
        drop(tokio::time::timeout(COLLECTOR_TIME, self.ended()).await);
        close(&self.core).await;
    }

    async fn start_core(
        &self,
        settings: &Settings,
        shared: &Shared,
        outside: &Outside,
        requests: mpsc::Receiver<Request>,
        ended: watch::Sender<bool>,
    ) -> Result<(), String> {
        let env = &shared.env;
        let metrics = self.metrics.clone();
        let outboxes: Vec<_> = settings.clients.iter().map(Outbox::new).collect();
        for (outbox, transport) in outboxes.iter().zip(&outside.transports) {
            let transport = Arc::clone(transport);
            let max_streams = settings.limits_config.max_streams as usize;
            let sender =
                Sender::new(outbox, transport, env, &metrics.clients, &self.control.wake, max_streams);
            let scope = self.core.clone();
            self.core.spawn("sender", async move {
                scope.until_cancelled(sender.run()).await.unwrap_or_default()
            });
        }
        let jobs = settings.scrape_configs.iter().map(|job| job_setup(job, settings, &shared.counters));
        let setup = Setup {
            env: env.clone(),
            disk: Arc::clone(&outside.disk),
            board: shared.board.clone(),
            metrics,
            jobs: jobs.collect::<Result<_, _>>()?,
            outboxes,
            limits: settings.limits_config.clone(),
            intervals: settings.intervals(),
            max_pinned_bytes: settings.target_config.max_pinned_size.as_u64(),
            positions: outside.keeps_positions.then(|| settings.positions.clone()),
            inspector: outside.inspector.clone(),
        };
        let directory = outside.ledger.clone();
        let name = settings.ledger_directory();
        let scope = self.core.clone();
        let saved = outside.saved.clone();
        let open = move || {
            let opened = directory.map(|directory| Ledger::open(directory, &setup.env, &scope)).transpose();
            let opened =
                opened.map_err(|error| format!("cannot open the ledger {}: {error}", name.display()))?;
            let (ledger, book) =
                opened.map_or((None, Book::default()), |(ledger, book)| (Some(ledger), book));
            let saved =
                saved.map(|directory| SavedFiles::open(directory, setup.max_pinned_bytes)).transpose();
            let saved = saved
                .map_err(|error| format!("cannot open the saved files in {}: {error}", name.display()))?;
            Ok::<_, String>((ledger, Box::new(Collector::new(setup, book, saved)?)))
        };
        let (ledger, collector) = env.compute(open).await.map_err(|error| error.to_string())??;
        let scope = self.core.clone();
        let control = Arc::clone(&self.control);
        self.core.spawn("collector", async move {
            match collect::run(collector, ledger, requests, control).await {
                Ok(()) => drop(ended.send_replace(true)),
                Err(error) => scope.fail("collector", error),
            }
        });
        Ok(())
    }

    async fn start_job(
        &mut self,
        settings: &JobSettings,
        shared: &Shared,
        outside: &Outside,
    ) -> Result<(), String> {
        let own = &settings.own;
        let job = Job {
            name: own.job_name.as_str().into(),
            env: shared.env.clone(),
            scope: self.sources.clone(),
            registry: shared.registry.clone(),
            hostname: Arc::clone(&shared.hostname),
            relabeling: Arc::new(Relabeling::new(&own.relabel_configs).map_err(|error| error.to_string())?),
            board: shared.board.clone(),
            requests: self.requests.clone(),
        };
        static_targets::start(&own.static_configs, &own.file_sd_configs, &job, &outside.disk).await;
        Box::pin(sources::start(&settings.sources, &job)).await?;
        self.jobs.push(job);
        Ok(())
    }
}

fn job_setup(job: &JobSettings, settings: &Settings, counters: &Arc<Counters>) -> Result<JobSetup, String> {
    let counters = std::iter::once(Arc::clone(counters)).chain(std::iter::repeat_with(Arc::default));
    let pipelines = counters
        .take(settings.clients.len())
        .map(|counters| job.pipeline(&settings.limits_config, &counters));
    Ok(JobSetup {
        name: job.own.job_name.as_str().into(),
        pipelines: pipelines.collect::<Result<_, _>>().map_err(|problem| problem.to_string())?,
        format: job.format(&settings.limits_config),
        names_services: job.own.detect_service_name,
        tails_from_end: job.own.tail_from_end,
        reads_all_rotated: job.sources.has_container_files(),
    })
}

async fn close(scope: &Scope) {
    if let Err(late) = scope.close(CLOSE_TIME).await {
        warn!(%late, "tasks did not stop in time");
    }
}
