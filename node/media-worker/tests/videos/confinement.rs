//! The program gives up what it does not need before it reads a file.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::process::Command;

use transcode::{CHECK, Checked, Order, SoundOrder, read_frame};

use crate::rig::{Clip, numbered, start};

#[test]
fn it_says_whether_it_can_work() {
    let output = Command::new(env!("CARGO_BIN_EXE_media-worker")).arg(CHECK).output().unwrap();
    let checked: Checked = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(checked.missing, None);
    assert!(checked.version.contains("libavcodec"));
}

#[test]
fn a_process_that_works_gets_at_nothing() {
    let output = Command::new(env!("CARGO_BIN_EXE_media-worker")).arg(CHECK).output().unwrap();
    let checked: Checked = serde_json::from_slice(&output.stdout).unwrap();
    let arguments = format!("{} -f lavfi -i anoisesrc=d=20 -c:v libx264", numbered("30", 1));
    let Some(clip) = Clip::make("confined.mp4", &arguments) else { return };
    let mut process =
        start(&clip.path, &Order::Sound(SoundOrder { stream: 1, segment_seconds: 4 }));
    // It waits, because nobody reads what it writes.
    let mut told = String::new();
    for _ in 0..1_000 {
        told = fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap();
        if told.contains("State:\tS") && told.contains("NoNewPrivs:\t1") {
            break;
        }
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    let limits = fs::read_to_string(format!("/proc/{}/limits", process.id())).unwrap();
    process.kill().unwrap();
    process.wait().unwrap();
    assert!(told.contains("NoNewPrivs:\t1") && told.contains("Threads:\t1\n"), "{told}");
    let is_filtered = !checked.unconfined.iter().any(|it| it == "seccomp");
    assert_eq!(told.contains("Seccomp:\t2"), is_filtered, "{told}");
    let is_limited = |name: &str| {
        let line = limits.lines().find(|it| it.starts_with(name)).unwrap();
        !line.contains("unlimited")
    };
    assert!(
        ["Max open files", "Max address space", "Max cpu time"].into_iter().all(is_limited),
        "{limits}"
    );
}

#[test]
fn a_process_is_killed_when_its_parent_ends() {
    let arguments = format!("{} -f lavfi -i anoisesrc=d=20 -c:v libx264", numbered("30", 1));
    let Some(clip) = Clip::make("orphan.mp4", &arguments) else { return };
    // For the kernel, the parent is a thread. The pipe stays open, and too small for the sound: no write fails.
    let parent = || {
        let mut process =
            start(&clip.path, &Order::Sound(SoundOrder { stream: 1, segment_seconds: 4 }));
        read_frame(process.stdout.as_mut().unwrap()).unwrap();
        process
    };
    let mut process = std::thread::scope(|scope| scope.spawn(parent).join().unwrap());
    let ended = (0..3_000).find_map(|_| {
        std::thread::sleep(std::time::Duration::from_millis(10));
        process.try_wait().unwrap()
    });
    assert_eq!(ended.and_then(|it| it.signal()), Some(libc::SIGKILL));
}
