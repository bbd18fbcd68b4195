//! The result of a push that was not rejected as a whole.

use http::StatusCode;

use crate::check::{IngestionBlock, Problems};
use crate::decode::BulkAction;

/// The result as one status and text.
#[derive(Debug)]
pub(crate) enum PushOutcome {
    All,
    /// Parts were rejected; the text lists them.
    Partly(String),
    /// Blocked streams were rejected, or streams that the writer may not push.
    Blocked {
        status: u16,
        text: String,
    },
}

/// The result with its details, for protocols that report on single records.
#[derive(Debug)]
pub(crate) struct Receipt {
    pub(crate) outcome: PushOutcome,
    pub(crate) problems: Problems,
    /// The action of each record of a bulk request.
    pub(crate) actions: Vec<BulkAction>,
}

impl Receipt {
    pub(crate) fn new(problems: Problems, blocked: Option<IngestionBlock>, actions: Vec<BulkAction>) -> Self {
        let outcome = match (problems.status(), blocked) {
            (Some(StatusCode::BAD_REQUEST), _) => PushOutcome::Partly(problems.to_string()),
            // The other streams are stored, because collectors drop a batch after a 403.
            (Some(status), _) => {
                let mut text = problems.to_string();
                // The agent tells this from a key that is not valid, after which it must repeat the push.
                if problems.exceeds_grant {
                    text += &format!("; refused lines: {}", problems.refused_rows());
                }
                PushOutcome::Blocked { status: status.as_u16(), text }
            }
            (None, Some(blocked)) => {
                PushOutcome::Blocked { status: blocked.status, text: blocked.to_string() }
            }
            (None, None) => PushOutcome::All,
        };
        Self { outcome, problems, actions }
    }
}
