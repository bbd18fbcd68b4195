//! Verifies and copies stored objects, finds intact copies of damaged ones, and rebuilds lost catalogs. Deletes only
//! damaged facts.

mod access;
mod check;
mod content;
mod copies;
mod copy;
mod copy_plan;
mod marks;
mod pins;
mod rebuild;
mod repair_fact;
mod repeated;
mod upload;

pub use access::{AUDIT_CHECKPOINTS, MAX_ACCESS_OBJECT_BYTES, copy_audit_log, copy_keys, has_access_objects};
pub use check::{CheckTotals, Facts, check_documents, check_segment, check_tenant, read_facts};
pub use content::{Content, Corruption, Depth, Finding, Problem};
pub use copies::{Copies, IntactCopy};
pub use copy::{CopyReport, CopyTotals, copy_tenant};
pub use copy_plan::{CopyDirection, CopyPart, CopyRoute, is_obsolete};
pub use marks::{Mark, copy_marks};
pub use pins::{list_pins, pin, pin_expiry, sort_pins, unpin};
pub use rebuild::{Rebuild, RebuildMode, RebuildTotals, rebuild_tenant};
pub use repeated::is_repeated;
pub use upload::upload_tenant;
