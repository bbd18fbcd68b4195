//! Runs a command on a pseudo-terminal.

use std::fs::File;
use std::io::{Read, Write};
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, sync_channel};

use larch_testkit::http::DEADLINE;
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcsetwinsize};

/// A command on a terminal of 100 columns.
pub(super) struct Terminal {
    child: Child,
    keyboard: File,
    screen: Receiver<Vec<u8>>,
    /// Received, and not yet passed by [`Terminal::wait_for`].
    unseen: Vec<u8>,
}

/// Returns the exit code, and all that the terminal receives. `typed` is the user's input.
pub(crate) fn run_on_terminal(command: Command, typed: &str) -> (Option<i32>, String) {
    let mut terminal = Terminal::start(command);
    terminal.press(typed);
    terminal.finish()
}

impl Terminal {
    #[expect(clippy::disallowed_methods, reason = "the thread ends with the command")]
    pub(super) fn start(mut command: Command) -> Self {
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let keyboard = File::from(openpt(flags).expect("a pseudo-terminal"));
        grantpt(&keyboard).and_then(|()| unlockpt(&keyboard)).expect("its other end");
        let size = Winsize { ws_row: 30, ws_col: 100, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&keyboard, size).expect("its size");
        let path = ptsname(&keyboard, Vec::new()).expect("its name").into_string().expect("UTF-8");
        let open = || File::options().read(true).write(true).open(&path).expect("the other end");
        let child = command
            .env("TERM", "xterm")
            .stdin(open())
            .stdout(open())
            .stderr(open())
            .spawn()
            .expect("it starts");
        let (sender, screen) = sync_channel(1000);
        let mut output = keyboard.try_clone().expect("a second handle");
        let mut buffer = [0; 4096];
        std::thread::spawn(move || {
            // Reading fails when the command has closed its end.
            while let Ok(length @ 1..) = output.read(&mut buffer)
                && sender.send(buffer[..length].to_vec()).is_ok()
            {}
        });
        Self { child, keyboard, screen, unseen: Vec::new() }
    }

    pub(super) fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("typing");
    }

    /// Sends the signal of Ctrl-C. The terminal would not, because it does not control the command.
    pub(super) fn interrupt(&self) {
        kill_process(Pid::from_child(&self.child), Signal::INT).expect("a signal");
    }

    /// Skips the output up to the end of a text.
    #[track_caller]
    pub(super) fn wait_for(&mut self, text: &str) {
        loop {
            if let Some(start) = self.unseen.windows(text.len()).position(|window| window == text.as_bytes())
            {
                self.unseen.drain(..start + text.len());
                return;
            }
            let Ok(more) = self.screen.recv_timeout(DEADLINE) else {
                panic!("no {text:?} in {:?}", String::from_utf8_lossy(&self.unseen));
            };
            self.unseen.extend(more);
        }
    }

    /// Returns the exit code, and the rest of the output.
    pub(super) fn finish(mut self) -> (Option<i32>, String) {
        self.unseen.extend(self.screen.iter().flatten());
        (
            self.child.wait().expect("it ends").code(),
            String::from_utf8_lossy(&self.unseen).replace("\r\n", "\n"),
        )
    }
}

impl Drop for Terminal {
    /// A prompt would outlive a test that fails.
    fn drop(&mut self) {
        drop(self.child.kill());
    }
}
