//! Batched hand-over of requests and answers between the runtimes of callers and that of the node.
//!
//! Waking a thread of another runtime costs a system call and a context switch. So what a thread produces in one
//! **turn**, which ends when it has run its ready tasks, waits in a queue, and one task on the other side is woken for all
//! of it. The requests of a turn then share a step of their executor or a datagram, and its answers one wake-up.
//!
//! Only the hand-over is shared. Each request keeps its own message, timeout and answer: a message with several requests
//! has one deadline and one reply, so the slowest would hold up the others.

use std::future::poll_fn;
use std::mem::swap;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use raft::peers::NoAnswer;
use tasks::{NodeContext, Shared};
use tokio::runtime::{Handle, Id};
use tokio::sync::oneshot;
use tokio::task::coop::unconstrained;
use tokio::task::yield_now;
use tokio::time::timeout;

/// Most items of a batch. The thread that fills one delivers it, so the limits of the destinations hold even while the
/// other runtime is stalled.
const BATCH_ITEMS_MAX: usize = 256;

/// Batches requests of type `T`, and the wake-ups of their callers.
pub(crate) struct RequestBatcher<T> {
    context: NodeContext,
    requests: Arc<BatchQueue<T>>,
    /// A queue for each runtime that has callers. It ends with its task.
    wake_ups: Shared<Vec<(Id, Weak<BatchQueue<Waker>>)>>,
    in_flight: AtomicUsize,
}

/// A request that counts as in flight until this is dropped.
pub(crate) struct BatchedCall<'a, T> {
    batcher: &'a RequestBatcher<T>,
    /// None if no other request was in flight: it has nothing to share a batch with.
    wake_ups: Option<Arc<BatchQueue<Waker>>>,
}

impl<T: Send + 'static> RequestBatcher<T> {
    /// Call it inside the node's runtime. `deliver` must neither block nor send a request.
    pub(crate) fn new(context: NodeContext, deliver: impl Fn(T) + Send + Sync + 'static) -> Self {
        let requests = BatchQueue::start(&context, Box::new(deliver));
        Self { context, requests, wake_ups: Shared::default(), in_flight: AtomicUsize::new(0) }
    }

    /// Delivers a request after those sent before: at once if no other is in flight, else when this turn ends.
    pub(crate) fn send(&self, request: T) -> BatchedCall<'_, T> {
        let wake_ups = self.wake_ups();
        let is_alone = self.in_flight.fetch_add(1, Ordering::Relaxed) == 0;
        let call = BatchedCall { batcher: self, wake_ups: (!is_alone).then_some(wake_ups) };
        if is_alone {
            self.requests.deliver_now(request);
        } else {
            self.requests.push(request);
        }
        call
    }

    /// Delivers the requests that wait.
    pub(crate) fn flush(&self) {
        self.requests.flush();
    }

    /// The queue of the current runtime.
    fn wake_ups(&self) -> Arc<BatchQueue<Waker>> {
        let runtime = Handle::current().id();
        self.wake_ups.with(|all| {
            let known = all.iter().find(|it| it.0 == runtime).and_then(|it| it.1.upgrade());
            known.unwrap_or_else(|| {
                let queue = BatchQueue::start(&self.context, Box::new(Waker::wake));
                all.retain(|it| it.1.strong_count() > 0);
                all.push((runtime, Arc::downgrade(&queue)));
                queue
            })
        })
    }
}

impl<T> BatchedCall<'_, T> {
    /// Waits for the answer at most for `limit`, by this node's clock. None: it may still come. Only the wake-up is
    /// batched, so a timeout never hides an answer that has arrived.
    pub(crate) async fn within<A>(
        &self,
        limit: Duration,
        answer: &mut oneshot::Receiver<A>,
    ) -> Option<Result<A, NoAnswer>> {
        let answer = poll_fn(|cx| {
            let Some(queue) = self.wake_ups.as_ref().filter(|_| answer.is_empty()) else {
                return Pin::new(&mut *answer).poll(cx);
            };
            let waker = BatchedWaker { caller: cx.waker().clone(), queue: Arc::clone(queue) };
            let waker = Waker::from(Arc::new(waker));
            // Unconstrained: once the task's budget is spent tokio would defer this waker, and it panics when a deferred
            // waker defers another.
            Pin::new(&mut unconstrained(&mut *answer)).poll(&mut Context::from_waker(&waker))
        });
        let answer = timeout(self.batcher.context.true_time(limit), answer).await;
        Some(answer.ok()?.map_err(|_dropped| NoAnswer))
    }
}

impl<T> Drop for BatchedCall<'_, T> {
    fn drop(&mut self) {
        self.batcher.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Wakes a caller together with the others that are answered in the same turn.
struct BatchedWaker {
    caller: Waker,
    queue: Arc<BatchQueue<Waker>>,
}

impl Wake for BatchedWaker {
    fn wake(self: Arc<Self>) {
        self.queue.push(self.caller.clone());
    }
}

/// Items that a task delivers in order, on the runtime in which the queue was started.
struct BatchQueue<T> {
    waiting: Shared<WaitingItems<T>>,
    /// The batch that is being delivered. Its lock keeps batches in order.
    leaving: Shared<Vec<T>>,
    deliver: Box<dyn Fn(T) + Send + Sync>,
}

struct WaitingItems<T> {
    items: Vec<T>,
    /// None before the task has begun and after it has ended. Senders then deliver their items themselves.
    task: Option<Waker>,
}

/// The task of a queue. When it is dropped, it delivers what is left.
struct BatchTask<T>(Arc<BatchQueue<T>>);

impl<T: Send + 'static> BatchQueue<T> {
    fn start(context: &NodeContext, deliver: Box<dyn Fn(T) + Send + Sync>) -> Arc<Self> {
        let waiting = Shared::new(WaitingItems { items: Vec::new(), task: None });
        let queue = Arc::new(Self { waiting, leaving: Shared::default(), deliver });
        if !context.is_over() {
            context.spawn(BatchTask(Arc::clone(&queue)));
        }
        queue
    }
}

impl<T> BatchQueue<T> {
    fn push(&self, item: T) {
        let task = self.waiting.with(|waiting| {
            waiting.items.push(item);
            waiting.task.clone().filter(|_| waiting.items.len() < BATCH_ITEMS_MAX)
        });
        // Every item wakes the task, so none depends on the turn of another thread.
        match task {
            Some(task) => wake_after_turn(&task),
            None => self.flush(),
        }
    }

    fn deliver_now(&self, item: T) {
        if probe::mutant!(BatchOvertaken) {
            return (self.deliver)(item);
        }
        self.waiting.with(|waiting| waiting.items.push(item));
        self.flush();
    }

    fn flush(&self) {
        self.leaving.with(|leaving| {
            self.waiting.with(|waiting| swap(&mut waiting.items, leaving));
            if probe::mutant!(BatchReversed) {
                leaving.reverse();
            }
            leaving.drain(..).for_each(&self.deliver);
        });
    }
}

impl<T> Future for BatchTask<T> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.0.waiting.with(|waiting| waiting.task = Some(cx.waker().clone()));
        self.0.flush();
        Poll::Pending
    }
}

impl<T> Drop for BatchTask<T> {
    fn drop(&mut self) {
        self.0.waiting.with(|waiting| waiting.task = None);
        self.0.flush();
    }
}

/// Wakes a task when this thread has run its ready tasks, which is what `yield_now` does with its waker. The sender does
/// not yield itself: it may be cancelled, or not polled again for long.
fn wake_after_turn(task: &Waker) {
    let _pending = pin!(yield_now()).poll(&mut Context::from_waker(task));
}

#[cfg(test)]
mod tests {
    use std::mem::take;

    use probe::{Mutant, assert_kills};
    use tasks::ClockDrift;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A batcher whose tasks have begun, and a function that takes what it has delivered.
    async fn batcher() -> (RequestBatcher<usize>, impl Fn() -> Vec<usize>) {
        let context = NodeContext::new(1, ClockDrift::default());
        let delivered = Arc::new(Shared::new(Vec::new()));
        let sink = Arc::clone(&delivered);
        let batcher = RequestBatcher::new(context, move |item| sink.with(|it| it.push(item)));
        batcher.wake_ups();
        batcher.context.sleep(SECOND).await;
        (batcher, move || delivered.with(take))
    }

    #[test]
    fn a_lone_request_leaves_at_once_and_others_after_the_turn_in_order() {
        for mutant in [Mutant::BatchReversed, Mutant::BatchOvertaken] {
            assert_kills(mutant, send_alone_and_together);
        }
    }

    #[tokio::main(flavor = "current_thread", start_paused = true)]
    async fn send_alone_and_together() {
        let (batcher, delivered) = batcher().await;
        let first = batcher.send(1);
        assert_eq!(delivered(), [1]);
        // Dropping the requests cancels their callers.
        drop([batcher.send(2), batcher.send(3)]);
        assert_eq!(delivered(), [0_usize; 0]);
        batcher.context.sleep(SECOND).await;
        assert_eq!(delivered(), [2, 3]);
        drop((batcher.send(4), first));
        batcher.send(5);
        assert_eq!(delivered(), [4, 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_batch_leaves_at_once() {
        let (batcher, delivered) = batcher().await;
        let _calls: Vec<_> = (0..=BATCH_ITEMS_MAX).map(|it| batcher.send(it)).collect();
        assert_eq!(delivered(), Vec::from_iter(0..=BATCH_ITEMS_MAX));
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_waits_for_a_node_that_has_ended() {
        let (batcher, delivered) = batcher().await;
        let _calls = [batcher.send(1), batcher.send(2)];
        batcher.context.end();
        batcher.context.sleep(SECOND).await;
        batcher.send(3);
        assert_eq!((delivered(), batcher.context.tasks()), (vec![1, 2, 3], 0));
    }

    #[tokio::test(start_paused = true)]
    async fn each_request_of_a_batch_has_its_own_outcome() {
        let (batcher, _) = batcher().await;
        let (context, _first) = (&batcher.context, batcher.send(0));
        let began = context.now();
        let ask = async |mut answer: oneshot::Receiver<u8>| {
            let outcome = batcher.send(1).within(5 * SECOND, &mut answer).await;
            (outcome, (context.now() - began).as_secs())
        };
        let [(_slow, one), (answered, two), (lost, three)] = [(); 3].map(|()| oneshot::channel());
        context.spawn(async move {
            tokio::time::sleep(SECOND).await;
            answered.send(7).unwrap();
            drop(lost);
        });
        let outcomes = tokio::join!(ask(one), ask(two), ask(three));
        assert_eq!(outcomes, ((None, 5), (Some(Ok(7)), 1), (Some(Err(NoAnswer)), 1)));
    }
}
