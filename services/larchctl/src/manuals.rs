//! `completion` and `man`: write the files that shells and `man` read.

use std::io::{self, Write};
use std::path::PathBuf;

use clap::{Args, Command};
use clap_complete::env::Shells;

use crate::failure::Failure;
use crate::terminal::stdout_failure;

/// A shell sets this variable when it runs `larchctl` to complete a word.
pub(crate) const COMPLETE_VARIABLE: &str = "LARCHCTL_COMPLETE";

/// After an only candidate, bash closes the quote, although the query goes on. Of two, it inserts the common part.
const KEEP_QUOTE_OPEN: &str = r#"_larchctl() {
    _clap_complete_larchctl "$@"
    if [[ ${#COMPREPLY[@]} == 1 && ${COMPREPLY[0]} == *'{'* ]]; then
        COMPREPLY+=("${COMPREPLY[0]} ")
    fi
}
complete -o nospace -o bashdefault -F _larchctl larchctl
"#;

#[derive(Debug, Args)]
#[command(after_help = "Examples, for ~/.bashrc, ~/.zshrc and ~/.config/fish/config.fish:
  source <(larchctl completion bash)
  source <(larchctl completion zsh)
  larchctl completion fish | source")]
pub(crate) struct CompletionArgs {
    #[arg(value_parser = ["bash", "zsh", "fish", "elvish", "powershell"])]
    shell: String,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl man | man -l -
  larchctl man ~/.local/share/man/man1")]
pub(crate) struct ManArgs {
    /// Writes a page for each command into this folder, instead of the main page to stdout
    folder: Option<PathBuf>,
}

pub(crate) fn completion(args: &CompletionArgs) -> Result<(), Failure> {
    let shells = Shells::builtins();
    let shell = shells
        .completer(&args.shell)
        .ok_or_else(|| Failure::Usage(format!("unknown shell {}", args.shell)))?;
    let name = "larchctl";
    shell
        .write_registration(COMPLETE_VARIABLE, name, name, name, &mut io::stdout())
        .map_err(stdout_failure)?;
    let more = if args.shell == "bash" { KEEP_QUOTE_OPEN } else { "" };
    io::stdout().write_all(more.as_bytes()).map_err(stdout_failure)
}

pub(crate) fn man(args: &ManArgs, command: Command) -> Result<(), Failure> {
    let Some(folder) = &args.folder else {
        return clap_mangen::Man::new(command).render(&mut io::stdout()).map_err(stdout_failure);
    };
    let written = std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(command, folder));
    written.map_err(|error| Failure::write(folder, error))
}
