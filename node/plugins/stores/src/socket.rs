//! Buffered input and output of a connection. It reads on while replies wait to be sent, because many clients send a whole
//! pipeline before they read.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::future::{pending, poll_fn};
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use gateway::own_port::ConnectionIo;
use resp::request::{CALL_BYTES_MAX, ProtocolError, RespParser, RespRequest};
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// Bytes of one read, and of the buffers that an idle connection keeps.
const READ_BYTES: usize = 16 << 10;

/// Most bytes that a client may send behind a call that blocks.
const INPUT_BYTES_MAX: usize = 1 << 20;

/// Bytes that are read ahead while a reply is held back. A client that sends more may not read until it has sent all.
const AHEAD_BYTES_MAX: usize = 128 << 10;

/// Bytes of unsent replies above which no call is read.
pub(crate) const OUTPUT_BYTES_MAX: usize = 64 << 20;

pub(crate) struct BufferedSocket {
    stream: Box<dyn ConnectionIo>,
    pub(crate) parser: RespParser,
    input: Vec<u8>,
    /// The part of the input that has come and is not parsed.
    unparsed: Range<usize>,
    /// Bytes read ahead, which follow the input.
    ahead: Vec<u8>,
    pub(crate) output: Vec<u8>,
    sent_bytes: usize,
    /// Unsent bytes for which room was reserved.
    reserved_bytes: usize,
    /// Bytes that the parser has taken of an unfinished call.
    partial_bytes: usize,
    /// Bytes of the open transaction.
    pub(crate) queued_bytes: usize,
    /// Bytes received and sent since they were last taken.
    pub(crate) traffic_bytes: [u64; 2],
    usage: Option<ConnectionMemory>,
}

impl BufferedSocket {
    pub(crate) fn new(stream: Box<dyn ConnectionIo>, usage: Option<ConnectionMemory>) -> Self {
        let (parser, input, output) = Default::default();
        Self {
            stream,
            parser,
            input,
            unparsed: 0..0,
            ahead: Vec::new(),
            output,
            sent_bytes: 0,
            reserved_bytes: 0,
            partial_bytes: 0,
            queued_bytes: 0,
            traffic_bytes: [0; 2],
            usage,
        }
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.output.len() - self.sent_bytes
    }

    /// Unparsed input, the rest of its buffer, the unfinished call, and unsent output.
    pub(crate) fn buffer_bytes(&self) -> [usize; 4] {
        let (input, all) = (self.unparsed.len(), self.input.capacity());
        [input + self.ahead.len(), all - input, self.partial_bytes, self.unsent_bytes()]
    }

    /// The next request in the buffered input.
    pub(crate) fn next(&mut self) -> Result<Option<RespRequest>, ProtocolError> {
        let mut input = &self.input[self.unparsed.clone()];
        let request = self.parser.next(&mut input);
        let taken_bytes = self.partial_bytes + self.unparsed.len() - input.len();
        self.partial_bytes =
            if matches!(request, Ok(None)) { taken_bytes.min(CALL_BYTES_MAX) } else { 0 };
        self.unparsed.start = self.unparsed.end - input.len();
        request
    }

    /// Sends pending output until more input has arrived. Cancel-safe. Fails if the client is gone or has closed its
    /// side.
    pub(crate) async fn receive(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            if self.unparsed.is_empty() {
                self.unparsed = 0..0;
                self.input.truncate(READ_BYTES);
                self.input.shrink_to(READ_BYTES);
            }
            ready!(self.poll_room(cx, 0))?;
            let end = self.unparsed.end;
            if end > INPUT_BYTES_MAX {
                return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
            }
            self.input.resize(end + READ_BYTES, 0);
            let mut buffer = ReadBuf::new(&mut self.input[end..]);
            if !self.ahead.is_empty() {
                let rest = self.ahead.split_off(self.ahead.len().min(READ_BYTES));
                buffer.put_slice(&std::mem::replace(&mut self.ahead, rest));
            } else if Pin::new(&mut self.stream).poll_read(cx, &mut buffer)?.is_pending() {
                self.record(cx.waker())?;
                return Poll::Pending;
            }
            self.traffic_bytes[0] += buffer.filled().len() as u64;
            self.unparsed.end += buffer.filled().len();
            Poll::Ready(if self.unparsed.end > end {
                Ok(())
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            })
        })
        .await
    }

    /// Waits until the client has taken its replies, or has sent enough that it may itself be blocked on writing.
    pub(crate) async fn await_reader(&mut self) -> io::Result<()> {
        poll_fn(|cx| {
            while self.poll_send(cx)?.is_pending() && self.ahead.len() < AHEAD_BYTES_MAX {
                // A client that has closed its side still gets its replies.
                if !ready!(self.poll_ahead(cx)) {
                    break;
                }
            }
            Poll::Ready(Ok(()))
        })
        .await
    }

    /// Waits until the client has closed its side, which is not noticed behind a long pipeline.
    pub(crate) async fn await_end(&mut self) {
        while self.ahead.len() < AHEAD_BYTES_MAX {
            if !poll_fn(|cx| self.poll_ahead(cx)).await {
                return;
            }
        }
        pending::<()>().await;
    }

    /// Reads ahead, and returns whether more may come.
    fn poll_ahead(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let mut bytes = vec![0; READ_BYTES];
        let mut buffer = ReadBuf::new(&mut bytes);
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, &mut buffer));
        self.ahead.extend_from_slice(buffer.filled());
        Poll::Ready(read.is_ok() && !buffer.filled().is_empty())
    }

    /// Sends until there is room for a reply of this length, and reserves it.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> io::Result<()> {
        poll_fn(|cx| self.poll_room(cx, bytes)).await?;
        self.reserved_bytes += bytes;
        Ok(())
    }

    /// Sends what the system takes now, and waits while more than `unsent_bytes_max` are left.
    pub(crate) async fn send(&mut self, unsent_bytes_max: usize) -> io::Result<()> {
        poll_fn(|cx| match self.poll_send(cx) {
            Poll::Pending if (1..=unsent_bytes_max).contains(&self.unsent_bytes()) => {
                Poll::Ready(Ok(()))
            }
            sent @ (Poll::Pending | Poll::Ready(_)) => sent,
        })
        .await
    }

    /// Sends all, and closes its side.
    pub(crate) async fn close(&mut self) -> io::Result<()> {
        self.send(0).await?;
        poll_fn(|cx| Pin::new(&mut self.stream).poll_shutdown(cx)).await
    }

    /// Sends, and counts what is left against the memory budget. Fails if the connection was evicted.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent = self.poll_output(cx);
        self.record(cx.waker())?;
        sent
    }

    /// Sends, and waits until the limit of the connection and the memory budget let the buffers grow.
    fn poll_room(&mut self, cx: &mut Context<'_>, more_bytes: usize) -> Poll<io::Result<()>> {
        if self.poll_output(cx)?.is_pending() && self.unsent_bytes() > OUTPUT_BYTES_MAX {
            self.record(cx.waker())?;
            return Poll::Pending;
        }
        let buffers = self.measure();
        self.usage.as_mut().map_or(Poll::Ready(Ok(())), |it| it.poll_room(cx, buffers, more_bytes))
    }

    fn record(&mut self, waker: &Waker) -> io::Result<()> {
        let buffers = self.measure();
        self.usage.as_mut().map_or(Ok(()), |it| it.record(buffers, waker))
    }

    fn measure(&mut self) -> BufferSizes {
        let unsent_bytes = self.unsent_bytes();
        self.reserved_bytes = self.reserved_bytes.min(unsent_bytes);
        let input_bytes = self.input.capacity() + self.ahead.len() + self.partial_bytes;
        BufferSizes {
            bytes: input_bytes + self.queued_bytes + unsent_bytes,
            unpaced_bytes: unsent_bytes - self.reserved_bytes,
        }
    }

    fn poll_output(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.sent_bytes > self.unsent_bytes() {
            self.output.drain(..std::mem::take(&mut self.sent_bytes));
            if self.usage.is_some() {
                // Only unsent bytes are counted.
                self.output.shrink_to(READ_BYTES);
            }
        }
        while self.unsent_bytes() > 0 {
            match ready!(
                Pin::new(&mut self.stream).poll_write(cx, &self.output[self.sent_bytes..])
            )? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => {
                    self.sent_bytes += bytes;
                    self.traffic_bytes[1] += bytes as u64;
                }
            }
        }
        self.sent_bytes = 0;
        self.output.clear();
        self.output.shrink_to(READ_BYTES);
        Pin::new(&mut self.stream).poll_flush(cx)
    }
}

// Memory limit for the buffers of all connections: back-pressure for clients that make progress, eviction for those that stall.
//
// A connection waits only for those that hold more, or as much for longer. So the largest never wait, and there is no deadlock.

/// Unit in which buffers are counted, in bytes. A connection below it takes no lock, never waits, and is never evicted.
const UNIT_BYTES: usize = 64 << 10;

/// How long the units of a connection stay the same before it counts as stalled.
const STALL: Duration = Duration::from_secs(10);

/// Poll interval at which a waiting connection looks for stalled ones.
const STALL_PERIOD: Duration = Duration::from_secs(1);

/// How many times the share may be held ahead of a connection that grows. Stalled connections can keep one share of it.
const WAIT_FACTOR: usize = 2;

/// How many times the share all unpaced connections may hold.
const BURST_FACTOR: usize = 4;

/// Orders holders by their units (most first), then by when they began to hold any, then by id.
type MemoryHolderRank = (Reverse<usize>, Instant, u64);

type MemoryHolders = BTreeMap<MemoryHolderRank, MemoryHolder>;

/// The share of all connections of a node. No limit counts the largest holder, which may exceed the share alone.
pub(crate) struct ClientMemory {
    units_max: usize,
    holders: Shared<MemoryHolders>,
}

/// One connection's share of the memory, released on drop.
pub(crate) struct ConnectionMemory {
    memory: Arc<ClientMemory>,
    id: u64,
    rank: Option<MemoryHolderRank>,
    timer: Option<Pin<Box<Sleep>>>,
}

/// The size of the buffers of a connection.
#[derive(Clone, Copy)]
pub(crate) struct BufferSizes {
    pub(crate) bytes: usize,
    /// The part that could not wait for room: messages to a subscriber, and replies without chunks.
    pub(crate) unpaced_bytes: usize,
}

struct MemoryHolder {
    task: Waker,
    changed_at: Instant,
    awaits: MemoryWait,
    is_unpaced: bool,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum MemoryWait {
    Client,
    Room,
    Store,
}

impl ClientMemory {
    pub(crate) fn new(mib: u32) -> Arc<Self> {
        let units_max = mib as usize * ((1 << 20) / UNIT_BYTES);
        Arc::new(Self { units_max, holders: Shared::default() })
    }

    pub(crate) fn usage(self: &Arc<Self>, id: u64) -> ConnectionMemory {
        ConnectionMemory { memory: Arc::clone(self), id, rank: None, timer: None }
    }

    /// The last rank that may grow. None if all may.
    fn cutoff(&self, holders: &MemoryHolders) -> Option<MemoryHolderRank> {
        let mut sum = 0;
        holders.keys().skip(1).copied().find(|(Reverse(units), ..)| {
            sum += *units;
            sum > WAIT_FACTOR * self.units_max
        })
    }

    /// Evicts holders above the limits, and wakes those that have room now.
    fn enforce(&self, holders: &mut MemoryHolders, now: Instant) {
        let is_stalled =
            |it: &MemoryHolder| it.awaits == MemoryWait::Client && now - it.changed_at >= STALL;
        while let Some(rank @ (_, _, client)) = victim(holders, self.units_max, is_stalled)
            .or_else(|| victim(holders, BURST_FACTOR * self.units_max, |it| it.is_unpaced))
            && let Some(holder) = holders.remove(&rank)
        {
            tracing::warn!(client, "Redis client evicted: buffers exceed the memory budget");
            holder.task.wake();
        }
        let cutoff = self.cutoff(holders);
        for (rank, holder) in &*holders {
            if holder.awaits == MemoryWait::Room && cutoff.is_none_or(|it| *rank <= it) {
                holder.task.wake_by_ref();
            }
        }
    }
}

impl ConnectionMemory {
    /// Records the buffers while they wait for the client. An eviction wakes `waker`, and every call fails from then on.
    pub(crate) fn record(&mut self, buffers: BufferSizes, waker: &Waker) -> io::Result<()> {
        self.update(buffers, None, waker).map(drop)
    }

    /// Waits until the buffers may grow, and counts `more_bytes` on top of them until the next call.
    fn poll_room(
        &mut self,
        cx: &mut Context<'_>,
        buffers: BufferSizes,
        more_bytes: usize,
    ) -> Poll<io::Result<()>> {
        self.timer = None;
        while self.update(buffers, Some(more_bytes), cx.waker())? == MemoryWait::Room {
            if self.timer.insert(Box::pin(sleep(STALL_PERIOD))).as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }

    fn update(
        &mut self,
        buffers: BufferSizes,
        more_bytes: Option<usize>,
        waker: &Waker,
    ) -> io::Result<MemoryWait> {
        let (before, units) = (self.rank, (buffers.bytes + more_bytes.unwrap_or(0)) / UNIT_BYTES);
        if before.is_none() && units == 0 {
            return Ok(MemoryWait::Client);
        }
        self.memory.holders.with(|holders| {
            let (now, held) = (Instant::now(), before.and_then(|it| holders.remove(&it)));
            if before.is_some() && held.is_none() {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
            let since = before.map_or(now, |it| it.1);
            // A waiting connection counts one unit at least, which keeps its place in the queue.
            let place = (Reverse((buffers.bytes / UNIT_BYTES).max(1)), since, self.id);
            let wanted = (units > 0).then_some((Reverse(units), since, self.id));
            let (awaits, after) = if more_bytes.is_none() || units == 0 {
                (MemoryWait::Client, wanted)
            } else if self.memory.cutoff(holders).is_some_and(|it| it < place) {
                (MemoryWait::Room, Some(place))
            } else {
                (MemoryWait::Store, wanted)
            };
            self.rank = after;
            if let Some(rank) = after {
                let unchanged = held.filter(|it| after == before && it.awaits != MemoryWait::Room);
                let changed_at = unchanged.map_or(now, |it| it.changed_at);
                let is_unpaced = buffers.unpaced_bytes > buffers.bytes / 2;
                holders.insert(
                    rank,
                    MemoryHolder { task: waker.clone(), changed_at, awaits, is_unpaced },
                );
            }
            if after != before || awaits == MemoryWait::Room {
                self.memory.enforce(holders, now);
            }
            Ok(awaits)
        })
    }
}

impl Drop for ConnectionMemory {
    fn drop(&mut self) {
        drop(self.record(BufferSizes { bytes: 0, unpaced_bytes: 0 }, Waker::noop()));
    }
}

/// The largest of some holders, if the others among them exceed a limit.
fn victim(
    holders: &MemoryHolders,
    units_max: usize,
    counts: impl Fn(&MemoryHolder) -> bool,
) -> Option<MemoryHolderRank> {
    let mut ranks = holders.iter().filter(|it| counts(it.1)).map(|it| *it.0);
    let largest = ranks.next()?;
    (ranks.map(|(Reverse(units), ..)| units).sum::<usize>() > units_max).then_some(largest)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn the_end_is_noticed_behind_calls_that_are_kept() {
        let (mut client, stream) = duplex(READ_BYTES);
        let mut socket = BufferedSocket::new(Box::new(stream), None);
        client.write_all(b"PING\r\n").await.unwrap();
        assert!(socket.await_end().now_or_never().is_none());
        drop(client);
        socket.await_end().await;
        socket.receive().await.unwrap();
        assert!(matches!(socket.next(), Ok(Some(_))));
    }

    #[tokio::test]
    async fn replies_are_held_back_unless_the_client_keeps_sending() {
        let (mut client, stream) = duplex(AHEAD_BYTES_MAX);
        let mut socket = BufferedSocket::new(Box::new(stream), None);
        socket.output = vec![0; 2 * AHEAD_BYTES_MAX];
        let calls = "GET ab\r\n".repeat(AHEAD_BYTES_MAX / 16);
        for is_held in [true, false] {
            client.write_all(calls.as_bytes()).await.unwrap();
            assert_eq!(socket.await_reader().now_or_never().is_none(), is_held);
        }
        let mut count = 0;
        while matches!(socket.receive().now_or_never(), Some(Ok(()))) {
            count += std::iter::from_fn(|| socket.next().unwrap()).count();
        }
        assert_eq!(count, AHEAD_BYTES_MAX / 8);
    }

    const LONG_BYTES: usize = 8 << 20;

    fn paced(bytes: usize) -> BufferSizes {
        BufferSizes { bytes, unpaced_bytes: 0 }
    }

    fn may_grow(client: &mut ConnectionMemory, bytes: usize, more_bytes: usize) -> bool {
        let awaits = client.update(paced(bytes), Some(more_bytes), Waker::noop());
        awaits.expect("it is not evicted") != MemoryWait::Room
    }

    #[test]
    fn long_replies_wait_for_room_and_short_ones_do_not() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        assert_eq!(clients.each_mut().map(|it| may_grow(it, 0, LONG_BYTES)), [true, true, false]);
        assert!(may_grow(&mut memory.usage(3), 0, UNIT_BYTES - 1));
        clients[0].record(paced(0), Waker::noop()).unwrap();
        assert!(may_grow(&mut clients[2], 0, LONG_BYTES));
    }

    #[test]
    fn unfinished_calls_above_the_share_all_finish() {
        let memory = ClientMemory::new(1);
        let mut clients: Vec<_> = (0..20).map(|id| (memory.usage(id), 0)).collect();
        for _ in 0..20 * LONG_BYTES / UNIT_BYTES {
            for (client, bytes) in &mut clients {
                if may_grow(client, *bytes, 0) {
                    *bytes += UNIT_BYTES;
                }
            }
            assert!(clients.iter().map(|it| it.1).sum::<usize>() < 4 * LONG_BYTES);
            clients.retain(|it| it.1 < LONG_BYTES);
        }
        assert_eq!(clients.len(), 0);
    }

    #[test]
    fn stalled_holder_is_evicted_and_waiting_one_is_not() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        let is_kept =
            |it: &mut ConnectionMemory| it.record(paced(LONG_BYTES), Waker::noop()).is_ok();
        assert_eq!(clients.each_mut().map(is_kept), [true; 3]);
        assert!(!may_grow(&mut clients[2], LONG_BYTES, 0));
        memory.holders.with(|it| memory.enforce(it, Instant::now() + STALL));
        assert!(may_grow(&mut clients[2], LONG_BYTES, 0));
        assert_eq!(clients.each_mut().map(is_kept), [false, true, true]);
    }

    #[test]
    fn largest_unpaced_holder_is_evicted_when_the_others_exceed_a_burst() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        let steps = [
            (0, 64 << 20, true),
            (1, BURST_FACTOR << 20, true),
            (2, UNIT_BYTES - 1, true),
            (0, 64 << 20, true),
            (2, UNIT_BYTES, true),
            (0, 0, false),
            (0, 0, false),
            (1, BURST_FACTOR << 20, true),
        ];
        for (index, bytes, is_kept) in steps {
            let buffers = BufferSizes { bytes, unpaced_bytes: bytes };
            assert_eq!(clients[index].record(buffers, Waker::noop()).is_ok(), is_kept);
        }
        drop(clients);
        assert_eq!(memory.holders.with(|it| it.len()), 0);
    }
}
