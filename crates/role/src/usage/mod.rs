//! Counts what tenants push and scan. Roles add to the [`UsageMeter`], and `larch-usage` stores and reports the counts.

mod day;
mod meter;

pub use day::{Amount, DayUsage, OTHER_TENANTS, OTHERS, QueryCost, QueryName, TenantUsage, UsageItem};
pub use meter::{UsageMeter, selected_service};
