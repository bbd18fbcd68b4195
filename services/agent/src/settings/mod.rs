//! The configuration. It has Promtail's keys, and every error has its line.

mod blocks;
mod job;
mod reader;
#[cfg(test)]
mod tests;
mod variables;
mod zone;

use std::path::PathBuf;

use larch_config::{Environment, Problem, Problems, mask_urls, parse_yaml, to_yaml};
use larch_types::Section;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use self::blocks::PageSettings;
use self::blocks::{GlobalSettings, LedgerSettings, TargetSettings};
pub(crate) use self::job::JobSettings;
use self::reader::Reader;
use self::variables::expand_variables;
use crate::collect::{Intervals, LimitSettings, PositionSettings};
use crate::send::ClientSettings;

#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Settings {
    pub(crate) server: PageSettings,
    pub(crate) clients: Vec<ClientSettings>,
    pub(crate) positions: PositionSettings,
    pub(crate) wal: LedgerSettings,
    pub(crate) target_config: TargetSettings,
    pub(crate) global: GlobalSettings,
    pub(crate) limits_config: LimitSettings,
    pub(crate) scrape_configs: Vec<JobSettings>,
    #[serde(skip)]
    pub(crate) warnings: Vec<Problem>,
}

/// Finds unknown keys at the top. The known ones are in the table of ignored keys.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NoFields {}

impl Section for NoFields {}

/// Reads a configuration. `expands` is the value of `-config.expand-env`.
pub(crate) fn load(
    name: &str,
    text: &str,
    expands: Option<bool>,
    environment: &Environment,
) -> Result<Settings, Problems> {
    let top = parse_yaml(name, &expand_variables(name, text, expands, environment)?)?;
    let mut reader = Reader::new();
    reader.local_zone = zone::local_zone(environment.get("TZ"), "/etc/localtime".as_ref());
    let NoFields {} = reader.section(&top, "", "");
    let mut settings = Settings {
        server: reader.block(&top, "server"),
        positions: reader.block(&top, "positions"),
        wal: reader.block(&top, "wal"),
        target_config: reader.block(&top, "target_config"),
        global: reader.block(&top, "global"),
        limits_config: reader.block(&top, "limits_config"),
        ..Settings::default()
    };
    let single = top.child("client").map(|node| ("client".to_owned(), node));
    for (path, node) in single.into_iter().chain(reader.list(&top, "clients")) {
        let client: ClientSettings = reader.section(node, &path, "clients");
        if !client.name.is_empty() && settings.clients.iter().any(|other| other.name == client.name) {
            reader.refuse(node, &path, "name", "another client has this name: rename one");
        }
        settings.clients.push(client);
    }
    for (path, node) in reader.list(&top, "scrape_configs") {
        let job = JobSettings::read(&mut reader, node, &path);
        if !job.own.job_name.is_empty() && settings.has_job(&job.own.job_name) {
            reader.refuse(node, &path, "job_name", "another job has this name: rename one");
        }
        settings.scrape_configs.push(job);
    }
    for problem in reader.problems.iter_mut().chain(&mut reader.warnings) {
        problem.path = problem.path.trim_start_matches('.').to_owned();
    }
    settings.warnings = reader.warnings;
    if reader.problems.is_empty() { Ok(settings) } else { Err(Problems(reader.problems)) }
}

impl Settings {
    /// Adds a job of the command line, which is written like an entry of `scrape_configs`.
    pub(crate) fn add_job(&mut self, flag: &str, text: &str) -> Result<(), Problems> {
        let node = parse_yaml(flag, text)?;
        let mut reader = Reader::new();
        let job = JobSettings::read(&mut reader, &node, "job");
        if self.has_job(&job.own.job_name) {
            let text = format!("the file has a job {:?} too: rename that one", job.own.job_name);
            reader.refuse(&node, "", "job_name", text);
        }
        self.scrape_configs.push(job);
        if reader.problems.is_empty() { Ok(()) } else { Err(Problems(reader.problems)) }
    }

    pub(crate) fn ledger_directory(&self) -> PathBuf {
        let beside = self.positions.filename.with_extension("ledger");
        if self.wal.dir.as_os_str().is_empty() { beside } else { self.wal.dir.clone() }
    }

    pub(crate) fn intervals(&self) -> Intervals {
        let poll = &self.global.file_watch_config;
        Intervals {
            scan: self.target_config.sync_period.to_std(),
            min_poll: poll.min_poll_frequency.to_std(),
            max_poll: poll.max_poll_frequency.to_std(),
        }
    }

    /// Without secrets.
    pub(crate) fn to_yaml(&self) -> String {
        let mut value = serde_json::to_value(self).unwrap_or_default();
        mask_urls(&mut value);
        // The usual path of a push hides no token, and people look here for typos in it.
        for (client, shown) in self.clients.iter().zip(value["clients"].as_array_mut().into_iter().flatten())
        {
            if client.url.ends_with(crate::send::PUSH_PATH) {
                shown["url"] = Value::from(larch_config::without_credentials(&client.url));
            }
        }
        value.as_object().map(to_yaml).unwrap_or_default()
    }

    fn has_job(&self, name: &str) -> bool {
        self.scrape_configs.iter().any(|job| job.own.job_name == name)
    }
}
