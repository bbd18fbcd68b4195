//! The jobs behind `--docker`, `--kubernetes`, `--kubernetes-events` and `--journal`. They are ordinary entries of `scrape_configs`.

pub(crate) fn docker_recipe(host: &str) -> String {
    // A JSON string is valid YAML.
    include_str!("docker.yaml").replace("DOCKER_HOST", &serde_json::Value::from(host).to_string())
}

pub(crate) fn kubernetes_recipe(is_lean: bool) -> String {
    if is_lean { include_str!("kubernetes-lean.yaml") } else { include_str!("kubernetes.yaml") }.to_owned()
}

pub(crate) fn events_recipe() -> String {
    include_str!("kubernetes-events.yaml").to_owned()
}

pub(crate) fn journal_recipe() -> String {
    include_str!("journal.yaml").to_owned()
}
