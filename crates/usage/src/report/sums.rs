//! Sums usage by the columns that the caller chooses.

use std::collections::BTreeMap;

use larch_api::Form;
use larch_role::{Amount, TenantUsage, UsageItem};
use larch_routes::usage::{DroppedUsage, UsageFigures, UsageGroup, UsageRow, UsageSums};
use larch_types::{Day, quoted};

use super::error::ReportError;
use super::read::Report;
use super::selection::date;

/// About 25 MB of JSON: a month of 3,000 tenants by day, which a spreadsheet still opens.
const MAX_ROWS: usize = 100_000;

#[derive(Default)]
pub(crate) struct Sums {
    by: Columns,
    total: UsageFigures,
    rows: BTreeMap<UsageGroup, UsageFigures>,
}

#[derive(Default)]
struct Columns {
    day: bool,
    tenant: bool,
    service: bool,
    key: bool,
    label: bool,
}

impl Report for Sums {
    type Body = UsageSums;

    fn new(form: &Form) -> Result<Self, ReportError> {
        let mut by = Columns::default();
        for name in form.all("by").flat_map(|names| names.split(',')).filter(|name| !name.is_empty()) {
            match name {
                "day" => by.day = true,
                "tenant" => by.tenant = true,
                "service" => by.service = true,
                "key" => by.key = true,
                "label" => by.label = true,
                _ => {
                    let text = format!("by takes day, tenant, service, key and label, not {}", quoted(name));
                    return Err(ReportError::Parameter(text));
                }
            }
        }
        if by.label && (by.service || by.key) {
            let text = "labels are counted apart from services and keys, so by cannot name both";
            return Err(ReportError::Parameter(text.to_owned()));
        }
        Ok(Self { by, ..Self::default() })
    }

    fn add(&mut self, day: Day, tenant: &str, usage: &TenantUsage) -> Result<(), ReportError> {
        let day = date(day);
        for (item, amount) in &usage.items {
            // Labels count the stored lines once more.
            if !matches!(item, UsageItem::Labelled { .. }) {
                add_amount(&mut self.total, item, *amount);
            }
            if let Some(group) = self.by.group(&day, tenant, item) {
                add_amount(self.rows.entry(group).or_default(), item, *amount);
            }
        }
        if self.rows.len() > MAX_ROWS { Err(ReportError::TooManyRows(MAX_ROWS)) } else { Ok(()) }
    }

    fn finish(self) -> UsageSums {
        let rows = self.rows.into_iter().map(|(group, figures)| UsageRow { group, figures }).collect();
        UsageSums { total: self.total, rows }
    }
}

impl Columns {
    /// `None` if the item belongs to no row.
    fn group(&self, day: &str, tenant: &str, item: &UsageItem) -> Option<UsageGroup> {
        let shown = |is_chosen: bool, name: &str| is_chosen.then(|| name.to_owned());
        let common = UsageGroup {
            day: shown(self.day, day),
            tenant: shown(self.tenant, tenant),
            ..UsageGroup::default()
        };
        let group = match item {
            UsageItem::Labelled { label, value } if self.label => {
                UsageGroup { label: Some(label.clone()), value: Some(value.clone()), ..common }
            }
            UsageItem::Stored { service, key }
            | UsageItem::Dropped { service, key, .. }
            | UsageItem::Scanned { service, key }
                if !self.label =>
            {
                UsageGroup { service: shown(self.service, service), key: shown(self.key, key), ..common }
            }
            _ => return None,
        };
        (group != UsageGroup::default()).then_some(group)
    }
}

fn add_amount(figures: &mut UsageFigures, item: &UsageItem, amount: Amount) {
    let add = |bytes: &mut u64, count: &mut u64| {
        *bytes = bytes.saturating_add(amount.bytes);
        *count = count.saturating_add(amount.count);
    };
    match item {
        UsageItem::Stored { .. } | UsageItem::Labelled { .. } => {
            add(&mut figures.pushed_bytes, &mut figures.pushed_lines);
            add(&mut figures.stored_bytes, &mut figures.stored_lines);
        }
        UsageItem::Dropped { reason, .. } => {
            add(&mut figures.pushed_bytes, &mut figures.pushed_lines);
            add(&mut figures.dropped_bytes, &mut figures.dropped_lines);
            let DroppedUsage { bytes, lines } = figures.dropped.entry(reason.clone()).or_default();
            add(bytes, lines);
        }
        UsageItem::Scanned { .. } => add(&mut figures.scanned_bytes, &mut figures.queries),
    }
}
