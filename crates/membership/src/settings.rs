//! Settings for gossip between processes, under Loki's names.

use std::net::IpAddr;

use larch_types::{InvalidSetting, Secret, Section, Span, ensure};
use serde::{Deserialize, Serialize};

/// The `memberlist` block.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MemberlistSettings {
    /// Members to join at startup, as `host`, `host:port` or `dns+host:port`. Empty starts a single process.
    pub join_members: Vec<String>,
    /// Address to listen on for gossip. Empty listens on all addresses.
    pub bind_addr: Vec<String>,
    /// UDP port to listen on for gossip. Also the default port of `join_members`.
    pub bind_port: u16,
    /// Gossip address advertised to other members. Empty takes it from the network interfaces.
    pub advertise_addr: String,
    /// Gossip port advertised to other members. 0 uses `bind_port`.
    pub advertise_port: u16,
    /// Interval at which this process exchanges state with a few other members.
    pub gossip_interval: Span,
    /// Name of the cluster. Members with another name are ignored.
    pub cluster_label: String,
    /// Authenticates and encrypts everything between processes. Empty uses a secret that they create in the bucket.
    pub cluster_secret: Secret,
    /// A second secret that is accepted during a rotation. `bucket` is the one in the bucket.
    pub previous_cluster_secret: Secret,
    /// DNS or URI names of the client certificates that make a member on the gRPC port. Empty accepts every certificate
    /// of its CA, but none with `access.file`; members then use the secret.
    pub member_certificate_names: Vec<String>,
    /// Must stay off: gossip uses UDP, and is always encrypted.
    pub tls_enabled: bool,
}

impl Default for MemberlistSettings {
    fn default() -> Self {
        Self {
            join_members: Vec::new(),
            bind_addr: Vec::new(),
            bind_port: 7946,
            advertise_addr: String::new(),
            advertise_port: 0,
            // Loki's 200 ms cost five times as much, and a process that stops waits for others to notice anyway.
            gossip_interval: Span::from_secs(1),
            cluster_label: String::new(),
            cluster_secret: Secret::default(),
            previous_cluster_secret: Secret::default(),
            member_certificate_names: Vec::new(),
            tls_enabled: false,
        }
    }
}

/// Value of `previous_cluster_secret` that stands for the secret in the bucket.
pub const BUCKET_SECRET: &str = "bucket";

impl Section for MemberlistSettings {
    fn check(&self) -> Result<(), InvalidSetting> {
        for member in &self.join_members {
            ensure(!member.trim().is_empty(), "join_members", "must not contain an empty entry")?;
        }
        ensure(self.bind_addr.len() <= 1, "bind_addr", "must not have more than one address")?;
        for addr in &self.bind_addr {
            let text = format!("{} is not an IP address", larch_types::quoted(addr));
            ensure(addr.parse::<IpAddr>().is_ok(), "bind_addr", text)?;
        }
        ensure(
            self.cluster_secret.reveal() != BUCKET_SECRET,
            "cluster_secret",
            "only previous_cluster_secret can be `bucket`; leave it empty for the secret in the bucket",
        )?;
        for (key, secret) in [
            ("cluster_secret", &self.cluster_secret),
            ("previous_cluster_secret", &self.previous_cluster_secret),
        ] {
            let text = secret.reveal();
            ensure(!text.starts_with("${"), key, "names a variable: start with -config.expand-env")?;
            // These words would otherwise become secrets that anybody can guess.
            let is_misspelled = text != BUCKET_SECRET && text.eq_ignore_ascii_case(BUCKET_SECRET);
            ensure(!is_misspelled, key, "write `bucket` in lower case")?;
            ensure(!text.eq_ignore_ascii_case("none"), key, "`none` is no secret: leave the setting empty")?;
        }
        ensure(self.gossip_interval > Span::ZERO, "gossip_interval", "must be above 0")?;
        ensure(!self.tls_enabled, "tls_enabled", "gossip uses UDP and is always encrypted; set it to false")
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use larch_testkit::settings::{defaults, refusal, round_trip};

    use super::*;

    #[test]
    fn defaults_are_documented() {
        expect![[r#"
            join_members: []
            bind_addr: []
            bind_port: 7946
            advertise_addr: ""
            advertise_port: 0
            gossip_interval: "1s"
            cluster_label: ""
            cluster_secret: ""
            previous_cluster_secret: ""
            member_certificate_names: []
            tls_enabled: false
        "#]]
        .assert_eq(&defaults::<MemberlistSettings>());
    }

    #[test]
    fn values_round_trip() {
        let settings: MemberlistSettings = round_trip(
            r#"{"join_members": ["loki-memberlist", "dns+peer:7947"], "bind_addr": ["10.0.0.7"],
                "bind_port": 0, "advertise_addr": "10.0.0.8", "advertise_port": 7000,
                "gossip_interval": "2s", "cluster_label": "prod"}"#,
        );
        assert_eq!(settings.check(), Ok(()));
    }

    #[test]
    fn invalid_values_are_refused() {
        for (given, text) in [
            (r#"{"join_members": [""]}"#, "join_members: must not contain an empty entry"),
            (r#"{"bind_addr": ["::", "0.0.0.0"]}"#, "bind_addr: must not have more than one address"),
            (r#"{"bind_addr": ["host"]}"#, r#"bind_addr: "host" is not an IP address"#),
            (
                r#"{"cluster_secret": "${S}"}"#,
                "cluster_secret: names a variable: start with -config.expand-env",
            ),
            (
                r#"{"previous_cluster_secret": "none"}"#,
                "previous_cluster_secret: `none` is no secret: leave the setting empty",
            ),
            (r#"{"gossip_interval": "0s"}"#, "gossip_interval: must be above 0"),
            (
                r#"{"tls_enabled": true}"#,
                "tls_enabled: gossip uses UDP and is always encrypted; set it to false",
            ),
        ] {
            assert_eq!(refusal::<MemberlistSettings>(given), text, "{given}");
        }
    }
}
