//! Hostile tenants cannot make the usage of a day grow without a limit, nor change its totals.

use larch_role::{Amount, DayUsage, OTHER_TENANTS, OTHERS, QueryCost, QueryName, UsageItem};

use super::process::stored;

const ONE: Amount = Amount { bytes: 1, count: 1 };

fn bytes(day: &DayUsage) -> u64 {
    day.tenants().values().flat_map(|usage| usage.items.values()).map(|amount| amount.bytes).sum()
}

#[test]
fn a_flood_of_services_keeps_its_key_and_spares_other_tenants() {
    let mut day = DayUsage::default();
    for number in 0..8000 {
        day.add("loud", stored(&format!("{number}{}", "ä".repeat(200)), "ci"), ONE);
    }
    for number in 0..2000 {
        day.add("loud", stored("a", &number.to_string()), ONE);
    }
    day.add("quiet", stored("cart", "ci"), ONE);
    let loud = &day.tenants()["loud"].items;
    assert_eq!((loud.len(), bytes(&day)), (6001, 10_001));
    assert_eq!(loud[&stored(OTHERS, "ci")].bytes, 3000);
    assert_eq!(loud[&stored(OTHERS, OTHERS)].bytes, 1001);
    assert!(loud.contains_key(&stored(&format!("0{}…", "ä".repeat(126)), "ci")));
    assert!(day.tenants()["quiet"].items.contains_key(&stored("cart", "ci")));
}

/// Any key can name services in refused pushes or in empty queries, also those outside its selectors.
#[test]
fn a_flood_of_one_figure_spares_the_others() {
    let figures: [fn(String) -> UsageItem; 4] = [
        |service| UsageItem::Dropped { service, key: "web".into(), reason: "rate_limited".into() },
        |service| UsageItem::Scanned { service, key: "ann".into() },
        |value| UsageItem::Labelled { label: "team".into(), value },
        |service| stored(&service, "ci"),
    ];
    for (flooded, flood) in figures.iter().enumerate() {
        let mut day = DayUsage::default();
        for number in 0..8000 {
            day.add("shop", flood(number.to_string()), ONE);
        }
        for (figure, item) in figures.iter().enumerate() {
            day.add("shop", item("cart".into()), ONE);
            let is_named = day.tenants()["shop"].items.contains_key(&item("cart".into()));
            assert_eq!(is_named, figure != flooded, "figure {figure} after a flood of {flooded}");
        }
    }
}

#[test]
fn a_flood_of_tenants_is_bounded() {
    let mut day = DayUsage::default();
    for number in 0..180_000 {
        day.add(&(number / 3).to_string(), stored(&number.to_string(), ""), ONE);
    }
    let items: usize = day.tenants().values().map(|usage| usage.items.len()).sum();
    assert_eq!((day.tenants().len(), bytes(&day)), (50_001, 180_000));
    assert!(items < 120_000, "{items}");
    assert_eq!(day.tenants()[OTHER_TENANTS].items[&stored(OTHERS, OTHERS)].bytes, 30_000);
}

#[test]
fn only_the_costliest_queries_stay() {
    let mut day = DayUsage::default();
    for number in 0..1000 {
        let bytes = number * 7 % 1000;
        let name = QueryName { text: format!("{bytes}{}", " ".repeat(2000)), key: String::new() };
        day.add_query("t", name, QueryCost { bytes, runs: 1, millis: 1 });
    }
    let queries = &day.tenants()["t"].queries;
    assert_eq!(Vec::from_iter(queries.values().map(|cost| cost.bytes)), Vec::from_iter(900..1000));
    assert!(queries.keys().all(|name| name.text.len() == 1024 && name.text.ends_with('…')));
}
