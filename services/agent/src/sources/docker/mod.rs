//! Finds containers and reads their logs through the API of Docker or podman.

mod api;
mod assemble;
mod container;
mod discover;
mod events;
mod follow;
mod pieces;
mod settings;
#[cfg(test)]
mod tests;

use self::api::Api;
pub use self::assemble::fuzz_docker_logs;
use self::discover::{Claims, Lister};
pub(crate) use self::settings::DockerSettings;
use crate::intake::Job;

pub(super) fn start(configs: &[DockerSettings], job: &Job) -> Result<(), String> {
    let claims = Claims::default();
    for (index, settings) in configs.iter().enumerate() {
        let api = Api::new(&settings.host, &settings.tls_config, settings.basic_auth.clone());
        let api = api.map_err(|error| format!("docker_sd_configs.{index}: {error}"))?;
        Lister::spawn(settings, api, &claims, job);
    }
    Ok(())
}
