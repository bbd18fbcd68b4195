//! `backup` and `restore` with damaged objects, deleted lines and signals.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Stdio;

use super::damage::{flip_at, segment_key, tenant};
use super::*;

#[test]
fn a_restore_replaces_corrupt_objects_of_the_right_size() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    flip(&installation.segment_file(1));
    flip(&installation.add_file(1));
    flip_at(&installation.add_file(2), |size| size - 50);
    installation.expect(&["restore", &backup], 0, "copied 3 objects");
    installation.expect(&["verify"], 0, "2 segments of 20 rows");
    // A damaged backup never overwrites an intact object, and says what it cannot bring back.
    flip(&Path::new(&backup).join(segment_key(1)));
    installation.expect(&["restore", &backup], 0, "copied 0 objects");
    fs::remove_file(installation.segment_file(1)).unwrap();
    installation.expect(&["restore", &backup], 1, &format!("corrupt  {}", segment_key(1)));
}

#[test]
fn a_backup_continues_after_damaged_objects() {
    let installation = Installation::with_two_segments();
    installation.with(async |tool: Tool| {
        add(&tool, segment(3, 20..30, &[], &[]), false).await?;
        add(&tool, segment(4, 30..40, &[], &[]), false).await
    });
    let data = installation.folder.path().join("data");
    let backup = installation.backup_path();
    fs::create_dir_all(data.join("u/rules/n")).unwrap();
    fs::write(data.join("u/rules/n/g"), "x").unwrap();
    fs::remove_file(installation.segment_file(1)).unwrap();
    flip(&installation.segment_file(3));
    flip(&installation.add_file(2));
    let text = installation.expect(&["backup", &backup], 1, "larchctl repair");
    for line in
        ["corrupt  t/cat/", &format!("missing  {}", segment_key(1)), &format!("corrupt  {}", segment_key(3))]
    {
        assert_eq!(text.matches(line).count(), 1, "{text}");
    }
    for (name, is_copied) in
        [(segment_key(3).as_str(), false), (&segment_key(4), true), ("u/rules/n/g", true)]
    {
        assert_eq!(Path::new(&backup).join(name).is_file(), is_copied, "{name}");
    }
    assert!(installation.files("/pins/").is_empty());
}

#[test]
fn a_restore_brings_back_no_object_with_deleted_lines() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    installation.delete_the_middle();
    let has_old_rows = || installation.segment_file(1).is_file() || installation.add_file(2).is_file();
    installation.expect(&["restore", &backup], 0, "copied 0 objects");
    assert!(!has_old_rows());
    // The backup keeps its old objects beside the new ones.
    installation.back_up();
    for folder in ["data/t/seg", "data/t/cat"] {
        fs::remove_dir_all(installation.folder.path().join(folder)).unwrap();
    }
    installation.expect(&["restore", &backup], 0, "copied");
    assert!(!has_old_rows());
    assert_eq!(installation.stored_seconds(), (0..5).chain(15..20).collect::<Vec<_>>());
    installation.expect(&["verify"], 0, "0 objects are damaged");
}

#[test]
fn a_restore_under_another_name_keeps_newer_delete_requests() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    installation.delete_the_middle();
    installation.expect(&["restore", "--tenant", "t", "--as", "u", &backup], 0, "copied");
    let documents = installation.files("/u/deletes/");
    assert_eq!(documents.iter().filter(|file| file.ends_with("request")).count(), 1);
    assert!(!documents.iter().any(|file| file.ends_with("report")), "its lines are not removed yet");
}

#[test]
fn a_restore_tells_running_servers_of_its_delete_requests() {
    let installation = Installation::with_two_segments();
    installation.create_delete("t", 1);
    installation.create_delete("u", 2);
    let backup = installation.back_up();
    installation.expect(&["restore", "--tenant", "t", "--as", "u", &backup], 0, "copied");
    assert_eq!(installation.logged_deletes("u"), 2);
}

#[test]
fn a_delete_request_that_the_backup_lacks_is_named_by_the_operator() {
    let installation = Installation::with_two_segments();
    installation.create_delete("t", 1);
    let backup = installation.back_up();
    fs::remove_file(installation.delete_file("backup", "/request")).unwrap();
    fs::remove_dir_all(installation.folder.path().join("data/t")).unwrap();
    let text = installation.expect(&["restore", &backup], 1, "missing  t/deletes/");
    assert!(text.contains("no rows were restored") && installation.stored_seconds().is_empty(), "{text}");
    let file = installation.folder.path().join("deletes.json");
    fs::write(&file, r#"[{"query":"{app=\"a\"}","start_time":5,"end_time":14,"created_at":15}]"#).unwrap();
    let arguments = ["restore", "--accept-loss", "--deletes", file.to_str().unwrap(), &backup];
    installation.expect(&arguments, 0, "gave up t/deletes/");
    assert_eq!((installation.stored_seconds().len(), installation.deletes_in_force("t")), (20, 1));
    installation.expect(&["verify"], 0, "0 objects are damaged");
}

/// Answers listings like an empty bucket until the tenant is pinned. Returns the connection that it left unanswered.
fn serve_until_pinned(listener: &TcpListener, installation: &Installation) -> TcpStream {
    listener.set_nonblocking(true).unwrap();
    // Waits for a minute at most.
    for _ in 0..6000 {
        let Ok((mut stream, _)) = listener.accept() else {
            std::thread::sleep(Duration::from_millis(10));
            continue;
        };
        stream.set_nonblocking(false).unwrap();
        BufReader::new(&stream).lines().take_while(|line| !line.as_ref().unwrap().is_empty()).count();
        if !installation.files("/pins/").is_empty() {
            return stream;
        }
        let body = "<ListBucketResult></ListBucketResult>";
        write!(
            stream,
            "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
        .unwrap();
    }
    panic!("the backup never sent a request while its tenant was pinned");
}

#[test]
fn an_interrupted_backup_removes_its_pin() {
    for signal in ["INT", "TERM"] {
        let installation = Installation::with_two_segments();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let target = installation.folder.path().join("target.yaml");
        let address = listener.local_addr().unwrap();
        fs::write(
            &target,
            format!("common: {{storage: {{s3: {{s3: 'http://key:secret@{address}/bucket'}}}}}}"),
        )
        .unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_larchctl"));
        let child = command
            .arg("backup")
            .arg(&target)
            .arg(&installation.config)
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let _unanswered = serve_until_pinned(&listener, &installation);
        assert!(
            Command::new("sh")
                .arg("-c")
                .arg(format!("kill -{signal} {}", child.id()))
                .status()
                .unwrap()
                .success()
        );
        let Output { status, stderr, .. } = child.wait_with_output().unwrap();
        assert_eq!(installation.files("/pins/"), [] as [PathBuf; 0]);
        assert!(status.code() == Some(130) && String::from_utf8(stderr).unwrap().contains("interrupted"));
    }
}

#[test]
fn pins_are_listed_and_removed() {
    let installation = Installation::new();
    installation.with(async |tool: Tool| {
        let until = Timestamp::from_secs(1_000_000_000);
        larch_store::pin(&tool.store, &tenant(), until, tool.env.new_fact_id()).await.unwrap();
        Ok(())
    });
    let text = installation.expect(&["pins", "list"], 0, "expires 2001-09-09T01:46:40Z\n1 pins");
    let pin = text.split(' ').next().unwrap();
    installation.expect(&["pins", "remove", "t/pins/other"], 2, "is not a pin");
    installation.expect(&["pins", "remove", pin], 0, "removed 1 pins");
    installation.expect(&["pins", "list"], 0, "0 pins");
}

#[test]
fn neither_a_typo_nor_a_call_for_help_looks_like_work() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    for command in [&["backup", &backup][..], &["restore", &backup], &["repair"], &["verify"]] {
        installation.expect(&[command, &["--tenant", "typo"]].concat(), 2, "tenant typo has no objects");
        for help in ["--help", "-help", "-h"] {
            installation.expect(&[command, &[help]].concat(), 0, &format!("Usage: larchctl {}", command[0]));
        }
    }
}

#[test]
fn links_out_of_a_backup_or_a_store_are_not_followed() {
    let installation = Installation::with_two_segments();
    let backup = installation.back_up();
    let data = installation.folder.path().join("data");
    let private = installation.folder.path().join("private");
    fs::create_dir(&private).unwrap();
    fs::write(private.join("key"), "hush").unwrap();
    for (root, name, target, command) in [
        (Path::new(&backup), "t/rules/n/g", private.join("key"), &["restore"][..]),
        (Path::new(&backup), "t/rules/m", private.clone(), &["restore"]),
        (Path::new(&backup), "t/rules/m", private.clone(), &["repair", "--backup"]),
        (Path::new(&backup), "t/rules/m", private.clone(), &["backup"]),
        (data.as_path(), "t/rules/m", private.clone(), &["backup"]),
    ] {
        let link = root.join(name);
        fs::create_dir_all(link.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(target, &link).unwrap();
        let (status, text) = installation.larchctl(&[command, &[backup.as_str()]].concat());
        assert!(status != 0 && text.contains(&format!("{name} is a symbolic link")), "{command:?}: {text}");
        fs::remove_file(link).unwrap();
        assert!(installation.files("/rules/").is_empty(), "{command:?}");
    }
    // The operator may name the backup itself by a link.
    let latest = installation.folder.path().join("latest");
    std::os::unix::fs::symlink(&backup, &latest).unwrap();
    installation.expect(&["restore", latest.to_str().unwrap()], 0, "copied 0 objects");
}
