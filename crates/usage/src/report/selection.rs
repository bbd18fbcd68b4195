//! The days and tenants of a report.

use larch_api::Form;
use larch_types::{Day, Span, TenantId, quoted};

use super::error::ReportError;

/// A report reads one object for each day. This many are kept by default.
const MAX_DAYS: i64 = 400;

#[derive(Debug, Clone)]
pub(crate) struct Selection {
    pub(super) from: Day,
    /// The last day of the report.
    pub(super) to: Day,
    /// `None` selects all tenants.
    pub(super) tenant: Option<TenantId>,
}

impl Selection {
    /// Reads `from` and `to`. The default is the month of `to` up to that day.
    pub(crate) fn read(form: &Form, today: Day, tenant: Option<TenantId>) -> Result<Self, ReportError> {
        let to = read_day(form, "to")?.unwrap_or(today);
        let first_of_month = format!("{}01", &to.to_string()[..6]).parse().unwrap_or(to);
        let from = read_day(form, "from")?.unwrap_or(first_of_month);
        if from > to {
            let from = date(from);
            let to = date(to);
            return Err(ReportError::Parameter(format!("from ({from}) is after to ({to})")));
        }
        if to.start().since(from.start()) >= Span::from_days(MAX_DAYS) {
            return Err(ReportError::Parameter(format!(
                "a report covers at most {MAX_DAYS} days; ask for fewer"
            )));
        }
        Ok(Self { from, to, tenant })
    }

    pub(super) fn only_tenant(&self) -> Option<&str> {
        self.tenant.as_ref().map(TenantId::as_str)
    }
}

/// `2026-12-31`.
pub(super) fn date(day: Day) -> String {
    let digits = day.to_string();
    format!("{}-{}-{}", &digits[..4], &digits[4..6], &digits[6..])
}

fn read_day(form: &Form, name: &str) -> Result<Option<Day>, ReportError> {
    let text = form.get(name);
    if text.is_empty() {
        return Ok(None);
    }
    match text.replace('-', "").parse() {
        Ok(day) if date(day) == text => Ok(Some(day)),
        _ => Err(ReportError::Parameter(format!(
            "{name} must be a day such as 2026-01-31, not {}",
            quoted(text)
        ))),
    }
}
