//! `zone`: copies a configuration file and inserts the zone of a Kubernetes node.
//!
//! The Helm chart runs it as an init step, because Kubernetes before 1.35 does not tell pods their zone.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use serde_json::Value;

use crate::failure::Failure;
use crate::kubernetes;
use crate::process::block_on;
use crate::terminal::print;

const LABEL: &str = "topology.kubernetes.io/zone";
const PLACEHOLDER: &str = "ZONE_OF_NODE";

const EXAMPLES: &str = "Examples:
  larchctl zone node-1 /etc/larch/config.yaml /run/larch/config.yaml";

/// Copy a configuration file, and insert the zone of a Kubernetes node
///
/// It runs in a pod whose service account may read nodes.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ZoneArgs {
    /// Name of the node
    node: String,
    /// File with the placeholder ZONE_OF_NODE
    template: PathBuf,
    /// File to write
    file: PathBuf,
}

impl ZoneArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let Self { node, template, file } = self;
        let text = fs::read_to_string(&template).map_err(|error| Failure::input(&template, error))?;
        block_on(async {
            let object = kubernetes::get(&format!("/api/v1/nodes/{node}")).await;
            let object =
                object.map_err(|failure| failure.reword(|why| format!("read the node {node}: {why}")))?;
            let zone = quoted_zone(&object);
            fs::write(&file, text.replace(PLACEHOLDER, &zone))
                .map_err(|error| Failure::write(&file, error))?;
            print(&format!("the zone of {node} is {zone}"))
        })
    }
}

/// The zone as a YAML string. It is empty for a node without the label, as in later versions of Kubernetes.
fn quoted_zone(node: &Value) -> String {
    Value::from(node["metadata"]["labels"][LABEL].as_str().unwrap_or_default()).to_string()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn numbers_and_missing_zones_stay_strings() {
        assert_eq!(quoted_zone(&json!({"metadata": {"labels": {LABEL: "0"}}})), r#""0""#);
        assert_eq!(quoted_zone(&json!({"metadata": {}})), r#""""#);
    }
}
