//! Settings for gossip between processes, under Loki's names.

use std::net::IpAddr;

use larch_types::{InvalidSetting, OldKey, Secret, Section, Span, ensure};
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
    /// Stops the process if none of `join_members` answers at startup.
    pub abort_if_cluster_join_fails: bool,
    /// Number of attempts to join at startup.
    pub max_join_retries: u32,
    /// Initial delay between attempts to join.
    pub min_join_backoff: Span,
    /// Maximum delay between attempts to join.
    pub max_join_backoff: Span,
    /// How long a member that left is remembered, so that all others learn about it.
    pub left_ingesters_timeout: Span,
    /// How long a leaving process announces that it leaves.
    pub leave_timeout: Span,
    /// Interval at which this process exchanges state with a few other members.
    pub gossip_interval: Span,
    /// Name of the cluster. Members with another name are ignored.
    pub cluster_label: String,
    /// Authenticates and encrypts everything between processes. Empty uses a secret that they create in the bucket.
    pub cluster_secret: Secret,
    /// A second secret that is accepted during a rotation. `bucket` is the one in the bucket, and `none` is no secret.
    pub previous_cluster_secret: Secret,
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
            abort_if_cluster_join_fails: false,
            max_join_retries: 10,
            min_join_backoff: Span::from_secs(1),
            max_join_backoff: Span::from_mins(1),
            left_ingesters_timeout: Span::from_mins(5),
            leave_timeout: Span::from_secs(20),
            // Loki's 200 ms cost five times as much, and a process that stops waits for others to notice anyway.
            gossip_interval: Span::from_secs(1),
            cluster_label: String::new(),
            cluster_secret: Secret::default(),
            previous_cluster_secret: Secret::default(),
            tls_enabled: false,
        }
    }
}

/// Value of `previous_cluster_secret` that stands for the secret in the bucket.
pub const BUCKET_SECRET: &str = "bucket";
/// Value of `previous_cluster_secret` that lets processes without a secret join.
pub const NO_SECRET: &str = "none";

const GOSSIP: &str = "the gossip protocol has no such setting";
const NAMES: &str = "members are identified by the id of their data directory";
const SEEDS: &str = "join_members are resolved and contacted continuously";
const TLS: &str = "gossip uses UDP, and is always encrypted";

/// Keys that are accepted without effect, and why.
pub const IDLE_MEMBERLIST: [(&str, &str); 6] = [
    ("abort_if_cluster_join_fails", SEEDS),
    ("max_join_retries", SEEDS),
    ("min_join_backoff", SEEDS),
    ("max_join_backoff", SEEDS),
    ("left_ingesters_timeout", "gossip remembers members for an hour"),
    ("leave_timeout", "a process announces its stop for five gossip intervals"),
];

impl Section for MemberlistSettings {
    const OLD_KEYS: &'static [OldKey] = &[
        OldKey::moved("abort_if_cluster_fast_join_fails", "memberlist.abort_if_cluster_join_fails"),
        OldKey::meaningless("abort_if_cluster_fast_join_fails_min_nodes", "one answering member is enough"),
        OldKey::meaningless("node_name", NAMES),
        OldKey::meaningless("randomize_node_name", NAMES),
        OldKey::meaningless("rejoin_interval", SEEDS),
        OldKey::meaningless("rejoin_seed_nodes", SEEDS),
        OldKey::meaningless(
            "cluster_label_verification_disabled",
            "members of other clusters are always ignored",
        ),
        OldKey::meaningless("compression_enabled", "gossip is always compressed"),
        OldKey::meaningless("gossip_nodes", GOSSIP),
        OldKey::meaningless("gossip_to_dead_nodes_time", GOSSIP),
        OldKey::meaningless("dead_node_reclaim_time", GOSSIP),
        OldKey::meaningless("pull_push_interval", GOSSIP),
        OldKey::meaningless("retransmit_factor", GOSSIP),
        OldKey::meaningless("stream_timeout", GOSSIP),
        OldKey::meaningless("notify_interval", GOSSIP),
        OldKey::meaningless("obsolete_entries_timeout", GOSSIP),
        OldKey::meaningless("broadcast_timeout_for_local_updates_on_shutdown", GOSSIP),
        OldKey::meaningless("message_history_buffer_bytes", GOSSIP),
        OldKey::meaningless("watch_prefix_buffer_size", GOSSIP),
        OldKey::meaningless("packet_dial_timeout", GOSSIP),
        OldKey::meaningless("packet_write_timeout", GOSSIP),
        OldKey::meaningless("max_concurrent_writes", GOSSIP),
        OldKey::meaningless("acquire_writer_timeout", GOSSIP),
        OldKey::meaningless("zone_aware_routing", GOSSIP),
        OldKey::meaningless("propagation_delay_tracker", GOSSIP),
        OldKey::meaningless("tls_cert_path", TLS),
        OldKey::meaningless("tls_key_path", TLS),
        OldKey::meaningless("tls_ca_path", TLS),
        OldKey::meaningless("tls_server_name", TLS),
        OldKey::meaningless("tls_insecure_skip_verify", TLS),
        OldKey::meaningless("tls_cipher_suites", TLS),
        OldKey::meaningless("tls_min_version", TLS),
    ];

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
            ![BUCKET_SECRET, NO_SECRET].contains(&self.cluster_secret.reveal()),
            "cluster_secret",
            "only previous_cluster_secret can be `bucket` or `none`; leave it empty for the secret in the bucket",
        )?;
        for (key, secret) in [
            ("cluster_secret", &self.cluster_secret),
            ("previous_cluster_secret", &self.previous_cluster_secret),
        ] {
            let text = secret.reveal();
            ensure(!text.starts_with("${"), key, "names a variable: start with -config.expand-env")?;
            let is_word = |word: &&str| text != *word && text.eq_ignore_ascii_case(word);
            ensure(
                ![BUCKET_SECRET, NO_SECRET].iter().any(is_word),
                key,
                "write `bucket` and `none` in lower case",
            )?;
        }
        ensure(self.gossip_interval > Span::ZERO, "gossip_interval", "must be above 0")?;
        ensure(self.min_join_backoff > Span::ZERO, "min_join_backoff", "must be above 0")?;
        ensure(
            self.max_join_backoff >= self.min_join_backoff,
            "max_join_backoff",
            "must not be below min_join_backoff",
        )?;
        for (key, span) in
            [("left_ingesters_timeout", self.left_ingesters_timeout), ("leave_timeout", self.leave_timeout)]
        {
            ensure(!span.is_negative(), key, "must not be negative")?;
        }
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
            abort_if_cluster_join_fails: false
            max_join_retries: 10
            min_join_backoff: "1s"
            max_join_backoff: "1m"
            left_ingesters_timeout: "5m"
            leave_timeout: "20s"
            gossip_interval: "1s"
            cluster_label: ""
            cluster_secret: ""
            previous_cluster_secret: ""
            tls_enabled: false
        "#]]
        .assert_eq(&defaults::<MemberlistSettings>());
    }

    #[test]
    fn values_round_trip() {
        let settings: MemberlistSettings = round_trip(
            r#"{"join_members": ["loki-memberlist", "dns+peer:7947"], "bind_addr": ["10.0.0.7"],
                "bind_port": 0, "advertise_addr": "10.0.0.8", "advertise_port": 7000,
                "abort_if_cluster_join_fails": true, "max_join_retries": 3, "min_join_backoff": "2s",
                "max_join_backoff": "10s", "left_ingesters_timeout": "1h", "leave_timeout": "0s",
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
            (r#"{"gossip_interval": "0s"}"#, "gossip_interval: must be above 0"),
            (r#"{"min_join_backoff": "0s"}"#, "min_join_backoff: must be above 0"),
            (r#"{"max_join_backoff": "500ms"}"#, "max_join_backoff: must not be below min_join_backoff"),
            (r#"{"leave_timeout": "-1s"}"#, "leave_timeout: must not be negative"),
            (
                r#"{"tls_enabled": true}"#,
                "tls_enabled: gossip uses UDP and is always encrypted; set it to false",
            ),
        ] {
            assert_eq!(refusal::<MemberlistSettings>(given), text, "{given}");
        }
    }
}
