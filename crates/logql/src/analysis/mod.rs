//! Properties of a query that follow from its text alone. Planners use them to read less and to split work.
//!
//! For `sum by (app) (rate({env="prod"} |= "error" | json [5m]))`, these are: lines must contain `error`; no
//! label except `app` is needed; rows up to 5 minutes before each step count; and the results of shards can
//! be added up.
//!
//! Using them never changes a result. In case of doubt, the analysis gives the safe answer: all labels, no
//! literal, no split.

mod clock;
mod counted;
mod line_search;
mod needles;
mod scan;
mod split;
mod window;

pub use clock::reads_clock;
pub use counted::countable;
pub use line_search::{FOLD_VARIANTS, LineSearch, ascii_needles, line_search};
pub use needles::{FilterNeedles, LabelNeedle, NeedleKind, NoNeedle, filter_needles, pipeline_needles};
pub use scan::{LabelNeed, Reach, Scan, labels_read, range_scan, reach, scans};
pub(crate) use scan::{pushed_grouping, range_aggregations, sample_grouping};
pub use split::{Merge, SplitQuery, Subquery, split_metric};
