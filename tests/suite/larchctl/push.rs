//! `push` sends files and pipes.

use larch_tests::{Receiver, gzip};
use rustix::process::{Pid, Signal, kill_process};

use super::*;

fn lines_of(larch: &Larch, selector: &str) -> String {
    larch.run(&["query", selector, "-o", "raw"]).ok()
}

#[test]
fn pushes_stdin_and_files() {
    let larch = Larch::with_settings("max_line_size: 100", "");
    let input = "same\nsame\r\n\nlast";
    let pushed = run_with_input(larch.command(&["push", "--tee"]), input);
    assert_eq!(pushed.stderr, "Pushed 4 lines. To see them: larchctl query '{job=\"larchctl\"}'\n");
    assert_eq!(pushed.ok(), input);
    assert_eq!(lines_of(&larch, r#"{job="larchctl"}"#), "same\nsame\n\nlast\n");

    std::fs::write(larch.folder.path().join("a.log"), "0123456789\n").expect("a file");
    std::fs::write(larch.folder.path().join("b.gz"), gzip(b"packed\n")).expect("a file");
    larch.run(&["push", "-l", "app=files", "--max-line-size", "6", "a.log", "b.gz"]).ok();
    assert_eq!(lines_of(&larch, r#"{app="files", filename="a.log"}"#), "012345\n6789\n");
    assert_eq!(lines_of(&larch, r#"{app="files", filename="b.gz"}"#), "packed\n");

    let refused =
        run_with_input(larch.command(&["push", "-l", "app=long"]), &format!("{}\nshort\n", "x".repeat(101)));
    assert!(refused.code == Some(1) && refused.stderr.contains("refused: "), "{refused:?}");
    assert_eq!(lines_of(&larch, r#"{app="long"}"#), "short\n");
}

#[test]
fn lines_arrive_while_the_pipe_is_open() {
    let larch = Larch::start();
    let mut child =
        larch.command(&["push"]).stdin(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
    let mut pipe = child.stdin.take().expect("its stdin");
    pipe.write_all(b"first\n").expect("a line");
    larch.process.get_until("/loki/api/v1/label/job/values", |answer| answer.body.contains("larchctl"));
    pipe.write_all(b"before Ctrl-C\n").expect("a line");
    kill_process(Pid::from_child(&child), Signal::INT).expect("a signal");
    assert_eq!(child.wait().expect("it ends").code(), Some(130));
    assert_eq!(lines_of(&larch, r#"{job="larchctl"}"#), "first\nbefore Ctrl-C\n");
}

#[test]
fn the_copy_is_whole_if_the_server_fails() {
    let denying = Receiver::start();
    denying.set_status(403);
    // More than one push holds.
    let input = "a line of a long build\n".repeat(100_000);
    for (address, code) in [(denying.address(), 4), (([127, 0, 0, 1], 1).into(), 3)] {
        let outcome = run_with_input(larchctl(address, &["push", "--tee"]), &input);
        assert_eq!((outcome.code, outcome.stdout.len()), (Some(code), input.len()), "{}", outcome.stderr);
    }
}
