//! The program, started as a node starts it.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use transcode::{OutputFrameMessage, TranscodeOrder, TranscodeReport, read_frame};

/// The program's output for an order.
pub(crate) struct Made {
    pub(crate) bytes: Vec<u8>,
    pub(crate) report: TranscodeReport,
}

pub(crate) fn start(file: &Path, order: &TranscodeOrder) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_media-worker"));
    command.arg(serde_json::to_string(order).unwrap()).env_clear();
    command.stdin(File::open(file).unwrap()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().unwrap()
}

/// Has an order carried out.
#[track_caller]
pub(crate) fn run(file: &Path, order: &TranscodeOrder) -> Made {
    let output = start(file, order).wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let (mut from, mut bytes) = (&output.stdout[..], Vec::new());
    while let Some(frame) = read_frame(&mut from).unwrap() {
        match frame {
            OutputFrameMessage::Data(more) => bytes.extend(more),
            OutputFrameMessage::Progress(done) => assert!(done <= 1_000),
            OutputFrameMessage::Report(report) => {
                assert!(from.is_empty() && output.status.success(), "{said}");
                return Made { bytes, report };
            }
        }
    }
    panic!("no report: {} {said}", output.status);
}

/// Why a file is refused.
#[track_caller]
pub(crate) fn refusal(file: &Path, order: &TranscodeOrder) -> String {
    let report = run(file, order).report;
    let TranscodeReport::Refused(refused) = report else { panic!("not refused: {report:?}") };
    refused.reason
}
