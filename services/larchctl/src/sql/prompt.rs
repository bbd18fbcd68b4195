//! The prompt: reads statements from the keyboard, and keeps them for later sessions.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use rustyline::error::ReadlineError;
use rustyline::{Config, DefaultEditor};

use super::runner::Runner;
use super::script::split;
use crate::failure::Failure;
use crate::process::{Interruptible, variable};
use crate::terminal::note;

/// As in bash and psql.
const HISTORY_ENTRIES: usize = 500;

const HELP: &str = r"End a statement with `;`. Ctrl-C cancels it, and Ctrl-D, \q or exit leaves. The arrow keys and Ctrl-R find earlier ones.
Each label, and each field of a JSON or logfmt line, is a column of the table `logs`:
  SELECT * FROM logs WHERE timestamp > now() - 1h ORDER BY timestamp DESC LIMIT 5;";

struct Prompt {
    editor: DefaultEditor,
    /// `None` without a home folder, and after the file has failed.
    history: Option<PathBuf>,
}

pub(super) fn run(runner: &Runner) -> Result<(), Failure> {
    note(format_args!("Statements go to {}. {HELP}", runner.connect.connect()?.endpoint()));
    let mut prompt = Prompt::new().map_err(terminal_failure)?;
    let process = Interruptible::new()?;
    while let Some(text) = prompt.read().map_err(terminal_failure)? {
        match process.run(runner.run_all(&split(&text).statements)) {
            Ok(()) => {}
            Err(Failure::Interrupted) => note("\nCancelled."),
            Err(failure) => note(format_args!("error: {failure}")),
        }
    }
    Ok(())
}

impl Prompt {
    fn new() -> Result<Self, ReadlineError> {
        let config = Config::builder().max_history_size(HISTORY_ENTRIES)?.history_ignore_space(true).build();
        let mut prompt = Self { editor: DefaultEditor::with_config(config)?, history: history_path() };
        prompt.use_history(|editor, path| match editor.load_history(path) {
            Err(ReadlineError::Io(error)) if error.kind() == ErrorKind::NotFound => Ok(()),
            loaded => loaded,
        });
        Ok(prompt)
    }

    /// Reads lines until their last statement is complete. `None` if the user leaves.
    fn read(&mut self) -> Result<Option<String>, ReadlineError> {
        let mut text = String::new();
        loop {
            let line = match self.editor.readline(if text.is_empty() { "sql> " } else { "...> " }) {
                Err(ReadlineError::Eof) => return Ok(None),
                Err(ReadlineError::Interrupted) => {
                    text.clear();
                    continue;
                }
                line => line?,
            };
            // Within a statement, `exit` may be the name of a field.
            match (line.trim().trim_end_matches(';').to_lowercase().as_str(), text.is_empty()) {
                (r"\q", _) | ("exit" | "quit", true) => return Ok(None),
                (r"\?", _) | ("help", true) => note(HELP),
                _ => text.push_str(&format!("{line}\n")),
            }
            let script = split(&text);
            if script.statements.is_empty() {
                text.clear();
            } else if script.is_complete {
                self.remember(text.trim_end())?;
                return Ok(Some(text));
            }
        }
    }

    /// Statements may name people and ids, so only the owner may read the file. The editor gives it the mode 0600.
    fn remember(&mut self, text: &str) -> Result<(), ReadlineError> {
        self.editor.add_history_entry(text)?;
        self.use_history(|editor, path| {
            if let Some(folder) = path.parent() {
                DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
            }
            editor.append_history(path)
        });
        Ok(())
    }

    /// The prompt works without the file, so a failure is only reported once.
    fn use_history(&mut self, action: impl FnOnce(&mut DefaultEditor, &Path) -> Result<(), ReadlineError>) {
        if let Some(path) = &self.history
            && let Err(error) = action(&mut self.editor, path)
        {
            note(format_args!("warning: {}: {error}; the history ends with this session", path.display()));
            self.history = None;
        }
    }
}

fn history_path() -> Option<PathBuf> {
    let folder =
        variable("XDG_STATE_HOME").or_else(|| Some(format!("{}/.local/state", variable("HOME")?)))?;
    Some(Path::new(&folder).join("larch/sql_history"))
}

fn terminal_failure(error: ReadlineError) -> Failure {
    Failure::Command(format!("cannot read from the terminal: {error}"))
}
