//! Settings of the ring, and what each member advertises.

use larch_types::{InvalidSetting, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The block `common.ring`, which all roles share.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RingSettings {
    /// Time without a heartbeat after which a member counts as unhealthy. 0 disables this.
    pub heartbeat_timeout: Span,
    /// Places the replicas of a key in different availability zones.
    pub zone_awareness_enabled: bool,
    /// Name shown next to the id of this member. Empty uses the host name.
    pub instance_id: String,
    /// Network interfaces from which the advertised address is taken. Empty uses any with a private address.
    pub instance_interface_names: Vec<String>,
    /// Advertised gRPC port. 0 uses `server.grpc_listen_port`.
    pub instance_port: u16,
    /// Advertised address. Empty takes it from the network interfaces.
    pub instance_addr: String,
    /// Availability zone of this member.
    pub instance_availability_zone: String,
    /// Allows an IPv6 address from the network interfaces.
    pub instance_enable_ipv6: bool,
}

impl Default for RingSettings {
    fn default() -> Self {
        Self {
            heartbeat_timeout: Span::from_mins(1),
            zone_awareness_enabled: false,
            instance_id: String::new(),
            instance_interface_names: Vec::new(),
            instance_port: 0,
            instance_addr: String::new(),
            instance_availability_zone: String::new(),
            instance_enable_ipv6: false,
        }
    }
}

impl Section for RingSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        self.check_at("")
    }
}

impl RingSettings {
    /// Checks the settings of a ring within another block. `at` is its path there, with a trailing dot.
    pub fn check_at(&self, at: &str) -> Result<(), InvalidSetting> {
        ensure(
            !self.heartbeat_timeout.is_negative(),
            &format!("{at}heartbeat_timeout"),
            "must not be negative",
        )
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use larch_testkit::settings::{defaults, refusal, round_trip};

    use super::*;

    #[test]
    fn defaults_match_loki() {
        expect![[r#"
            heartbeat_timeout: "1m"
            zone_awareness_enabled: false
            instance_id: ""
            instance_interface_names: []
            instance_port: 0
            instance_addr: ""
            instance_availability_zone: ""
            instance_enable_ipv6: false
        "#]]
        .assert_eq(&defaults::<RingSettings>());
    }

    #[test]
    fn values_round_trip() {
        let ring: RingSettings = round_trip(
            r#"{"heartbeat_timeout": "30s", "zone_awareness_enabled": true,
                "instance_id": "a-0", "instance_interface_names": ["eth1", "lo"], "instance_port": 9096,
                "instance_addr": "10.0.0.7", "instance_availability_zone": "b",
                "instance_enable_ipv6": true}"#,
        );
        assert_eq!(ring.check(), Ok(()));
        assert_eq!(ring.heartbeat_timeout, Span::from_secs(30));
    }

    #[test]
    fn invalid_values_are_refused() {
        let negative = r#"{"heartbeat_timeout": "-1s"}"#;
        assert_eq!(refusal::<RingSettings>(negative), "heartbeat_timeout: must not be negative");
        assert_eq!(RingSettings { heartbeat_timeout: Span::ZERO, ..Default::default() }.check(), Ok(()));
    }
}
