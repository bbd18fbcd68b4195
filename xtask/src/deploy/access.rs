//! Checks what the chart renders with and without access control.

use std::path::Path;

use super::Outcome;
use super::chart::{EVERY_VALUE, WITH_OPERATOR, no_helm, render};
use crate::failure::Failure;

struct Case {
    /// Arguments of helm, on top of values-dev.yaml.
    arguments: &'static [&'static str],
    /// Templates, each with a text that it must render. After `!`, it must not.
    texts: &'static [(&'static str, &'static str)],
}

const SECRET: &str = "--set=access.secret=keys";
const INGRESS: &str = "--set=ingress.enabled=true,ingress.host=logs";
const MONITOR: &str = "--set=monitoring.serviceMonitor=true";

const WITHOUT_ACCESS: &[(&str, &str)] = &[
    ("config.yaml", "!access"),
    ("config.yaml", "!cluster_secret"),
    ("workloads.yaml", "!LARCH__ACCESS"),
    ("workloads.yaml", "path: /ready?alive"),
    ("hooks.yaml", "!LARCH_TOKEN"),
    ("agent.yaml", "!bearer_token_file"),
    ("network.yaml", "!path: /larch pathType"),
    ("network.yaml", "!path: /larch/api/v1/tenants"),
    ("network.yaml", "!path: /larch/api/v1/keys"),
];

const CASES: [Case; 16] = [
    Case { arguments: &[], texts: WITHOUT_ACCESS },
    // `--reuse-values` keeps the defaults of the chart that was installed.
    Case { arguments: &["--set=access=null"], texts: WITHOUT_ACCESS },
    Case {
        arguments: &[INGRESS, "--set=access.proxyAuthenticates=true,access.secret=null,access.oidc=null"],
        texts: WITHOUT_ACCESS,
    },
    Case {
        arguments: &[SECRET, INGRESS, "--set=access.enforce=null,access.oidc=null,access.audit=null"],
        texts: &[
            ("config.yaml", "file: /etc/larch-access/access.yaml"),
            ("config.yaml", "previous_cluster_secret: bucket"),
            ("workloads.yaml", "key: cluster-secret"),
            // A single file would never be updated.
            ("workloads.yaml", "!subPath"),
            ("workloads.yaml", "!admin-key"),
            ("hooks.yaml", "key: access.yaml"),
            ("hooks.yaml", "key: admin-key"),
            ("guard.yaml", "key: admin-key"),
            ("agent.yaml", "items: - key: agent-key path: key optional: true"),
            ("agent.yaml", "secretName: larch-agent-key"),
            ("agent.yaml", "!admin-key"),
            ("events.yaml", "secretName: larch-agent-key"),
            ("agent-key.yaml", "- agent-key - larch - larch-agent-key - fake"),
            ("agent-key.yaml", "- --keep-tenant - --earlier-key"),
            ("agent-key.yaml", "resourceNames: [larch-agent-key], verbs: [get, patch]"),
            // Each rendering would replace the key.
            ("agent-key.yaml", "! data:"),
            ("tests/push.yaml", "key: admin-key"),
            ("tests/push.yaml", "- --old - fake"),
            ("network.yaml", "path: /login"),
            ("network.yaml", "path: / pathType: Exact"),
        ],
    },
    Case {
        arguments: &[SECRET, MONITOR, WITH_OPERATOR, "--set=tls.secret=tls,rules.shop.configMaps[0]=a"],
        texts: &[
            ("monitoring.yaml", "key: monitor-key"),
            ("guard.yaml", "key: monitor-key"),
            ("hooks.yaml", "--addr - https+insecure://"),
            ("tests/push.yaml", "- --old - fake - shop"),
        ],
    },
    // Pods that still ask for credentials must get them, and share a secret with the new ones.
    Case {
        arguments: &[SECRET, "--set=access.enforce=false,access.oidc.issuer=https://login"],
        texts: &[
            ("config.yaml", "!access"),
            ("workloads.yaml", "!access-file"),
            // No server could create the key.
            ("agent.yaml", "!bearer_token_file"),
            ("workloads.yaml", "key: cluster-secret"),
            ("hooks.yaml", "key: admin-key"),
        ],
    },
    Case {
        arguments: &[SECRET, "--set=env[0].name=LARCH__MEMBERLIST__CLUSTER_SECRET,env[0].value=own"],
        texts: &[("config.yaml", "!cluster_secret"), ("workloads.yaml", "!cluster-secret")],
    },
    Case {
        arguments: &[SECRET, "--set=config.memberlist.previous_cluster_secret="],
        texts: &[("config.yaml", "!previous_cluster_secret: bucket")],
    },
    Case {
        arguments: &[SECRET, "--set=agent.secret=own"],
        texts: &[("agent.yaml", "secretName: own"), ("events.yaml", "secretName: own")],
    },
    // Attributes that the servers would drop must not get past them through the agent.
    Case {
        arguments: &[
            "--set=agent.otlp=true,agent.tenant=nodes",
            r#"--set-json=config.limits_config.otlp_config.log_attributes=[{"action":"drop","regex":"token"}]"#,
            r#"--set-json=overrides.nodes.otlp_config.scope_attributes=[{"action":"drop","regex":"user"}]"#,
        ],
        texts: &[("agent.yaml", "regex: token"), ("agent.yaml", "regex: user")],
    },
    Case {
        arguments: &[
            "--set=agent.otlp=true,config.limits_config.discover_service_name={team}",
            "--set=config.distributor.otlp_config.default_resource_attributes_as_index_labels={service.name}",
            "--set=config.limits_config.otlp_config.severity_text_as_label=true",
            "--set=overrides.fake.otlp_config.severity_text_as_label=false",
        ],
        texts: &[
            ("agent.yaml", "default_resource_attributes_as_index_labels: - service.name"),
            ("agent.yaml", "discover_service_name: - team"),
            ("agent.yaml", "severity_text_as_label: false"),
        ],
    },
    Case { arguments: &[SECRET, "--set=agent.tenant=nodes"], texts: &[("agent-key.yaml", "!--keep-tenant")] },
    Case {
        arguments: &[
            "--set=agent.hostPaths={/var/log,/etc/pki},agent.pod.securityContext.seLinuxOptions.type=spc_t",
            r#"--set-json=agent.config.clients=[{"url":"https://logs","tls_config":{"ca_file":"/etc/pki/ca.crt"}}]"#,
        ],
        texts: &[
            ("events.yaml", "path: /etc/pki"),
            ("events.yaml", "runAsUser: 0"),
            ("events.yaml", "spc_t"),
        ],
    },
    // The next pod of the events must send the same rows.
    Case {
        arguments: &[
            r#"--set-json=agent.labels={"host":"${HOSTNAME}","agent":"a-${POD:-b}","site":"${SITE}"}"#,
            r#"--set-json=agent.env=[{"name":"POD","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}}]"#,
        ],
        texts: &[
            ("agent.yaml", "host: ${HOSTNAME}"),
            ("events.yaml", "external_labels: site: ${SITE} name:"),
            ("events.yaml", "!hostPath"),
            ("events.yaml", "runAsNonRoot: true"),
        ],
    },
    Case {
        arguments: &["--set=agent.pod.imagePullSecrets[0].name=registry"],
        texts: &[("events.yaml", "imagePullSecrets: - name: registry"), ("events.yaml", "!tolerations")],
    },
    Case {
        arguments: &[EVERY_VALUE, "--set=replicas=1"],
        texts: &[("config.yaml", "client_id: larch"), ("config.yaml", "tenant: audit")],
    },
];

pub(super) fn check(root: &Path) -> Result<Outcome, Failure> {
    for Case { arguments, texts } in CASES {
        let Some(manifest) = render(root, Some("dev"), arguments)? else { return Ok(no_helm()) };
        for (template, text) in texts {
            let (is_wanted, text) = text.strip_prefix('!').map_or((true, *text), |text| (false, text));
            let rendered = words_of(&manifest, template);
            if rendered.is_empty() || rendered.contains(text) != is_wanted {
                let verb = if is_wanted { "render" } else { "render something, but not" };
                return Err(Failure::new(format!("with {arguments:?}, {template} must {verb} `{text}`")));
            }
        }
    }
    Ok(Outcome::Passed)
}

/// The documents of one template, with single spaces between their words.
fn words_of(manifest: &str, template: &str) -> String {
    let source = format!("# Source: larch/templates/{template}\n");
    let documents = manifest.split("---\n").filter_map(|document| document.strip_prefix(&source));
    documents.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}
