//! Rules need grants without selectors, also for their source tenants.

use std::sync::Arc;

use larch_api::{Authority, Denial};
use larch_proto::AccessPolicy;
use larch_types::TenantId;

use super::harness::with_cluster;
use crate::role::Config;

const QUERY: &str = r#"count_over_time({app="pay"}[1m])"#;
const RULES: &str = "/loki/api/v1/rules/shop";
const LISTS: [&str; 4] =
    ["/loki/api/v1/rules", RULES, "/prometheus/api/v1/rules", "/prometheus/api/v1/alerts"];

/// Has all streams of one tenant, and some streams of all others.
struct Whole(&'static str);

impl Authority for Whole {
    fn policy(&self, tenant: &TenantId) -> Result<AccessPolicy, Denial> {
        Ok(if tenant.as_str() == self.0 {
            AccessPolicy::Unrestricted
        } else {
            AccessPolicy::AnyOf(Vec::new())
        })
    }

    fn recheck(&self) -> Result<(), Denial> {
        Ok(())
    }

    fn charge(&self, _: u64) -> Result<(), Denial> {
        Ok(())
    }
}

fn group(name: &str, sources: &str) -> String {
    format!("{{name: {name}, source_tenants: [{sources}], rules: [{{alert: {name}, expr: '{QUERY}'}}]}}")
}

#[test]
fn groups_need_whole_tenants() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.source_tenants.insert("acme".to_owned(), vec!["payments".to_owned()]);
        let ruler = cluster.start("ruler:1", config).await;
        let [owner, restricted] =
            ["acme", "payments"].map(|tenant| ruler.for_caller(Arc::new(Whole(tenant))));
        let own = group("Own", "");
        let foreign = group("Foreign", "payments");
        assert_eq!(restricted.send("POST", RULES, &own).await.status, 403);
        assert_eq!(owner.send("POST", RULES, &own).await.status, 202);
        let refused = owner.send("POST", RULES, &foreign).await;
        assert!(refused.status == 403 && refused.text.contains("payments"), "{refused:?}");
        assert_eq!(ruler.send("POST", RULES, &foreign).await.status, 202);
        cluster.frontend.set(QUERY, "web=5");
        cluster.wait(5).await;

        for path in LISTS {
            assert!(ruler.get(path).await.text.contains("Foreign"), "{path}");
            let seen = owner.get(path).await.text;
            assert!(seen.contains("Own") && !seen.contains("Foreign"), "{path}: {seen}");
            assert_eq!(restricted.get(path).await.status, 403, "{path}");
        }
        assert_eq!(owner.get(&format!("{RULES}/Foreign")).await.status, 403);
        assert_eq!(restricted.send("DELETE", RULES, "").await.status, 403);
        ruler.stop().await;
    });
}

#[test]
fn a_refused_caller_runs_no_statement() {
    with_cluster(async |cluster| {
        let mut config = Config::default();
        config.ruler.source_tenants.insert("acme".to_owned(), vec!["payments".to_owned()]);
        let ruler = cluster.start("ruler:1", config).await;
        let [owner, restricted] =
            ["acme", "payments"].map(|tenant| ruler.for_caller(Arc::new(Whole(tenant))));
        for (caller, sources, status) in
            [(&restricted, "", 403), (&owner, "payments", 403), (&ruler, "other", 400), (&owner, "", 202)]
        {
            assert!(cluster.frontend.statements.lock().is_empty());
            let group =
                format!("{{name: g, source_tenants: [{sources}], rules: [{{alert: A, sql: select 1}}]}}");
            assert_eq!(caller.send("POST", RULES, &group).await.status, status, "{sources}");
        }
        assert!(!cluster.frontend.statements.lock().is_empty());
        ruler.stop().await;
    });
}
