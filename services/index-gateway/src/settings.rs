//! Settings of the index gateway.

use larch_ring::RingSettings;
use larch_settings::ONE_RING;
use larch_types::{InvalidSetting, OldKey, Section};
use serde::{Deserialize, Serialize};

/// The block `index_gateway`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct IndexGatewaySettings {
    /// Which gateways serve a tenant.
    pub mode: IndexGatewayMode,
    /// Ring of gateways for `mode: ring`.
    pub ring: RingSettings,
}

/// Which gateways serve a tenant.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IndexGatewayMode {
    /// All of them.
    #[default]
    Simple,
    /// A subset chosen by the ring, so that each gateway caches the index of few tenants.
    Ring,
}

const RINGS: &str = "rings always use memberlist";

/// Settings that are accepted but have no effect, with the reason.
pub(crate) const IDLE: [(&str, &str); 2] =
    [("mode", "every index gateway serves every tenant"), ("ring", ONE_RING)];

impl Section for IndexGatewaySettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::moved("ring.replication_factor", "limits_config.index_gateway_shard_size"),
        OldKey::meaningless("ring.kvstore.prefix", RINGS),
        OldKey::meaningless("ring.kvstore.consul", RINGS),
        OldKey::meaningless("ring.kvstore.etcd", RINGS),
        OldKey::meaningless("ring.kvstore.multi", RINGS),
    ];

    fn check(&self) -> Result<(), InvalidSetting> {
        self.ring.check_at("ring.")
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use larch_testkit::settings::{defaults, refusal, round_trip};

    use super::*;

    #[test]
    fn defaults_are_those_of_loki() {
        expect![[r#"
            mode: "simple"
            ring.kvstore.store: "memberlist"
            ring.heartbeat_period: "15s"
            ring.heartbeat_timeout: "1m"
            ring.tokens_file_path: ""
            ring.zone_awareness_enabled: false
            ring.num_tokens: 128
            ring.instance_id: ""
            ring.instance_interface_names: []
            ring.instance_port: 0
            ring.instance_addr: ""
            ring.instance_availability_zone: ""
            ring.instance_enable_ipv6: false
        "#]]
        .assert_eq(&defaults::<IndexGatewaySettings>());
    }

    #[test]
    fn values_round_trip() {
        let settings: IndexGatewaySettings = round_trip(
            r#"{"mode": "ring", "ring": {"kvstore": {"store": "inmemory"}, "num_tokens": 64,
                "zone_awareness_enabled": true, "instance_addr": "10.0.0.7"}}"#,
        );
        assert_eq!(settings.check(), Ok(()));
    }

    #[test]
    fn rejects_invalid_values() {
        for (given, text) in [
            (r#"{"mode": "both"}"#, "unknown variant `both`, expected `simple` or `ring`"),
            (r#"{"ring": {"heartbeat_period": "0s"}}"#, "ring.heartbeat_period: must be above 0"),
        ] {
            assert_eq!(refusal::<IndexGatewaySettings>(given), text, "{given}");
        }
    }

    #[test]
    fn idle_settings_exist() {
        let all = defaults::<IndexGatewaySettings>();
        for (key, _) in IDLE {
            assert!(all.lines().any(|line| line.starts_with(key)), "{key}");
        }
    }
}
