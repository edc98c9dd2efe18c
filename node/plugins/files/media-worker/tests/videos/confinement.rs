//! The program drops the privileges that it does not need before it reads a file.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command};

use testkit::wait_until;
use transcode::{
    CHECK, OutputFrameMessage, SelfCheck, SoundOrder, TranscodeOrder, TranscodeReport, read_frame,
};

use crate::rig::{Clip, numbered, probe, start};

#[test]
fn it_says_whether_it_can_work() {
    let output = Command::new(env!("CARGO_BIN_EXE_media-worker")).arg(CHECK).output().unwrap();
    let checked: SelfCheck = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(checked.missing, None);
    assert!(checked.version.contains("libavcodec"));
}

#[test]
fn a_process_that_works_gets_at_nothing() {
    let output = Command::new(env!("CARGO_BIN_EXE_media-worker")).arg(CHECK).output().unwrap();
    let checked: SelfCheck = serde_json::from_slice(&output.stdout).unwrap();
    let arguments = format!("{} -f lavfi -i anoisesrc=d=20 -c:v libx264", numbered("30", 1));
    let Some(clip) = Clip::make("confined.mp4", &arguments) else { return };
    let mut process =
        start(&clip.path, &TranscodeOrder::Sound(SoundOrder { stream: 1, segment_seconds: 4 }));
    // It blocks, because its output is not read.
    let mut status = String::new();
    wait_until("it is confined and blocks", || {
        status = fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
        status.contains("State:\tS") && status.contains("NoNewPrivs:\t1")
    });
    let limits = fs::read_to_string(format!("/proc/{}/limits", process.id())).unwrap();
    process.kill().unwrap();
    process.wait().unwrap();
    assert!(status.contains("NoNewPrivs:\t1") && status.contains("Threads:\t1\n"), "{status}");
    let is_filtered = !checked.unconfined.iter().any(|it| it == "seccomp");
    assert_eq!(status.contains("Seccomp:\t2"), is_filtered, "{status}");
    let is_limited = |name: &str| {
        let line = limits.lines().find(|it| it.starts_with(name)).unwrap();
        !line.contains("unlimited")
    };
    assert!(
        ["Max open files", "Max address space", "Max cpu time"].into_iter().all(is_limited),
        "{limits}"
    );
}

/// Starts a process, and waits for its first data: it is confined by then. The rest does not fit into the pipe.
fn start_confined(clip: &Clip) -> Child {
    let mut process =
        start(&clip.path, &TranscodeOrder::Sound(SoundOrder { stream: 1, segment_seconds: 4 }));
    let output = process.stdout.as_mut().expect("it is piped");
    while !matches!(
        read_frame(output).expect("it is read").expect("a frame"),
        OutputFrameMessage::Data(_)
    ) {}
    process
}

/// Whether this machine allows namespaces. Prints a note if not.
fn has_namespaces() -> bool {
    let tried = Command::new("unshare").args(["-Urni", "true"]).output();
    let is_allowed = tried.as_ref().is_ok_and(|it| it.status.success());
    if !is_allowed {
        eprintln!("skipped: no namespaces can be made here: {tried:?}");
    }
    is_allowed
}

#[test]
fn a_process_has_namespaces_of_its_own() {
    if !has_namespaces() {
        return;
    }
    let arguments = format!("{} -f lavfi -i anoisesrc=d=20 -c:v libx264", numbered("30", 1));
    let Some(clip) = Clip::make("namespaces.mp4", &arguments) else { return };
    let mut process = start_confined(&clip);
    for kind in ["user", "net", "ipc"] {
        let of = |id: u32| fs::read_link(format!("/proc/{id}/ns/{kind}")).unwrap();
        assert_ne!(of(process.id()), of(std::process::id()));
    }
    process.kill().unwrap();
    process.wait().unwrap();
}

#[test]
fn it_goes_on_where_namespaces_are_refused() {
    if !has_namespaces() {
        return;
    }
    // A user without an id in its namespace may not make another one.
    let arguments = ["--user", env!("CARGO_BIN_EXE_media-worker"), CHECK];
    let output = Command::new("unshare").args(arguments).output().unwrap();
    let checked: SelfCheck = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(checked.missing, None);
    assert!(checked.unconfined.iter().any(|it| it == "namespaces"), "{checked:?}");
}

#[test]
fn a_process_is_killed_when_its_parent_ends() {
    let arguments = format!("{} -f lavfi -i anoisesrc=d=20 -c:v libx264", numbered("30", 1));
    let Some(clip) = Clip::make("orphan.mp4", &arguments) else { return };
    // For the kernel, the parent is a thread. The pipe stays open, and too small for the sound: no write fails.
    let parent = || start_confined(&clip);
    let mut process = std::thread::scope(|scope| scope.spawn(parent).join().unwrap());
    wait_until("it ends", || process.try_wait().unwrap().is_some());
    assert_eq!(process.wait().unwrap().signal(), Some(libc::SIGKILL));
}

#[test]
fn a_decoder_gets_no_more_memory_than_the_limit() {
    // One picture of 64 MiB. This decoder says that it lacks memory; some others call the picture damaged.
    let arguments = "-f lavfi -i color=s=4096x4096:d=1:r=1 -f lavfi -i anoisesrc=d=20 -c:v prores";
    let Some(clip) = Clip::make("hungry.mov", arguments) else { return };
    assert_eq!(probe(&clip.path).width, 4_096);
    let mut process = start_confined(&clip);
    let number = |file: &str, name: &str| -> u64 {
        let text = fs::read_to_string(format!("/proc/{}/{file}", process.id())).unwrap();
        text.split_once(name).unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    };
    assert_eq!(number("limits", "Max address space"), 2 << 30);
    // Filling that would take many seconds. The program keeps a lower limit: 16 MiB more than sound needs.
    let limit_kib = number("status", "VmSize:") + (16 << 10);
    process.kill().unwrap();
    process.wait().unwrap();

    let script = format!(r#"ulimit -v {limit_kib} && exec "$0" '"probe"' <"$1""#);
    let arguments = ["-c", &script, env!("CARGO_BIN_EXE_media-worker")];
    let output = Command::new("sh").args(arguments).arg(&clip.path).output().unwrap();
    let mut frames = &output.stdout[..];
    let last = std::iter::from_fn(|| read_frame(&mut frames).unwrap()).last();
    let Some(OutputFrameMessage::Report(TranscodeReport::Refused(refused))) = last else {
        panic!("{output:?}")
    };
    assert!(refused.reason.contains("too much memory"), "{refused:?}");
}
