//! Metrics of the ruler, with Loki's names.

use larch_telemetry::{
    Counter, DURATION_BUCKETS, Family, FloatCounter, FloatGauge, Gauge, Histogram, Registry, Spec,
};

/// Metrics with the labels `user` and `rule_group`.
#[derive(Debug, Clone)]
pub(crate) struct GroupMetrics {
    pub(crate) evaluations: Family<Counter, 2>,
    pub(crate) failures: Family<Counter, 2>,
    pub(crate) iterations: Family<Counter, 2>,
    pub(crate) missed: Family<Counter, 2>,
    pub(crate) rules: Family<Gauge, 2>,
    pub(crate) disabled: Family<Gauge, 2>,
    pub(crate) interval: Family<FloatGauge, 2>,
    pub(crate) last_duration: Family<FloatGauge, 2>,
    pub(crate) last_evaluation: Family<FloatGauge, 2>,
    pub(crate) last_samples: Family<Gauge, 2>,
}

#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    pub(crate) groups: GroupMetrics,
    pub(crate) rule_duration: Family<Histogram, 0>,
    pub(crate) group_duration: Family<Histogram, 0>,
    pub(crate) syncs: Family<Counter, 1>,
    pub(crate) managers: Gauge,
    pub(crate) reload_successful: Family<Gauge, 1>,
    pub(crate) reload_time: Family<FloatGauge, 1>,
    pub(crate) queries: Counter,
    pub(crate) failed_queries: Counter,
    pub(crate) query_seconds: Family<FloatCounter, 1>,
    pub(crate) state_failures: Counter,
}

const GROUP: [&str; 2] = ["user", "rule_group"];

impl GroupMetrics {
    fn new(registry: &Registry) -> Self {
        let group = |name, help| Spec { name, help, labels: GROUP };
        Self {
            evaluations: registry
                .counter(group("loki_prometheus_rule_evaluations_total", "Evaluations of rules.")),
            failures: registry.counter(group(
                "loki_prometheus_rule_evaluation_failures_total",
                "Failed evaluations of rules.",
            )),
            iterations: registry.counter(group(
                "loki_prometheus_rule_group_iterations_total",
                "Evaluation times of groups, with missed ones.",
            )),
            missed: registry.counter(group(
                "loki_prometheus_rule_group_iterations_missed_total",
                "Evaluation times that passed because the evaluation before took too long.",
            )),
            rules: registry.gauge(group("loki_prometheus_rule_group_rules", "Rules of a group.")),
            disabled: registry.gauge(group(
                "larch_ruler_group_disabled",
                "1 if a group is not evaluated because of crashes or limits, otherwise 0.",
            )),
            interval: registry.float_gauge(group(
                "loki_prometheus_rule_group_interval_seconds",
                "Evaluation interval of a group.",
            )),
            last_duration: registry.float_gauge(group(
                "loki_prometheus_rule_group_last_duration_seconds",
                "Duration of the last evaluation of a group.",
            )),
            last_evaluation: registry.float_gauge(group(
                "loki_prometheus_rule_group_last_evaluation_timestamp_seconds",
                "Time of the last evaluation of a group.",
            )),
            last_samples: registry.gauge(group(
                "loki_prometheus_last_evaluation_samples",
                "Samples of the last evaluation of a group.",
            )),
        }
    }

    /// Removes the series of a group that this ruler no longer evaluates.
    pub(crate) fn forget(&self, labels: [&str; 2]) {
        for family in [&self.evaluations, &self.failures, &self.iterations, &self.missed] {
            family.remove(labels);
        }
        for family in [&self.interval, &self.last_duration, &self.last_evaluation] {
            family.remove(labels);
        }
        self.rules.remove(labels);
        self.disabled.remove(labels);
        self.last_samples.remove(labels);
    }
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let plain = |name, help| Spec { name, help, labels: [] };
        let user = |name, help| Spec { name, help, labels: ["user"] };
        Self {
            groups: GroupMetrics::new(registry),
            rule_duration: registry.histogram(
                plain(
                    "loki_prometheus_rule_evaluation_duration_seconds",
                    "Duration of the evaluation of a rule.",
                ),
                &DURATION_BUCKETS,
            ),
            group_duration: registry.histogram(
                plain(
                    "loki_prometheus_rule_group_duration_seconds",
                    "Duration of the evaluation of a group.",
                ),
                &DURATION_BUCKETS,
            ),
            syncs: registry.counter(Spec {
                name: "loki_ruler_sync_rules_total",
                help: "Times that rules were loaded.",
                labels: ["reason"],
            }),
            managers: registry
                .gauge(plain("loki_ruler_managers_total", "Tenants with rules on this ruler."))
                .with([]),
            reload_successful: registry.gauge(user(
                "loki_ruler_config_last_reload_successful",
                "1 if the rules of the tenant could be loaded, otherwise 0.",
            )),
            reload_time: registry.float_gauge(user(
                "loki_ruler_config_last_reload_successful_seconds",
                "Time at which the rules of the tenant were last loaded.",
            )),
            queries: registry.counter(plain("loki_ruler_queries_total", "Queries of rules.")).with([]),
            failed_queries: registry
                .counter(plain("loki_ruler_queries_failed_total", "Failed queries of rules."))
                .with([]),
            query_seconds: registry
                .float_counter(user("loki_ruler_query_seconds_total", "Duration of all queries of rules.")),
            state_failures: registry
                .counter(plain(
                    "larch_ruler_alert_state_failures_total",
                    "Times that the states of alerts could not be stored or loaded.",
                ))
                .with([]),
        }
    }
}
