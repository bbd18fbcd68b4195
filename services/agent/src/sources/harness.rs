//! A job whose collector only remembers what it gets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use larch_config::{IgnoredKeys, parse_yaml, read_over};
use larch_relabel::{RelabelSettings, Relabeling};
use larch_runtime::{Env, Scope};
use larch_telemetry::{Format, Registry};
use larch_types::Section;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};

use super::SourceSettings;
use crate::intake::{Board, Entry, FeedRequest, FileTargets, Job, Request, TargetKind, TargetState};

const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default)]
pub(super) struct Collected {
    pub(super) entries: Vec<Entry>,
    pub(super) cursors: BTreeMap<String, String>,
    /// Each publication, oldest first.
    pub(super) files: Vec<FileTargets>,
    /// While set, requests wait, as they do when a client's queue is full.
    pub(super) is_full: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Rules {
    rules: Vec<RelabelSettings>,
}

impl Section for Rules {}

pub(super) struct Harness {
    pub(super) job: Job,
    pub(super) collected: watch::Sender<Collected>,
    collector: Scope,
}

fn read<S: Section>(yaml: &str) -> Result<S, String> {
    let base = parse_yaml("base", "{}").unwrap();
    let given = parse_yaml("test", yaml).unwrap();
    let (section, unknown) =
        read_over::<S>(&base, &given, &IgnoredKeys::default(), "job").map_err(|e| e.to_string())?;
    assert!(unknown.is_empty(), "{unknown:?}");
    section.check().map_err(|error| error.to_string())?;
    Ok(section)
}

pub(super) fn settings(yaml: &str) -> SourceSettings {
    read(yaml).unwrap()
}

impl Harness {
    /// `rules` is a YAML list of `relabel_configs`.
    pub(super) fn new(rules: &str) -> Self {
        let (requests, receiver) = mpsc::channel(16);
        let rules: Rules = read(&format!("rules: {rules}")).unwrap();
        let job = Job {
            name: "test".into(),
            env: Env::system(),
            scope: Scope::default(),
            registry: Registry::default(),
            hostname: "node-1".into(),
            relabeling: Arc::new(Relabeling::new(&rules.rules).unwrap()),
            board: Board::default(),
            requests,
        };
        let collected = watch::Sender::default();
        let collector = Scope::default();
        collector.spawn("collector", collect(receiver, collected.clone()));
        Self { job, collected, collector }
    }

    /// Stops the sources. The collector keeps its state for the next ones.
    pub(super) async fn restart(&mut self) {
        self.job.scope.close(PATIENCE).await.unwrap();
        self.job.scope = self.collector.child();
    }

    pub(super) async fn until(&self, is_done: impl Fn(&Collected) -> bool) -> Collected {
        let mut changes = self.collected.subscribe();
        let is_in_time = tokio::time::timeout(PATIENCE, changes.wait_for(|all| is_done(all))).await.is_ok();
        assert!(is_in_time, "{:#?}\n{:#?}", self.job.board.states(), *self.collected.borrow());
        self.collected.borrow().clone()
    }

    /// Waits for an entry with this text, and returns all as `LABELS TEXT`.
    pub(super) async fn lines_until(&self, last: &str) -> Vec<String> {
        let collected = self.until(|all| all.entries.iter().any(|entry| entry.line == last)).await;
        collected.entries.iter().map(|entry| format!("{} {}", entry.stream.labels(), entry.line)).collect()
    }

    /// Waits for something that announces no changes, such as a metric.
    pub(super) async fn poll<T>(&self, check: impl Fn(&Self) -> Option<T>) -> T {
        let wait = async {
            loop {
                match check(self) {
                    Some(value) => return value,
                    None => self.job.env.sleep(Duration::from_millis(5)).await,
                }
            }
        };
        tokio::time::timeout(PATIENCE, wait)
            .await
            .unwrap_or_else(|_| panic!("{:#?}", self.job.board.states()))
    }

    pub(super) fn target(&self, kind: TargetKind) -> Option<TargetState> {
        self.job.board.states().into_iter().find(|state| state.kind == kind)
    }

    /// The value of the first series whose line contains the text.
    pub(super) fn metric(&self, text: &str) -> u64 {
        let page = self.job.registry.encode(Format::Prometheus);
        let line = page.lines().find(|line| !line.starts_with('#') && line.contains(text));
        line.map_or(0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
    }
}

async fn collect(mut requests: mpsc::Receiver<Request>, collected: watch::Sender<Collected>) {
    while let Some(request) = requests.recv().await {
        drop(collected.subscribe().wait_for(|all| !all.is_full).await);
        collected.send_modify(|all| match request {
            Request::Files(files) => all.files.push(files),
            Request::Feed(key, FeedRequest::Cursor(answer)) => {
                drop(answer.send(all.cursors.get(&key.name).cloned()));
            }
            Request::Feed(key, FeedRequest::Store { entries, cursor, answer, .. }) => {
                all.entries.extend(entries);
                all.cursors.extend(cursor.map(|cursor| (key.name, cursor)));
                answer.send(()).unwrap_or_default();
            }
            Request::Feed(key, FeedRequest::Forget) => drop(all.cursors.remove(&key.name)),
        });
    }
}

#[test]
fn invalid_settings_name_their_key_and_the_cure() {
    let mut errors = String::new();
    for yaml in [
        "docker_sd_configs: [{host: /var/run/docker.sock}]",
        "docker_sd_configs: [{host: 'unix:///a', refresh_interval: 0s}]",
        "kubernetes_sd_configs: [{role: node}]",
        "kubernetes_sd_configs: [{role: pod, files_only: true, selectors: [{role: pod, label: a=b}]}]",
        "kubernetes_events: {labels: {a-b: c}}",
        "journal: {matches: ssh}",
        "journal: {labels: {a-b: c}}",
        "syslog: {}",
        "syslog: {listen_address: ':514', listen_protocol: udp, tls_config: {cert_file: a, key_file: b}}",
        "loki_push_api: {server: {grpc_listen_port: 0, http_tls_config: {cert_file: a}}}",
        "otlp: {otlp_config: {log_attributes: [{action: drop}]}}",
    ] {
        errors += &format!("{}\n", read::<SourceSettings>(yaml).unwrap_err());
    }
    expect_test::expect![[r#"
        docker_sd_configs.0.host: must be a URL such as unix:///var/run/docker.sock or tcp://docker:2375
        docker_sd_configs.0.refresh_interval: must be above 0
        kubernetes_sd_configs.0.role: must be pod: only pods have logs
        kubernetes_sd_configs.0.files_only: never calls the API: remove api_server, kubeconfig_file, selectors and own_namespace
        kubernetes_events.labels.a-b: is not a label name: use letters, digits and _, and start with a letter
        journal.matches: must be terms such as _SYSTEMD_UNIT=ssh.service, with spaces between them
        journal.labels.a-b: is not a label name: use letters, digits and _, and start with a letter
        syslog.listen_address: must be an address with a port, such as 0.0.0.0:1514
        syslog.tls_config: needs listen_protocol: tcp
        loki_push_api.server.http_tls_config.key_file: is missing beside the certificate
        otlp.otlp_config.log_attributes.0.attributes: either attributes or regex must be set
    "#]].assert_eq(&errors);
}
