//! Cures for the flags and commands of logcli and lokitool that have another name here.

use clap::error::{ContextKind, ErrorKind};

const HABITS: [(&[&str], &str); 13] = [
    (&["instant-query"], "use `larchctl query --instant`"),
    (&["detected-fields"], "use `larchctl fields`"),
    (&["volume_range"], "use `larchctl volume --step 1h`"),
    (&["load"], "use `larchctl rules sync --yes FILE`"),
    (&["print"], "use `larchctl rules get`"),
    (&["--stats"], "`larchctl explain QUERY` shows what a query reads"),
    (&["--exclude-label"], "name the labels to show with --labels, or add `| drop NAME` to the query"),
    (&["--timezone", "-z"], "set the variable TZ, as in `TZ=UTC larchctl query`"),
    (
        &["--batch", "--parallel-duration"],
        "`query --limit 0` and `export` read all lines, in batches of their own",
    ),
    (&["--rule-dirs", "--rule-files"], "name files and folders without a flag"),
    (&["--id"], "use --tenant"),
    (
        &["--analyze-labels"],
        "`larchctl volume` and `larchctl labels NAME` show which labels make many streams",
    ),
    (&["--colored-output"], "a terminal has colours by default; --color changes that"),
];

/// The flag or command that the parser does not know.
pub(crate) fn unknown_word(error: &clap::Error) -> Option<String> {
    let context = match error.kind() {
        ErrorKind::UnknownArgument => ContextKind::InvalidArg,
        ErrorKind::InvalidSubcommand => ContextKind::InvalidSubcommand,
        _ => return None,
    };
    error.get(context).map(ToString::to_string)
}

pub(crate) fn cure(word: &str) -> Option<&'static str> {
    HABITS.iter().find(|(words, _)| words.contains(&word)).map(|(_, cure)| *cure)
}
