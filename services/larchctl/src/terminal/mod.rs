//! Writes to stdout and stderr: results to the first, everything else to the second.

mod progress;
mod table;

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, BufRead, BufWriter, ErrorKind, IsTerminal, Stdout, Write};

use clap::{Args, ValueEnum};
pub(crate) use progress::Progress;
pub(crate) use table::{Cell, Table, csv_field};

use crate::failure::Failure;
use crate::process::variable;

const BUFFER_BYTES: usize = 64 << 10;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct OutputArgs {
    /// Format of the result
    #[arg(short = 'o', long = "output", value_enum, value_name = "FORMAT", default_value = "text")]
    pub(crate) format: Format,
    #[command(flatten)]
    pub(crate) color: ColorArgs,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ColorArgs {
    /// When to use colours. `auto` means on a terminal, unless NO_COLOR is set
    #[arg(long, value_enum, value_name = "WHEN", default_value = "auto")]
    color: clap::ColorChoice,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people
    #[value(alias = "default")]
    Text,
    /// Only the lines or values
    Raw,
    /// One JSON object per line
    #[value(alias = "json")]
    Jsonl,
    /// With a header
    Csv,
}

/// Parameters of the ANSI sequence that selects a colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Style(&'static str);

impl Style {
    pub(crate) const BOLD: Self = Self("1");
    pub(crate) const DIM: Self = Self("2");
    pub(crate) const RED: Self = Self("31");
    pub(crate) const GREEN: Self = Self("32");
    pub(crate) const YELLOW: Self = Self("33");
    pub(crate) const CYAN: Self = Self("36");
    pub(crate) const MATCH: Self = Self("1;7");
}

/// Buffered stdout. Call [`Out::flush`] at the end, and before each wait.
pub(crate) struct Out {
    writer: BufWriter<Stdout>,
    pub(crate) is_terminal: bool,
    has_colors: bool,
}

impl Out {
    pub(crate) fn new(ColorArgs { color }: ColorArgs) -> Self {
        let is_terminal = io::stdout().is_terminal();
        let has_colors = match color {
            clap::ColorChoice::Always => true,
            clap::ColorChoice::Never => false,
            clap::ColorChoice::Auto => is_terminal && variable("NO_COLOR").is_none() && !is_dumb(),
        };
        Self { writer: BufWriter::with_capacity(BUFFER_BYTES, io::stdout()), is_terminal, has_colors }
    }

    /// Writes text that came from [`Out::paint`] or [`escape`], or from this program.
    pub(crate) fn line(&mut self, text: impl Display) -> Result<(), Failure> {
        writeln!(self.writer, "{text}").map_err(stdout_failure)
    }

    /// Writes a line for programs. Only a terminal gets it escaped.
    pub(crate) fn exact_line(&mut self, text: &str) -> Result<(), Failure> {
        self.line(if self.is_terminal { escape(text) } else { Cow::Borrowed(text) })
    }

    /// Escapes a text, and colours it if colours are on.
    pub(crate) fn paint(&self, style: Style, text: &str) -> String {
        let text = escape(text);
        if self.has_colors && !text.is_empty() {
            format!("\x1b[{}m{text}\x1b[0m", style.0)
        } else {
            text.into_owned()
        }
    }

    /// Number of columns of the terminal.
    pub(crate) fn width(&self) -> usize {
        console::Term::stdout().size().1.into()
    }

    pub(crate) fn flush(&mut self) -> Result<(), Failure> {
        self.writer.flush().map_err(stdout_failure)
    }
}

/// Writes a whole result to stdout, escaped.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    writeln!(io::stdout(), "{}", escape(text)).map_err(stdout_failure)
}

/// Writes a line to stderr, escaped.
pub(crate) fn note(text: impl Display) {
    // Nobody is left to tell if stderr is closed.
    drop(writeln!(io::stderr(), "{}", escape(&text.to_string())));
}

/// Shows why a result may be incomplete, as the server says.
pub(crate) fn warn<'a>(warnings: impl IntoIterator<Item = &'a String>) {
    for warning in warnings {
        note(format_args!("warning: {warning}"));
    }
}

/// Shows the warnings after a result, and fails if there are any. A script must not take such a result for the whole.
pub(crate) fn check_complete<'a>(warnings: impl IntoIterator<Item = &'a String>) -> Result<(), Failure> {
    let mut warnings = warnings.into_iter().peekable();
    if warnings.peek().is_none() {
        return Ok(());
    }
    warn(warnings);
    Err(Failure::Command("the result may be incomplete".to_owned()))
}

/// Asks a question on the terminal. Without one, the user must have passed `--yes`.
pub(crate) fn confirm(question: &str) -> Result<bool, Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::Usage("stdin is no terminal, so nobody can confirm: add --yes".to_owned()));
    }
    let mut answer = String::new();
    write!(io::stderr(), "{} [y/N] ", escape(question))
        .and_then(|()| io::stdin().lock().read_line(&mut answer))
        .map_err(|error| Failure::Command(format!("cannot read the answer: {error}")))?;
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Replaces the characters that move the cursor, change colours or reorder text: ESC becomes `\u001b`, as in JSON.
/// Line feeds and tabs stay.
pub(crate) fn escape(text: &str) -> Cow<'_, str> {
    let is_harmful = |character: char| match character {
        '\n' | '\t' => false,
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => true,
        other => other.is_control(),
    };
    if !text.contains(is_harmful) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_harmful(character) {
            escaped.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            escaped.push(character);
        }
    }
    Cow::Owned(escaped)
}

/// `1,234,567`
pub(crate) fn grouped(number: u64) -> String {
    indicatif::HumanCount(number).to_string()
}

/// `1 line`, `1,200 lines`
pub(crate) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(number), if number == 1 { "" } else { "s" })
}

pub(crate) fn stdout_failure(error: io::Error) -> Failure {
    match error.kind() {
        ErrorKind::BrokenPipe => Failure::BrokenPipe,
        _ => Failure::Command(format!("cannot write to stdout: {error}")),
    }
}

fn is_dumb() -> bool {
    variable("TERM").is_some_and(|name| name == "dumb")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_what_controls_a_terminal() {
        assert_eq!(escape("a\tb\nü"), "a\tb\nü");
        assert_eq!(escape("\x1b[2J\r\x08\u{9b}\u{202e}"), r"\u001b[2J\u000d\u0008\u009b\u202e");
    }
}
