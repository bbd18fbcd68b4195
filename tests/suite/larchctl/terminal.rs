//! Runs a command on a pseudo-terminal.

use std::fs::File;
use std::io::{Read, Write};
use std::process::Command;

use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};

/// Returns the exit code, and all that a terminal of 100 columns receives. `typed` is the user's input.
pub(super) fn run_on_terminal(mut command: Command, typed: &str) -> (Option<i32>, String) {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let mut screen = File::from(openpt(flags).expect("a pseudo-terminal"));
    grantpt(&screen).and_then(|()| unlockpt(&screen)).expect("its other end");
    tcsetwinsize(&screen, Winsize { ws_row: 30, ws_col: 100, ws_xpixel: 0, ws_ypixel: 0 }).expect("its size");
    let path = ptsname(&screen, Vec::new()).expect("its name").into_string().expect("UTF-8");
    let open = || File::options().read(true).write(true).open(&path).expect("the other end");
    let mut child =
        command.env("TERM", "xterm").stdin(open()).stdout(open()).stderr(open()).spawn().expect("it starts");
    drop(command);
    screen.write_all(typed.as_bytes()).expect("typing");
    let mut received = Vec::new();
    // Fails when the command has closed its end.
    drop(screen.read_to_end(&mut received));
    (child.wait().expect("it ends").code(), String::from_utf8_lossy(&received).replace("\r\n", "\n"))
}
