//! Counts what an import has found, and words its report.

use crate::terminal::{counted, grouped};

/// The fields count lines, unless their names say otherwise.
#[derive(Debug, Default)]
pub(super) struct Tally {
    /// Parts of the plan that are finished.
    pub(super) parts: u64,
    /// Found in both servers, including the copied ones.
    pub(super) verified: u64,
    pub(super) copied: u64,
    /// Not read again, because the journal lists their slices. These include internal lines.
    pub(super) resumed: u64,
    pub(super) internal: u64,
    pub(super) expired: u64,
    pub(super) deleted: u64,
    pub(super) dropped: u64,
    /// Only in Larch.
    pub(super) extra: u64,
    /// Only in Loki.
    pub(super) missing: u64,
    pub(super) failed_slices: u64,
    /// Parts for which `count_over_time` differs from the lines that were read.
    pub(super) differing_counts: u64,
    pub(super) refused_counts: u64,
}

impl Tally {
    pub(super) fn report(&self, only_compares: bool) -> String {
        let mut report = format!("Verified {}", counted(self.verified, "line"));
        if !only_compares {
            let copied = grouped(self.copied);
            let present = grouped(self.verified - self.copied);
            report.push_str(&format!(": {copied} copied, {present} in Larch already"));
        }
        report.push('.');
        let next =
            if only_compares { "Import without --verify" } else { "Remove the cause, and import again" };
        for (number, noun, text) in [
            (self.resumed, "line", "not read again: the journal lists their slices as finished."),
            (self.internal, "line", "skipped: streams that Loki writes about other streams."),
            (self.expired, "line", "skipped: beyond the retention of their stream in Larch."),
            (self.deleted, "line", "skipped: hidden by a delete request in Larch."),
            (self.dropped, "line", "skipped: dropped by an ingest rule of Larch."),
            (self.extra, "line", "only in Larch."),
            (self.differing_counts, "hourly count", "in Loki different from the lines that it returned."),
            (self.refused_counts, "hourly count", "refused by Loki, and not compared."),
            (self.missing, "line", "missing in Larch."),
            (self.failed_slices, "slice", &format!("not verified. {next}.")),
        ] {
            if number > 0 {
                report.push_str(&format!("\n{} {text}", counted(number, noun)));
            }
        }
        report
    }
}
