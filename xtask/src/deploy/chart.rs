//! Checks of the Helm chart, with its default values and with each overlay.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::Outcome;
use super::tool::output;
use crate::failure::{Failure, read, write};
use crate::repository::workspace;
use crate::tidy::metrics::newest_binary;

pub(super) const CHART: &str = "helm/larch";

/// Each has a file `values-NAME.yaml` in the chart and a rendered one in `k8s/`.
const OVERLAYS: [&str; 3] = ["dev", "staging", "prod"];

/// Values for everything that no overlay uses.
pub(super) const EVERY_VALUE: &str = "--values=xtask/src/deploy/every-value.yaml";

/// Values for a release that is only the agent.
const AGENT_ALONE: &str = "--set=mode=agent,agent.url=https://logs.example.com/,agent.secret=key";

/// Renders as if the Prometheus operator were installed.
pub(super) const WITH_OPERATOR: &str = "--api-versions=monitoring.coreos.com/v1";

/// Values that the chart must refuse, and a part of its message. All but the first two come on top of values-dev.yaml.
const REFUSED: [(&str, &str); 56] = [
    ("mode=cluster", "storage.s3.bucket is empty"),
    ("replicas=3", "storage.s3.bucket is empty"),
    ("roles.ingester.scale.min=3,roles.ingester.scale.max=5", "roles.ingester.scale"),
    ("replikas=3", "replikas"),
    ("roles.ingester.replicas=2", "replicationFactor 3 needs 3 ingesters"),
    ("roles.ingester.replicas=1", "replicationFactor 3 needs 3 ingesters"),
    ("mode=single,replicas=2", "replicationFactor 3 needs 3 ingesters"),
    ("config.common.replication_factor=1", "Set replicationFactor"),
    ("env[0].name=LARCH__COMMON__REPLICATION_FACTOR,env[0].value=x", "Set replicationFactor"),
    ("config.server.http_listen_port=80", "The port is 3100"),
    ("config.server.http_tls_config.client_auth_type=RequireAndVerifyClientCert", "probes"),
    ("roles.ingester.disk=false", "roles.ingester.disk"),
    ("roles.querier.replicas=0", "roles.querier.replicas"),
    ("retention=30days", "retention"),
    ("retention=30d,roles.compactor.replicas=0", "roles.compactor.replicas"),
    ("httpRoute.enabled=true", "parentRefs"),
    ("pod.containers[0].name=a", "containers"),
    ("mode=single,replicas=2", "set replicationFactor=1"),
    ("config.schema_config.configs[0].object_store=filesystem", "no line would reach"),
    ("config.schema_config.configs[0].object_store=gcs", "no line would reach"),
    ("config.storage_config.aws.bucketnames=other", "both name a store"),
    ("config.common.storage.gcs.bucket_name=other", "both name a store"),
    ("config.server.http_listen_port=0", "The port is 3100"),
    ("config.server.http_listen_address=127.0.0.1", "the address of the pod"),
    ("config.common.ring.instance_addr=127.0.0.1", "its own name"),
    ("config.ingester.lifecycler.id=a", "its own name"),
    ("config.common.storage.filesystem.chunks_directory=/var/loki/chunks", "cannot write"),
    ("config.ruler.wal.dir=/var/larch-wal", "cannot write"),
    ("env[0].name=LARCH__RULER__RULE_PATH,env[0].value=../rules", "cannot write"),
    ("replicas=5", "replicas has no effect in the mode cluster"),
    ("mode=single,roles.ingester.replicas=5", "has no effect in the mode single"),
    ("rules.fake.configMaps[0]=a,roles.ruler.replicas=0", "roles.ruler.replicas"),
    ("rules.team.configMaps[0]=a", "Move the rules to rules.fake"),
    ("rules.fake.configMaps[0]=a,config.ruler.storage.type=s3", "rules have no effect"),
    ("overrides.a.retention_period=1d,config.runtime_config.file=/a", "overrides have no effect"),
    ("retention=30d,config.limits_config.retention_period=1d", "retention has no effect"),
    ("retention=30d,config.compactor.retention_enabled=false", "retention has no effect"),
    ("roles.querier.scale.min=3,roles.querier.scale.max=2", "min is above max"),
    ("ingress.enabled=true,ingress.host=a", "larchctl access init"),
    ("ingress.enabled=true,ingress.host=a,access=null", "set access.proxyAuthenticates=true"),
    ("httpRoute.enabled=true,httpRoute.parentRefs[0].name=a", "httpRoute.enabled: without access.secret"),
    ("ingress.enabled=true,ingress.host=a,access.secret=a,access.enforce=false", "access.enforce=false"),
    ("config.access.file=/a", "Set access.secret"),
    ("access.oidc.issuer=https://a", "access.oidc has no effect"),
    ("access.audit.tenant=audit", "access.audit has no effect"),
    ("access.secret=a,access.oidc.isuer=https://a", "isuer"),
    ("access.secret=a,config.access.audit.directory=/audit", "cannot write"),
    ("mode=agent", "the address of a Larch in agent.url"),
    ("mode=agent,agent.url=https://a,access.secret=a", "set agent.secret"),
    ("agent.url=https://a", "set mode=agent"),
    ("agent.pods=false", "nothing to read"),
    ("agent.config.server.http_listen_port=80", "port 9080"),
    ("agent.pods=false,agent.otlp=true,agent.leanLabels=true", "leanLabels has no effect"),
    (
        "agent.otlp=true,agent.secret=a,overrides.a.otlp_config.severity_text_as_label=true",
        "Set agent.tenant",
    ),
    ("agent.otlp=true,env[0].name=LARCH__LIMITS_CONFIG__OTLP_CONFIG,env[0].value=a", "Move it to config"),
    ("agent.tenants=a", "tenants"),
];

/// Values on top of values-dev.yaml, and the settings of the block `sql` that follow from them.
const SQL_MEMORY: [(&str, &str); 8] = [
    ("roles.query-frontend.resources.limits.memory=3Gi", "max_memory: 1536MB"),
    ("roles.query-frontend.resources.limits.memory=1G", "max_memory: 476MB"),
    ("roles.query-frontend.resources.limits.memory=256Mi", "max_memory: 128MB, max_statement_memory: 128MB"),
    ("roles.query-frontend.resources.limits=null", ""),
    ("mode=single", "max_memory: 512MB"),
    ("mode=single,resources.limits.memory=1073741824", "max_memory: 128MB, max_statement_memory: 128MB"),
    ("mode=single,resources.limits.memory=256Mi", "max_memory: 48MB, max_statement_memory: 48MB"),
    ("mode=single,resources.limits.memory=1Gi,config.sql.max_memory=300MB", "max_memory: 300MB"),
];

/// The newest version that the checks know, and the one for which `k8s/` is rendered.
const KUBERNETES: &str = "1.37.0";

const OPERATOR_SCHEMAS: &str = "@kubernetes-models/prometheus-operator";

const NO_HELM: &str = "helm is not installed (go install helm.sh/helm/v4/cmd/helm@v4.3.2)";

pub(super) fn lint(root: &Path) -> Result<Outcome, Failure> {
    for overlay in all_values() {
        if output(helm(root, overlay, &["lint", "--strict"]).arg(CHART))?.is_none() {
            return Ok(no_helm());
        }
    }
    Ok(Outcome::Passed)
}

/// Values that cannot work must fail with a message that names them.
pub(super) fn refusals(root: &Path) -> Result<Outcome, Failure> {
    for (index, (values, message)) in REFUSED.into_iter().enumerate() {
        match render(root, (index >= 2).then_some("dev"), &["--set", values]) {
            Ok(None) => return Ok(no_helm()),
            Ok(Some(_)) => return Err(Failure::new(format!("the chart accepts {values}"))),
            Err(failure) if failure.to_string().contains(message) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(Outcome::Passed)
}

/// Lets Larch verify every rendered configuration.
pub(super) fn settings(root: &Path) -> Result<Outcome, Failure> {
    let Some(larch) = newest_binary(root, "larch")? else {
        return Ok(Outcome::Skipped("larch is not built (cargo build)".to_owned()));
    };
    for (name, overlay, values) in all_renderings() {
        // The certificate exists only in a pod.
        let only_config = [values, &["--set=tls.secret=", "--show-only=templates/config.yaml"]].concat();
        let Some(manifest) = render(root, overlay, &only_config)? else { return Ok(no_helm()) };
        let folder = scratch(root, name)?;
        for name in ["config.yaml", "overrides.yaml"] {
            let text = literal(&manifest, name)
                .ok_or_else(|| Failure::new(format!("the ConfigMap has no {name}")))?;
            write(&folder.join(name), &text)?;
        }
        let overrides = format!("-runtime-config.file={}", folder.join("overrides.yaml").display());
        let config = format!("-config.file={}", folder.join("config.yaml").display());
        let mut verify = Command::new(&larch);
        verify.args([&config, &overrides, "-verify-config"]);
        // A pod gets these two from a Secret.
        if manifest.contains("/etc/larch-access/") {
            let file = folder.join("access.yaml");
            let secret = "a".repeat(32);
            write(&file, &format!("secret: {secret}"))?;
            verify.env("LARCH__ACCESS__FILE", file).env("LARCH__MEMBERLIST__CLUSTER_SECRET", secret);
        }
        output(&mut verify)?;
    }
    Ok(Outcome::Passed)
}

/// The memory of SQL must follow the limit of the container in which statements run.
pub(super) fn sql_memory(root: &Path) -> Result<Outcome, Failure> {
    for (values, expected) in SQL_MEMORY {
        let arguments = ["--set", values, "--show-only=templates/config.yaml"];
        let Some(manifest) = render(root, Some("dev"), &arguments)? else { return Ok(no_helm()) };
        let config = literal(&manifest, "config.yaml").unwrap_or_default();
        let block = config.lines().skip_while(|line| *line != "sql:").skip(1);
        let settings = Vec::from_iter(block.map_while(|line| line.strip_prefix("  "))).join(", ");
        if settings != expected {
            return Err(Failure::new(format!("{values} gives `{settings}`, not `{expected}`")));
        }
    }
    Ok(Outcome::Passed)
}

/// Lets the agent verify its configuration, with the arguments of its pod.
pub(super) fn agent_settings(root: &Path) -> Result<Outcome, Failure> {
    let Some(agent) = newest_binary(root, "larch-agent")? else {
        return Ok(Outcome::Skipped("larch-agent is not built (cargo build -p larch-agent)".to_owned()));
    };
    for (name, overlay, values) in all_renderings().chain([AGENT_RENDERING]) {
        // The authority's certificate exists only in a pod.
        let only_agent = [values, &["--set=agent.caSecret=", "--show-only=templates/agent.yaml"]].concat();
        let Some(manifest) = render(root, overlay, &only_agent)? else { return Ok(no_helm()) };
        let text =
            literal(&manifest, "config.yaml").ok_or_else(|| Failure::new("the agent has no config.yaml"))?;
        let file = scratch(root, name)?.join("agent.yaml");
        write(&file, &text)?;
        let config = format!("--config.file={}", file.display());
        output(Command::new(&agent).args([
            &config,
            "--kubernetes",
            "--kubernetes-events",
            "--check-syntax",
        ]))?;
    }
    Ok(Outcome::Passed)
}

/// Validates the rendered objects, except those of operators.
pub(super) fn schemas(root: &Path) -> Result<Outcome, Failure> {
    for (name, overlay, values) in all_renderings().chain([AGENT_RENDERING]) {
        let Some(manifest) = render(root, overlay, values)? else { return Ok(no_helm()) };
        let file = scratch(root, name)?.join("manifest.yaml");
        write(&file, &manifest)?;
        let mut validate = Command::new("kubernetes-validate");
        if output(validate.args(["--strict", "--kubernetes-version", KUBERNETES]).arg(file))?.is_none() {
            let reason = "kubernetes-validate is not installed (pip install kubernetes-validate)";
            return Ok(Outcome::Skipped(reason.to_owned()));
        }
    }
    Ok(Outcome::Passed)
}

/// Validates the objects of the Prometheus operator. The production overlay has all of them.
pub(super) fn operator_schemas(root: &Path) -> Result<Outcome, Failure> {
    let Some(manifest) = render(root, Some("prod"), &[WITH_OPERATOR, "--set=tls.secret=certificate"])? else {
        return Ok(no_helm());
    };
    let tools = workspace(root)?.target.join("tools");
    let skipped = Outcome::Skipped(format!(
        "node or the schemas are not installed (npm install --prefix target/tools {OPERATOR_SCHEMAS} yaml)"
    ));
    if !tools.join("node_modules").join(OPERATOR_SCHEMAS).is_dir() {
        return Ok(skipped);
    }
    let file = scratch(root, "prod")?.join("manifest.yaml");
    write(&file, &manifest)?;
    let mut node = Command::new("node");
    node.current_dir(tools).args(["--input-type=module", "--eval", include_str!("operators.mjs")]);
    Ok(output(node.arg(file))?.map_or(skipped, |_| Outcome::Passed))
}

/// The mode `agent` must render no object of the servers, not even a hook.
pub(super) fn agent_alone(root: &Path) -> Result<Outcome, Failure> {
    let arguments =
        [AGENT_ALONE, WITH_OPERATOR, "--set=monitoring.serviceMonitor=true,networkPolicy.enabled=true"];
    let Some(manifest) = render(root, None, &arguments)? else { return Ok(no_helm()) };
    let mut sources = manifest.lines().filter_map(|line| line.strip_prefix("# Source: larch/templates/"));
    if let Some(template) = sources.find(|template| !["agent.yaml", "events.yaml"].contains(template)) {
        return Err(Failure::new(format!("the mode agent renders {template}")));
    }
    if !manifest.contains("url: https://logs.example.com/loki/api/v1/push") {
        return Err(Failure::new("the agent does not send to agent.url"));
    }
    Ok(Outcome::Passed)
}

pub(super) fn manifests_are_fresh(root: &Path) -> Result<Outcome, Failure> {
    for overlay in OVERLAYS {
        let Some(manifest) = plain_manifest(root, overlay)? else { return Ok(no_helm()) };
        if read(&root.join(manifest_path(overlay)))? != manifest {
            let path = manifest_path(overlay);
            return Err(Failure::new(format!(
                "{path} differs from the chart: run `cargo xtask deploy-check --write`"
            )));
        }
    }
    Ok(Outcome::Passed)
}

pub(super) fn write_manifests(root: &Path) -> Result<(), Failure> {
    for overlay in OVERLAYS {
        let manifest = plain_manifest(root, overlay)?.ok_or_else(|| Failure::new(NO_HELM))?;
        write(&root.join(manifest_path(overlay)), &manifest)?;
    }
    Ok(())
}

fn manifest_path(overlay: &str) -> String {
    format!("k8s/{overlay}.yaml")
}

/// Manifests for `kubectl apply`. They leave out the hooks, which need Helm, and the dashboards, which Grafana can
/// import from `dashboards/`. Only that for production needs the Prometheus operator.
fn plain_manifest(root: &Path, overlay: &str) -> Result<Option<String>, Failure> {
    let mut arguments = vec!["--no-hooks", "--set", "monitoring.dashboards=false"];
    if overlay == "prod" {
        arguments.push(WITH_OPERATOR);
    }
    let rendered = render(root, Some(overlay), &arguments)?;
    Ok(rendered.map(|manifest| {
        // Versions of helm differ in the empty lines between documents.
        let documents: Vec<&str> = manifest.split("\n---\n").map(str::trim_end).collect();
        let manifest = documents.join("\n---\n") + "\n";
        let source = format!("{CHART} with values-{overlay}.yaml by `cargo xtask deploy-check --write`");
        format!("# Rendered from {source}.\napiVersion: v1\nkind: Namespace\nmetadata: {{ name: larch }}\n{manifest}")
    }))
}

/// The default values and all overlays.
fn all_values() -> impl Iterator<Item = Option<&'static str>> {
    [None].into_iter().chain(OVERLAYS.map(Some))
}

/// A name, an overlay and further arguments of helm.
type Rendering = (&'static str, Option<&'static str>, &'static [&'static str]);

const AGENT_RENDERING: Rendering = ("agent", None, &[AGENT_ALONE]);

/// Releases with servers that together render every template.
fn all_renderings() -> impl Iterator<Item = Rendering> {
    let overlays = all_values().map(|overlay| (overlay.unwrap_or("single"), overlay, &[][..]));
    overlays.chain([("every-value", None, &[EVERY_VALUE][..])])
}

pub(super) fn render(root: &Path, overlay: Option<&str>, extra: &[&str]) -> Result<Option<String>, Failure> {
    output(helm(root, overlay, &["template", "larch", CHART]).args(extra))
}

fn helm(root: &Path, overlay: Option<&str>, args: &[&str]) -> Command {
    let mut helm = Command::new("helm");
    helm.current_dir(root).args(args).args(["--namespace", "larch", "--kube-version", KUBERNETES]);
    if let Some(overlay) = overlay {
        helm.arg("--values").arg(format!("{CHART}/values-{overlay}.yaml"));
    }
    helm
}

/// The text of `key: |` in a YAML document.
fn literal(document: &str, key: &str) -> Option<String> {
    let mut lines = document.lines().skip_while(|line| line.trim() != format!("{key}: |"));
    let key_line = lines.next()?;
    let indent = key_line.len() - key_line.trim_start().len();
    let mut text = String::new();
    for line in lines {
        if !line.trim().is_empty() && line.len() - line.trim_start().len() <= indent {
            break;
        }
        text.push_str(line.get(indent + 2..).unwrap_or_default());
        text.push('\n');
    }
    Some(text)
}

pub(super) fn no_helm() -> Outcome {
    Outcome::Skipped(NO_HELM.to_owned())
}

fn scratch(root: &Path, name: &str) -> Result<PathBuf, Failure> {
    let folder = workspace(root)?.target.join("deploy").join(name);
    fs::create_dir_all(&folder)
        .map_err(|error| Failure::because(format!("create {}", folder.display()), error))?;
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_literals() {
        let document = "data:\n  a.yaml: |\n    x:\n      y: 1\n\n    z: 2\n  b.yaml: |\n    w: 3\n---\n";
        assert_eq!(literal(document, "a.yaml").unwrap(), "x:\n  y: 1\n\nz: 2\n");
        assert_eq!(literal(document, "b.yaml").unwrap(), "w: 3\n");
        assert_eq!(literal(document, "c.yaml"), None);
    }
}
