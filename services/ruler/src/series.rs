//! The series that show the states of alerts.

use std::collections::BTreeMap;

use larch_rules::{ActiveAlerts, AlertState, Series};
use larch_types::Labels;

/// `ALERTS{alertstate="firing"} 1` and `ALERTS_FOR_STATE` with the start time, for each active alert.
pub(crate) fn alert_series(alerts: &ActiveAlerts) -> Vec<Series> {
    let mut series = Vec::new();
    for (labels, alert) in alerts.iter().filter(|(_, alert)| alert.state != AlertState::Inactive) {
        let state = alert.state.to_string();
        let seconds = alert.active_at.nanos() / 1_000_000_000;
        let named = |name: &str, extra: Option<(&str, &str)>| {
            let mut all: BTreeMap<&str, &str> =
                labels.iter().map(|label| (&*label.name, &*label.value)).collect();
            all.extend(extra);
            all.insert("__name__", name);
            Labels::from_pairs(all).unwrap_or_default()
        };
        series.push(Series { labels: named("ALERTS", Some(("alertstate", &state))), value: 1.0 });
        series.push(Series { labels: named("ALERTS_FOR_STATE", None), value: seconds as f64 });
    }
    series
}
