//! Output of a process, as a stream into the storage. None of it is held back: what was stored is dropped if the process
//! does not end well.

use std::fs::File;
use std::path::Path;
use std::{io, vec};

use bytes::Bytes;
use files::videos::api::Outcome;
use futures::Stream;
use futures::stream::unfold;
use transcode::{Order, OutputFrameMessage};

use crate::video::order::{LimitedOrder, together};
use crate::video::outcome::{HEADER_BYTES_MAX, Written, outcome};
use crate::video::process::{MediaWorkerProcess, ProcessError};

/// What a process makes of an order.
pub(crate) struct TranscodeOutput<P> {
    process: MediaWorkerProcess,
    order: Order,
    bytes_max: u64,
    /// Orders that the process answers after this one.
    later: vec::IntoIter<LimitedOrder>,
    /// Callback for progress, in thousandths.
    progress: P,
    written: Written,
    /// Result of the order, once it has ended.
    ended: Option<Result<Outcome, ProcessError>>,
}

/// The next event from a process.
enum ProcessEvent {
    Data(Bytes),
    Ended(Outcome),
}

impl<P: FnMut(u16) + Send> TranscodeOutput<P> {
    /// Starts a process for an order, and for those that encode the same frames in other sizes.
    pub(crate) fn start(
        program: &Path,
        (limited, later): (LimitedOrder, Vec<LimitedOrder>),
        file: File,
        progress: P,
    ) -> Result<Self, ProcessError> {
        let (all, timeout) = together(&limited, &later);
        let argument = serde_json::to_string(&all).expect("an order has string keys only");
        let process = MediaWorkerProcess::start(program, &argument, file, timeout);
        let process = process.map_err(ProcessError::System)?;
        let (LimitedOrder { order, bytes_max, .. }, later) = (limited, later.into_iter());
        let written = Written::default();
        Ok(Self { process, order, bytes_max, later, progress, written, ended: None })
    }

    /// Turns to the next order, once the one before is made.
    pub(crate) fn go_on(&mut self) {
        let LimitedOrder { order, bytes_max, .. } = self.later.next().expect("it was ordered");
        (self.order, self.bytes_max, self.written) = (order, bytes_max, Written::default());
    }

    /// What is to be stored. It ends with an error unless the process has reported that it has made what it should.
    pub(crate) fn stream(&mut self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        unfold(self, async |it| it.next().await.map(|next| (next, it)))
    }

    /// What has become of the order. None if the stream was not read to its end.
    pub(crate) fn ended(&mut self) -> Option<Result<Outcome, ProcessError>> {
        self.ended.take()
    }

    /// What the process has written last to standard error, for the log.
    pub(crate) fn said(&self) -> String {
        self.process.said()
    }

    async fn next(&mut self) -> Option<io::Result<Bytes>> {
        let ended = match self.read().await {
            Ok(ProcessEvent::Data(bytes)) => return Some(Ok(bytes)),
            Ok(ProcessEvent::Ended(outcome)) => Ok(outcome),
            Err(error) => Err(error),
        };
        let is_made = matches!(ended, Ok(Outcome::Made(_)));
        self.ended = Some(ended);
        (!is_made).then(|| Err(io::Error::other("nothing was made")))
    }

    async fn read(&mut self) -> Result<ProcessEvent, ProcessError> {
        loop {
            match self.process.next().await? {
                OutputFrameMessage::Progress(thousandths) => (self.progress)(thousandths),
                OutputFrameMessage::Data(data) => {
                    let Written { bytes, start } = &mut self.written;
                    *bytes += data.len() as u64;
                    if *bytes > self.bytes_max {
                        let what = format!("more than {} bytes", self.bytes_max);
                        return Err(ProcessError::Protocol(what));
                    }
                    let wanted = data.len().min(HEADER_BYTES_MAX - start.len());
                    start.extend_from_slice(&data[..wanted]);
                    return Ok(ProcessEvent::Data(data.into()));
                }
                OutputFrameMessage::Report(report) => {
                    let outcome = outcome(&self.order, report, &self.written);
                    return outcome.map(ProcessEvent::Ended).map_err(ProcessError::Protocol);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use futures::StreamExt;
    use testkit::until;

    use super::*;

    /// Speaks the protocol, and does what the file says.
    const FAKE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/media-worker.sh");

    fn start(
        program: &str,
        file: &str,
        seconds: u64,
    ) -> Result<TranscodeOutput<fn(u16)>, ProcessError> {
        let place = std::env::temp_dir().join(format!("roost-video-{}-{file}", std::process::id()));
        fs::write(&place, format!("{file}\n")).unwrap();
        let opened = File::open(&place).unwrap();
        fs::remove_file(place).unwrap();
        let order = Order::Captions { stream: 2 };
        let timeout = Duration::from_secs(seconds);
        let limited = LimitedOrder { order, timeout, bytes_max: 1_000 };
        TranscodeOutput::start(Path::new(program), (limited, Vec::new()), opened, |_| {})
    }

    /// What a stream has yielded, and whether it has ended well.
    async fn read(output: &mut TranscodeOutput<fn(u16)>) -> (Vec<u8>, bool) {
        let (mut stream, mut read) = (Box::pin(output.stream()), Vec::new());
        while let Some(next) = stream.next().await {
            match next {
                Ok(data) => read.extend_from_slice(&data),
                Err(_) => return (read, false),
            }
        }
        (read, true)
    }

    #[tokio::test]
    async fn only_what_was_made_is_stored() {
        for (file, is_stored, expected) in [
            ("good", true, "Ok(Made(Captions { bytes: 6 }))"),
            ("noisy", true, "Ok(Made(Captions { bytes: 6 }))"),
            ("damaged", false, "Ok(Failed(\"The file is damaged.\"))"),
            ("crash", false, "media-worker ended without a report: signal: 11 (SIGSEGV)"),
            ("stopped", false, "running media-worker failed: signal: 15 (SIGTERM)"),
            ("quit", false, "media-worker ended without a report: exit status: 3"),
            ("hang", false, "media-worker took too long and was killed"),
            ("endless", false, "media-worker broke the protocol: more than 1000 bytes"),
            ("garbage", false, "media-worker broke the protocol: a frame of 1819025513 bytes"),
        ] {
            let mut output = start(FAKE, file, if file == "hang" { 1 } else { 60 }).unwrap();
            let (read, is_whole) = read(&mut output).await;
            assert_eq!(is_whole, is_stored, "{file}: {read:?}");
            let ended = match output.ended().unwrap() {
                Ok(outcome) => format!("Ok({outcome:?})"),
                Err(error) => error.to_string(),
            };
            assert_eq!(ended, expected, "{file}");
            let said = output.said().len();
            assert_eq!((1..=2_000).contains(&said), ["noisy", "quit"].contains(&file), "{said}");
        }
        assert!(matches!(start("no-such-program", "good", 60), Err(ProcessError::System(_))));
    }

    #[tokio::test]
    async fn a_dropped_process_ends_with_all_that_it_has_started() {
        let mut output = start(FAKE, "hang", 60).unwrap();
        let first = Box::pin(output.stream()).next().await.unwrap().unwrap();
        let child = format!("/proc/{}/stat", str::from_utf8(&first).unwrap());
        let runs = || fs::read_to_string(&child).is_ok_and(|it| !it.contains(") Z "));
        assert!(runs());
        drop(output);
        until("the child ends", async || !runs()).await;
    }
}
