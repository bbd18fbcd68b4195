//! Sums usage by the columns that the caller chooses.

use std::collections::BTreeMap;

use larch_api::Form;
use larch_role::{Amount, TenantUsage, UsageItem};
use larch_types::{Day, quoted};
use serde::Serialize;

use super::error::ReportError;
use super::read::Report;
use super::selection::date;

/// About 25 MB of JSON: a month of 3,000 tenants by day, which a spreadsheet still opens.
const MAX_ROWS: usize = 100_000;

#[derive(Default)]
pub(crate) struct Sums {
    by: Columns,
    total: Figures,
    rows: BTreeMap<Group, Figures>,
}

#[derive(Default)]
struct Columns {
    day: bool,
    tenant: bool,
    service: bool,
    key: bool,
    label: bool,
}

/// The values of the chosen columns.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Group {
    #[serde(skip_serializing_if = "Option::is_none")]
    day: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenant: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    label: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Figures {
    pushed_bytes: u64,
    pushed_lines: u64,
    dropped_bytes: u64,
    dropped_lines: u64,
    stored_bytes: u64,
    stored_lines: u64,
    scanned_bytes: u64,
    queries: u64,
    /// By reason.
    dropped: BTreeMap<String, Dropped>,
}

#[derive(Default, Serialize)]
struct Dropped {
    bytes: u64,
    lines: u64,
}

#[derive(Serialize)]
struct Row {
    #[serde(flatten)]
    group: Group,
    #[serde(flatten)]
    figures: Figures,
}

#[derive(Serialize)]
struct Body {
    total: Figures,
    rows: Vec<Row>,
}

impl Report for Sums {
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
                self.total.add(item, *amount);
            }
            if let Some(group) = self.by.group(&day, tenant, item) {
                self.rows.entry(group).or_default().add(item, *amount);
            }
        }
        if self.rows.len() > MAX_ROWS { Err(ReportError::TooManyRows(MAX_ROWS)) } else { Ok(()) }
    }

    fn finish(self) -> impl Serialize {
        let rows = self.rows.into_iter().map(|(group, figures)| Row { group, figures }).collect();
        Body { total: self.total, rows }
    }
}

impl Columns {
    /// `None` if the item belongs to no row.
    fn group(&self, day: &str, tenant: &str, item: &UsageItem) -> Option<Group> {
        let shown = |is_chosen: bool, name: &str| is_chosen.then(|| name.to_owned());
        let common =
            Group { day: shown(self.day, day), tenant: shown(self.tenant, tenant), ..Group::default() };
        let group = match item {
            UsageItem::Labelled { label, value } if self.label => {
                Group { label: Some(label.clone()), value: Some(value.clone()), ..common }
            }
            UsageItem::Stored { service, key }
            | UsageItem::Dropped { service, key, .. }
            | UsageItem::Scanned { service, key }
                if !self.label =>
            {
                Group { service: shown(self.service, service), key: shown(self.key, key), ..common }
            }
            _ => return None,
        };
        (group != Group::default()).then_some(group)
    }
}

impl Figures {
    fn add(&mut self, item: &UsageItem, amount: Amount) {
        let add = |bytes: &mut u64, count: &mut u64| {
            *bytes = bytes.saturating_add(amount.bytes);
            *count = count.saturating_add(amount.count);
        };
        match item {
            UsageItem::Stored { .. } | UsageItem::Labelled { .. } => {
                add(&mut self.pushed_bytes, &mut self.pushed_lines);
                add(&mut self.stored_bytes, &mut self.stored_lines);
            }
            UsageItem::Dropped { reason, .. } => {
                add(&mut self.pushed_bytes, &mut self.pushed_lines);
                add(&mut self.dropped_bytes, &mut self.dropped_lines);
                let Dropped { bytes, lines } = self.dropped.entry(reason.clone()).or_default();
                add(bytes, lines);
            }
            UsageItem::Scanned { .. } => add(&mut self.scanned_bytes, &mut self.queries),
        }
    }
}
