//! The command line and the environment, and the settings that follow from them.

use std::path::{Path, PathBuf};

use larch_config::{Environment, FlagKind, parse_arguments, switch};
use larch_types::{Secret, Section};
use serde_json::{Value, json};

use crate::files::Pattern;
use crate::send::{ClientSettings, PUSH_PATH};
use crate::settings::{self, JobSettings, Settings};
use crate::sources::{docker_recipe, events_recipe, journal_recipe, kubernetes_recipe};
use crate::static_targets::is_label_name;

const SWITCHES: &[&str] = &[
    "check-syntax",
    "config.expand-env",
    "docker",
    "dry-run",
    "help",
    "journal",
    "kubernetes",
    "kubernetes-events",
    "lean-labels",
    "once",
    "print-config-stderr",
    "server.disable",
    "server.enable-runtime-reload",
    "stdin",
    "version",
];

const WITH_VALUE: &[&str] = &[
    "ca-cert",
    "config.file",
    "from",
    "label",
    "listen",
    "log.level",
    "positions.file",
    "rotated-dir",
    "server.http-listen-address",
    "server.http-listen-port",
    "state-dir",
    "tenant",
    "token-file",
    "url",
];

/// Other names, mostly Promtail's.
const ALIASES: &[(&str, &str)] = &[
    ("client.external-labels", "label"),
    ("client.tenant-id", "tenant"),
    ("client.url", "url"),
    ("config", "config.file"),
    ("h", "help"),
    ("inspect", "dry-run"),
];

pub(super) struct Flags {
    given: Vec<(String, String)>,
    pub(super) words: Vec<String>,
    pub(super) environment: Environment,
    pub(super) hostname: String,
}

impl Flags {
    pub(super) fn parse(
        arguments: &[String],
        environment: Environment,
        hostname: String,
    ) -> Result<Self, String> {
        let canonical = |name: &str| {
            ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, name)| name).to_owned()
        };
        let kind_of = |name: &str| match canonical(name) {
            name if WITH_VALUE.contains(&&*name) => FlagKind::Value,
            _ => FlagKind::Switch,
        };
        let parsed = parse_arguments(arguments, &[], kind_of).map_err(|error| error.to_string())?;
        let given: Vec<_> =
            parsed.settings.into_iter().map(|(name, value)| (canonical(&name), value)).collect();
        for (name, value) in given.iter().filter(|(name, _)| !WITH_VALUE.contains(&&**name)) {
            if !SWITCHES.contains(&&**name) {
                return Err(format!("unknown flag --{name}"));
            }
            switch(value).ok_or_else(|| format!("--{name} is a switch: leave out its value"))?;
        }
        Ok(Self { given, words: parsed.words, environment, hostname })
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.given.iter().rfind(|(given, _)| given == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn is_set(&self, name: &str) -> bool {
        self.value(name).and_then(switch).unwrap_or(false)
    }

    /// Whether the ledger and the positions are used. Several pipes may run at once, and none can be read again.
    pub(super) fn keeps_state(&self) -> bool {
        !self.is_set("dry-run") && (!self.is_set("stdin") || self.state_directory().is_some())
    }

    /// Whether somebody chose the address of the pages.
    pub(super) fn has_address(&self) -> bool {
        self.listen().is_some() || self.value("server.http-listen-port").is_some()
    }

    /// Reads the file, and applies the flags.
    pub(super) fn settings(&self) -> Result<Settings, String> {
        let mut settings = match self.value("config.file") {
            Some(name) => {
                let text =
                    std::fs::read_to_string(name).map_err(|error| format!("cannot read {name}: {error}"))?;
                let expands = self.value("config.expand-env").and_then(switch);
                // Shells set this variable, but do not export it.
                let text =
                    if expands == Some(false) { text } else { text.replace("${HOSTNAME}", &self.hostname) };
                settings::load(name, &text, expands, &self.environment)
                    .map_err(|problems| problems.to_string())?
            }
            None => self.defaults(),
        };
        self.add_jobs(&mut settings)?;
        self.set_clients(&mut settings.clients)?;
        self.set_server(&mut settings)?;
        if let Some(directory) = self.state_directory().map(Path::new) {
            let replaced =
                std::mem::replace(&mut settings.positions.filename, directory.join("positions.yaml"));
            settings.positions.replaced = self.value("config.file").map(|_| replaced);
            settings.wal.dir = PathBuf::new();
        }
        if let Some(file) = self.value("positions.file") {
            settings.positions.filename = file.into();
            settings.positions.replaced = None;
        }
        Ok(settings)
    }

    fn defaults(&self) -> Settings {
        let home = self.variable("HOME").map(|home| Path::new(home).join(".local/state"));
        let of_user = self.variable("XDG_STATE_HOME").map(PathBuf::from).or(home);
        let state =
            of_user.filter(|_| !rustix::process::geteuid().is_root()).unwrap_or_else(|| "/var/lib".into());
        let mut settings = Settings::default();
        settings.positions.filename = state.join("larch-agent/positions.yaml");
        settings.server.http_listen_address = "127.0.0.1".to_owned();
        // A node without pods or containers is healthy.
        settings.server.health_check_target = !self.words.is_empty();
        settings
    }

    fn add_jobs(&self, settings: &mut Settings) -> Result<(), String> {
        if self.is_set("lean-labels") && !self.is_set("kubernetes") {
            return Err("--lean-labels has no effect without --kubernetes: remove it".to_owned());
        }
        if self.words.is_empty() && self.value("rotated-dir").is_some() {
            return Err(
                "--rotated-dir only applies to paths on the command line: set rotated_directories in the job"
                    .to_owned(),
            );
        }
        let docker = self.variable("DOCKER_HOST").unwrap_or("unix:///var/run/docker.sock");
        let jobs = [
            (!self.words.is_empty()).then(|| ("the paths", self.files_recipe())),
            self.is_set("docker").then(|| ("--docker", docker_recipe(docker))),
            self.is_set("kubernetes")
                .then(|| ("--kubernetes", kubernetes_recipe(self.is_set("lean-labels")))),
            self.is_set("kubernetes-events").then(|| ("--kubernetes-events", events_recipe())),
            self.is_set("journal").then(|| ("--journal", journal_recipe())),
        ];
        for (flag, text) in jobs.into_iter().flatten() {
            settings.add_job(flag, &text).map_err(|problems| problems.to_string())?;
        }
        if self.is_set("stdin") {
            settings.scrape_configs = vec![stdin_job(settings.scrape_configs.first())];
            settings.warnings.retain(|warning| !warning.path.starts_with("scrape_configs"));
        }
        if settings.scrape_configs.is_empty() {
            return Err("nothing to read: name files, or pass --docker, --kubernetes, --journal, --stdin or a --config.file with scrape_configs".to_owned());
        }
        Ok(())
    }

    /// The job for the paths on the command line.
    fn files_recipe(&self) -> String {
        let target = |word: &String| {
            let pattern = match std::fs::metadata(word) {
                Ok(metadata) if metadata.is_dir() => format!("{}/**/*.log", Pattern::escape(word)),
                Ok(_) => Pattern::escape(word),
                Err(_) => word.clone(),
            };
            json!({"labels": {"job": "files", "host": self.hostname, "__path__": pattern}})
        };
        let rotated =
            self.given.iter().filter(|(name, _)| name == "rotated-dir").map(|(_, value)| value.as_str());
        let job = json!({
            "job_name": "files",
            "rotated_directories": rotated.collect::<Value>(),
            "static_configs": self.words.iter().map(target).collect::<Value>(),
            "detect_framing": true,
            "join_stack_traces": true,
            "detect_service_name": true,
        });
        job.to_string()
    }

    fn set_clients(&self, clients: &mut Vec<ClientSettings>) -> Result<(), String> {
        let from_environment = |variable| self.variable(variable).filter(|_| clients.is_empty());
        let given = |flag, variable| self.value(flag).or(from_environment(variable));
        let url = given("url", "LARCH_ADDR");
        let tenant = given("tenant", "LARCH_TENANT");
        let token_file = given("token-file", "LARCH_TOKEN_FILE");
        let authorities = given("ca-cert", "LARCH_CA_CERT");
        let token = from_environment("LARCH_TOKEN").filter(|_| token_file.is_none());
        if clients.is_empty() {
            clients.push(ClientSettings { url: push_url("localhost:3100"), ..ClientSettings::default() });
        }
        if url.is_some() && clients.len() > 1 {
            return Err(
                "--url is ambiguous, because the file has several clients: change the file".to_owned()
            );
        }
        if self.is_set("dry-run") {
            clients.truncate(1);
        }
        let labels = self.labels()?;
        for client in clients {
            if let Some(url) = url {
                client.url = push_url(url);
            }
            if token.or(token_file).is_some() {
                client.bearer_token = Secret::new(token.unwrap_or_default());
                client.bearer_token_file = token_file.unwrap_or_default().to_owned();
            }
            client.tenant_id = tenant.unwrap_or(&client.tenant_id).to_owned();
            client.tls_config.ca_file = authorities.unwrap_or(&client.tls_config.ca_file).to_owned();
            client.external_labels.extend(labels.iter().cloned());
            client.check().map_err(|invalid| format!("invalid server: {invalid}"))?;
        }
        Ok(())
    }

    fn set_server(&self, settings: &mut Settings) -> Result<(), String> {
        let server = &mut settings.server;
        let listen = self.listen().map(|text| text.rsplit_once(':').unwrap_or(("", text)));
        if let Some(host) = listen.map(|(host, _)| host).or(self.value("server.http-listen-address")) {
            server.http_listen_address = host.trim_matches(['[', ']']).to_owned();
        }
        if let Some(port) = listen.map(|(_, port)| port).or(self.value("server.http-listen-port")) {
            server.http_listen_port =
                port.parse().map_err(|_| format!("invalid port {port:?}: write --listen 0.0.0.0:9080"))?;
        }
        if let Some(level) = self.value("log.level") {
            server.log_level = level.parse().map_err(|error| format!("--log.level: {error}"))?;
        }
        // These often run beside an agent that has the port.
        let is_brief = ["dry-run", "once", "stdin"].iter().any(|flag| self.is_set(flag));
        server.disable |= self.is_set("server.disable") || (is_brief && !self.has_address());
        server.enable_runtime_reload |= self.is_set("server.enable-runtime-reload");
        Ok(())
    }

    fn labels(&self) -> Result<Vec<(String, String)>, String> {
        let flags = self.given.iter().filter(|(name, _)| name == "label").map(|(_, value)| value.as_str());
        let pairs =
            self.variable("LARCH_AGENT_LABELS").into_iter().chain(flags).flat_map(|list| list.split(','));
        let parse = |pair: &str| match pair.trim().split_once('=') {
            Some((name, value)) if is_label_name(name) => Ok((name.to_owned(), value.to_owned())),
            _ => Err(format!(
                "invalid label {pair:?}: write name=value, with only letters, digits and _ in the name"
            )),
        };
        pairs.filter(|pair| !pair.is_empty()).map(parse).collect()
    }

    fn state_directory(&self) -> Option<&str> {
        self.value("state-dir").or(self.variable("LARCH_AGENT_STATE_DIR"))
    }

    fn listen(&self) -> Option<&str> {
        self.value("listen").or(self.variable("LARCH_AGENT_LISTEN"))
    }

    fn variable(&self, name: &str) -> Option<&str> {
        self.environment.get(name).filter(|value| !value.is_empty())
    }
}

/// As in Promtail, the standard input replaces the sources of the first job, and gets its labels and stages.
fn stdin_job(first: Option<&JobSettings>) -> JobSettings {
    let mut job = JobSettings::default();
    job.own.job_name = "stdin".to_owned();
    job.own.join_stack_traces = true;
    job.sources.stdin = true;
    if let Some(first) = first {
        job.own.join_stack_traces = first.own.join_stack_traces;
        job.own.detect_framing = first.own.detect_framing || first.sources.has_container_files();
        job.sources.stdin_labels =
            first.own.static_configs.first().map(|group| group.labels.clone()).unwrap_or_default();
        job.pipeline_stages.clone_from(&first.pipeline_stages);
        job.local_zone.clone_from(&first.local_zone);
    }
    job
}

/// `larch:3100` becomes `http://larch:3100/loki/api/v1/push`. The URL of a push stays as it is.
fn push_url(address: &str) -> String {
    let url = if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
    let url = url.trim_end_matches('/');
    if url.ends_with("/push") || url.contains('?') { url.to_owned() } else { format!("{url}{PUSH_PATH}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(line: &str, variables: &[(&str, &str)]) -> Result<Settings, String> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        Flags::parse(&arguments, Environment::from_pairs(variables.iter().copied()), "shed".to_owned())?
            .settings()
    }

    #[test]
    fn flags_win_over_the_environment() {
        let variables =
            [("LARCH_ADDR", "https://a/logs/"), ("LARCH_TENANT", "x"), ("LARCH_AGENT_LABELS", "a=1,b=2")];
        let settings =
            settings("a.log -client.tenant-id y --label b=3 --state-dir=/s --listen [::]:1", &variables)
                .unwrap();
        let client = &settings.clients[0];
        assert_eq!((&*client.url, &*client.tenant_id), ("https://a/logs/loki/api/v1/push", "y"));
        assert_eq!(format!("{:?}", client.external_labels), r#"{"a": "1", "b": "3"}"#);
        assert_eq!(settings.ledger_directory(), Path::new("/s/positions.ledger"));
        assert_eq!((&*settings.server.http_listen_address, settings.server.http_listen_port), ("::", 1));
    }

    #[test]
    fn the_name_of_the_machine_needs_no_variable() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "clients: [{url: 'http://a', tenant_id: '${HOSTNAME}'}]").unwrap();
        let settings = settings(&format!("a.log --config.file={}", file.path().display()), &[]).unwrap();
        assert_eq!(settings.clients[0].tenant_id, "shed");
    }

    #[test]
    fn mistakes_are_named() {
        let cases = [
            ("--dokcer", "unknown flag --dokcer"),
            ("--once", "nothing to read"),
            ("a.log --label a-b=1", "invalid label"),
            ("a.log --url ftp://a", "invalid server: url"),
            ("a.log --listen a", "invalid port"),
            ("--docker --lean-labels", "--lean-labels has no effect"),
            ("--journal --rotated-dir old", "--rotated-dir only applies"),
            ("--docker=host", "--docker is a switch"),
        ];
        for (line, start) in cases {
            let error = settings(line, &[]).unwrap_err();
            assert!(error.starts_with(start), "{error}");
        }
    }

    #[test]
    fn the_help_has_every_flag() {
        for name in SWITCHES.iter().chain(WITH_VALUE) {
            assert!(include_str!("help.txt").contains(&format!("-{name}")), "{name}");
        }
    }
}
