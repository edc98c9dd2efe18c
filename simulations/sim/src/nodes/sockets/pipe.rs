//! A connection: bytes in both directions, with delay, and an end at any byte.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

use crate::chance::Rng;

/// How a connection behaves.
#[derive(Clone, Copy, Debug)]
pub struct PipeBehavior {
    /// Bytes to the node, and bytes to the client, after which it breaks.
    pub bytes_max: (u64, u64),
    pub fate: PipeFailure,
    /// Longest delay of some bytes, in microseconds.
    pub delay_micros: u64,
    /// Most bytes that are in flight or unread.
    pub window: usize,
    /// Whether the peer gets no notice when the client goes away, and when the node does.
    pub is_silent: (bool, bool),
}

/// How a connection breaks.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PipeFailure {
    /// This direction silently drops all data; the other one still works.
    Deaf,
    /// Both directions silently drop all data.
    Dead,
    /// Both sides read the end of the stream, after the data that was sent.
    Closed,
    /// Both sides get an error at once, and data in flight is lost.
    Reset,
}

pub struct SimulatedPipe {
    incoming: Arc<Shared<PipeDirection>>,
    outgoing: Arc<Shared<PipeDirection>>,
    fate: PipeFailure,
    is_silent: bool,
    /// When the next bytes arrive.
    arrival: Pin<Box<Sleep>>,
}

struct PipeDirection {
    state: PipeState,
    /// Chunks in flight or unread, with their arrival times.
    chunks: VecDeque<(Instant, Bytes)>,
    bytes: usize,
    /// Bytes until it breaks.
    left: u64,
    window: usize,
    delay_micros: u64,
    chance: Rng,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum PipeState {
    Open,
    /// Further writes are silently dropped.
    Lost,
    /// The stream ends after the data that was sent.
    Ended,
    Broken,
}

/// The result of a read.
enum PipeRead {
    Bytes(Bytes),
    /// The next data arrives at this time.
    Later(Instant),
    Nothing,
    End,
}

impl SimulatedPipe {
    /// The end of the client, and that of the node.
    pub fn pair(behavior: &PipeBehavior, chance: &mut Rng) -> (Self, Self) {
        let mut flow = |left| {
            let PipeBehavior { window, delay_micros, .. } = *behavior;
            let chance = Rng::of(chance.draw(), "pipe");
            Arc::new(Shared::new(PipeDirection::new(left, window, delay_micros, chance)))
        };
        let (up, down) = (flow(behavior.bytes_max.0), flow(behavior.bytes_max.1));
        let end = |incoming: &Arc<Shared<PipeDirection>>,
                   outgoing: &Arc<Shared<PipeDirection>>,
                   is_silent| Self {
            incoming: Arc::clone(incoming),
            outgoing: Arc::clone(outgoing),
            fate: behavior.fate,
            is_silent,
            arrival: Box::pin(sleep_until(Instant::now())),
        };
        (end(&down, &up, behavior.is_silent.0), end(&up, &down, behavior.is_silent.1))
    }

    /// Breaks the connection: the outgoing direction has reached its limit of bytes.
    fn break_off(&self) {
        match self.fate {
            PipeFailure::Deaf => set_state(&self.outgoing, PipeState::Lost),
            PipeFailure::Dead => self.become_both(PipeState::Lost),
            PipeFailure::Closed => self.become_both(PipeState::Ended),
            PipeFailure::Reset => self.become_both(PipeState::Broken),
        }
    }

    fn become_both(&self, state: PipeState) {
        set_state(&self.outgoing, state);
        set_state(&self.incoming, state);
    }
}

/// A direction that has broken once does not change any more.
fn set_state(flow: &Shared<PipeDirection>, state: PipeState) {
    let wakers = flow.with(|flow| {
        if flow.state == PipeState::Open {
            flow.state = state;
        }
        if state == PipeState::Broken {
            flow.chunks.clear();
        }
        [flow.reader.take(), flow.writer.take()]
    });
    wakers.into_iter().flatten().for_each(Waker::wake);
}

impl PipeDirection {
    fn new(left: u64, window: usize, delay_micros: u64, chance: Rng) -> Self {
        Self {
            state: PipeState::Open,
            chunks: VecDeque::new(),
            bytes: 0,
            left,
            window,
            delay_micros,
            chance,
            reader: None,
            writer: None,
        }
    }

    /// Accepts as many bytes as there is room for. None: the writer has to wait.
    fn put(&mut self, bytes: &[u8]) -> io::Result<Option<usize>> {
        match self.state {
            PipeState::Open | PipeState::Lost => {}
            PipeState::Ended => return Err(io::ErrorKind::BrokenPipe.into()),
            PipeState::Broken => return Err(io::ErrorKind::ConnectionReset.into()),
        }
        let count = bytes.len().min(self.window.saturating_sub(self.bytes));
        if count == 0 {
            return Ok(None);
        }
        self.bytes += count;
        if self.state == PipeState::Open {
            let carried = usize::try_from(self.left).unwrap_or(usize::MAX).min(count);
            let last = self.chunks.back().map_or_else(Instant::now, |(at, _)| *at);
            let delay = self.chance.duration(10..=10 + self.delay_micros);
            let arrival = last.max(Instant::now() + delay);
            self.chunks.push_back((arrival, Bytes::copy_from_slice(&bytes[..carried])));
            self.left -= carried as u64;
        }
        Ok(Some(count))
    }

    fn take(&mut self, limit: usize) -> io::Result<PipeRead> {
        if self.state == PipeState::Broken {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        let Some((at, bytes)) = self.chunks.front_mut() else {
            return Ok(if self.state == PipeState::Ended {
                PipeRead::End
            } else {
                PipeRead::Nothing
            });
        };
        if *at > Instant::now() {
            return Ok(PipeRead::Later(*at));
        }
        let taken = bytes.split_to(limit.min(bytes.len()));
        if bytes.is_empty() {
            self.chunks.pop_front();
        }
        self.bytes -= taken.len();
        Ok(PipeRead::Bytes(taken))
    }
}

impl AsyncRead for SimulatedPipe {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let found = self.incoming.with(|flow| {
                flow.reader = Some(context.waker().clone());
                flow.take(buffer.remaining())
            });
            match found? {
                PipeRead::Bytes(bytes) => {
                    buffer.put_slice(&bytes);
                    let writer = self.incoming.with(|flow| flow.writer.take());
                    writer.into_iter().for_each(Waker::wake);
                    return Poll::Ready(Ok(()));
                }
                PipeRead::Later(at) => {
                    self.arrival.as_mut().reset(at);
                    if self.arrival.as_mut().poll(context).is_pending() {
                        return Poll::Pending;
                    }
                }
                PipeRead::Nothing => return Poll::Pending,
                PipeRead::End => return Poll::Ready(Ok(())),
            }
        }
    }
}

impl AsyncWrite for SimulatedPipe {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let (put, is_over) = self.outgoing.with(|flow| {
            flow.writer = Some(context.waker().clone());
            (flow.put(bytes), flow.state == PipeState::Open && flow.left == 0)
        });
        let Some(count) = put? else { return Poll::Pending };
        let reader = self.outgoing.with(|flow| flow.reader.take());
        reader.into_iter().for_each(Waker::wake);
        if is_over {
            self.break_off();
        }
        Poll::Ready(Ok(count))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        set_state(&self.outgoing, PipeState::Ended);
        Poll::Ready(Ok(()))
    }
}

impl Drop for SimulatedPipe {
    fn drop(&mut self) {
        let state = if self.is_silent { PipeState::Lost } else { PipeState::Ended };
        self.become_both(state);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;

    fn pair(behavior: PipeBehavior) -> (SimulatedPipe, SimulatedPipe) {
        SimulatedPipe::pair(&behavior, &mut Rng::of(1, "test"))
    }

    /// Reads until the pipe ends, or is silent for an hour.
    async fn heard(pipe: &mut SimulatedPipe) -> (Vec<u8>, String) {
        let mut bytes = Vec::new();
        let read = timeout(Duration::from_hours(1), pipe.read_to_end(&mut bytes)).await;
        let end = match read {
            Ok(Ok(_)) => "end".to_owned(),
            Ok(Err(error)) => format!("{:?}", error.kind()),
            Err(_late) => "silence".to_owned(),
        };
        (bytes, end)
    }

    #[tokio::test(start_paused = true)]
    async fn it_breaks_at_a_byte() {
        let cases = [
            (PipeFailure::Deaf, &b"abc"[..], "silence", "silence"),
            (PipeFailure::Dead, b"abc", "silence", "silence"),
            (PipeFailure::Closed, b"abc", "end", "end"),
            (PipeFailure::Reset, b"", "ConnectionReset", "ConnectionReset"),
        ];
        for (fate, expected, end, end_back) in cases {
            let behavior = PipeBehavior { bytes_max: (3, 9), fate, ..PipeBehavior::calm() };
            let (mut client, mut node) = pair(behavior);
            // The writer learns of the break with the next byte at the earliest.
            client.write_all(b"abcd").await.ok();
            let (there, here) = tokio::join!(heard(&mut node), heard(&mut client));
            assert_eq!(there, (expected.to_vec(), end.to_owned()), "{fate:?}");
            assert_eq!(here, (Vec::new(), end_back.to_owned()), "{fate:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_one_way_cut_affects_one_direction_only() {
        let behavior =
            PipeBehavior { bytes_max: (3, 9), fate: PipeFailure::Deaf, ..PipeBehavior::calm() };
        let (mut client, mut node) = pair(behavior);
        client.write_all(b"abcd").await.unwrap();
        node.write_all(b"still there").await.unwrap();
        let mut received = [0; 9];
        client.read_exact(&mut received).await.unwrap();
        assert_eq!(&received, b"still the");
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_goes_is_missed_or_not() {
        for (is_silent, expected) in [(false, "end"), (true, "silence")] {
            let behavior = PipeBehavior { is_silent: (is_silent, false), ..PipeBehavior::calm() };
            let (mut client, mut node) = pair(behavior);
            client.write_all(b"abc").await.unwrap();
            drop(client);
            assert_eq!(heard(&mut node).await, (b"abc".to_vec(), expected.to_owned()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn unread_responses_apply_back_pressure() {
        let (mut client, mut node) = pair(PipeBehavior { window: 4, ..PipeBehavior::calm() });
        let write = async {
            client.write_all(b"abcdefgh").await.unwrap();
            Instant::now()
        };
        let read = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let mut bytes = [0; 8];
            node.read_exact(&mut bytes).await.unwrap();
            bytes
        };
        let begun = Instant::now();
        let (written, bytes) = tokio::join!(write, read);
        assert!(written - begun >= Duration::from_secs(1));
        assert_eq!(&bytes, b"abcdefgh");
    }
}
