//! Subscriptions of a node: streams that its clients read, and entities whose answers are cached.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::request::{EntityRequest, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::slots::{ShardId, Shards};
use cluster::stream::{ChangeMark, PAGE_ITEMS_MAX, ReadStream, StreamId, StreamPage};
use cluster::trace::{SampledCommit, is_causes};
use entity::registry::EncodedOutcome;
use entity::sparse::SparseQuery;
use entity::{Caller, Data, EntityAddress, Key, Kind, Offset, Query, Release};
use futures::future::join_all;
use tasks::Shared;
use tokio::sync::{Notify, mpsc, oneshot};

use super::cache::{CacheFillTicket, CachedQueryKey, EntityAnswerCache, QueryCacheLookup};
use super::source::{FollowedShard, ReaderUrgency, StreamReader, StreamReaderEvent};
use super::sparse::SparseLookup;
use super::subscribers::{ShardUpdateFrame, SubscriberPoll};
use crate::pause;
use crate::router::Router;

/// Poll interval for checking with a shard that no change was missed.
const PERIOD: Duration = Duration::from_millis(300);

/// Poll interval while no client depends on the shard. A leader forgets a node that is silent for five seconds.
const REST_PERIOD: Duration = Duration::from_secs(3);

/// Pause before an unanswered poll is retried.
const RETRY: Duration = Duration::from_millis(50);

/// Most streams that are read at once because something was missed.
const READS_MAX: usize = 16;

/// Timeout for such a read; the next round retries it.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The answers to sparse queries may take one in so many bytes of the read cache.
const SPARSE_SHARE: usize = 4;

/// Most items queued for one reader. A slower reader is disconnected.
pub const READER_ITEMS_MAX: usize = 1_024;

/// A node's subscriptions to shards. Clones share state.
#[derive(Clone)]
pub struct ShardFollower(Arc<FollowerInner>);

struct FollowerInner {
    router: Router,
    sources: Shared<BTreeMap<ShardId, FollowerState>>,
    cache: Shared<EntityAnswerCache>,
}

struct FollowerState {
    source: FollowedShard,
    /// Signals a new subscription.
    woken: Arc<Notify>,
    /// Whether the shard is polled at the slower interval.
    is_resting: bool,
}

/// Result of a cache look-up.
pub(crate) enum CachedQueryLookup {
    /// The cached answer.
    Answer(ShardResponse),
    /// The same query is in flight for another caller. The channel closes if the answer may not be cached.
    Coming(oneshot::Receiver<EncodedOutcome>),
    /// A miss; the answer may be cached when it comes.
    Asked(PendingCacheFill),
    /// A miss that must not be cached: the shard is not trusted.
    Nothing,
}

/// A cache miss whose query is in flight. Callers with the same query wait for it.
pub(crate) struct PendingCacheFill {
    follower: ShardFollower,
    shard: ShardId,
    question: CachedQueryKey,
    ticket: CacheFillTicket,
    answer: Option<ShardResponse>,
}

impl PendingCacheFill {
    /// Caches the answer, unless an invalidation was missed meanwhile.
    pub(crate) fn answered(mut self, answer: ShardResponse) {
        self.answer = Some(answer);
    }
}

impl Drop for PendingCacheFill {
    /// If the caller was cancelled, the waiting callers send the query themselves.
    fn drop(&mut self) {
        let Self { follower, shard, question, ticket, answer } = self;
        let now = follower.0.router.peers().context().now();
        let session =
            follower.0.sources.with(|sources| sources.get_mut(shard)?.source.trusted(now));
        let answer = session.zip(answer.as_ref());
        follower.0.cache.with(|cache| cache.end(*shard, question, *ticket, answer));
    }
}

impl ShardFollower {
    pub fn new(router: Router) -> Self {
        let (sources, cache) = (Shared::default(), Shared::default());
        Self(Arc::new(FollowerInner { router, sources, cache }))
    }

    /// Reads a stream from now on. The first event says where it begins; from there on every item comes
    /// once and in order, through changes of the leader too; [`StreamReaderEvent::Silence`] warns that they may be
    /// late. The end comes when the reader does not keep up, or the node goes down: what is missing can
    /// be read with [`ShardFollower::page`].
    ///
    /// # Errors
    ///
    /// `Moved` while this node does not know the cluster.
    pub fn read(
        &self,
        stream: &StreamId,
    ) -> Result<mpsc::Receiver<StreamReaderEvent>, ShardFailure> {
        self.follow(stream, ReaderUrgency::Always)
    }

    /// Like [`ShardFollower::read`], into a queue of the caller: one task can then serve many streams.
    pub fn read_into(
        &self,
        stream: &StreamId,
        reader: impl StreamReader,
    ) -> Result<(), ShardFailure> {
        self.add_reader(stream, reader, ReaderUrgency::Always)
    }

    /// Like [`ShardFollower::read`], for background work: an item that the network has lost may take some seconds.
    pub fn read_in_background(
        &self,
        stream: &StreamId,
    ) -> Result<mpsc::Receiver<StreamReaderEvent>, ShardFailure> {
        self.follow(stream, ReaderUrgency::Never)
    }

    /// Like [`ShardFollower::read`], for the changes of a feature that may never be used. Until the first one it is background work.
    pub fn read_changes(
        &self,
        stream: &StreamId,
    ) -> Result<mpsc::Receiver<StreamReaderEvent>, ShardFailure> {
        self.follow(stream, ReaderUrgency::AfterFirstItem)
    }

    fn follow(
        &self,
        stream: &StreamId,
        urgency: ReaderUrgency,
    ) -> Result<mpsc::Receiver<StreamReaderEvent>, ShardFailure> {
        let (sender, receiver) = mpsc::channel(probe::knob!(ReaderItems, READER_ITEMS_MAX));
        self.add_reader(stream, sender, urgency)?;
        Ok(receiver)
    }

    fn add_reader(
        &self,
        stream: &StreamId,
        reader: impl StreamReader,
        urgency: ReaderUrgency,
    ) -> Result<(), ShardFailure> {
        let shard = self.0.router.metadata().shard_for(&stream.entity)?;
        self.with(shard, |source| source.read(stream, reader, urgency));
        Ok(())
    }

    /// Reads a page of a stream, from one item on, at most [`PAGE_ITEMS_MAX`].
    pub async fn page(
        &self,
        stream: &StreamId,
        from: Offset,
        limit: usize,
    ) -> Result<StreamPage, ShardFailure> {
        let shard = self.0.router.metadata().shard_for(&stream.entity)?;
        let limit = u16::try_from(limit.min(PAGE_ITEMS_MAX)).expect("a thousand");
        let read = ReadStream { of: stream.clone(), from, limit };
        let body = read.encoded(Release::NEWEST);
        let to = EntityAddress { kind: Shards::TAG, key: shard.to_bytes() };
        let (caller, verb, tag) = (Caller::Operator, RequestKind::Query, ReadStream::TAG);
        let trace = Trace::default();
        let request = EntityRequest { to, caller, verb, tag, body, trace };
        let deadline = self.0.router.peers().context().now() + READ_TIMEOUT;
        match self.0.router.ask(shard, vec![request], deadline).await.pop() {
            Some(ShardResponse::Outcome(EncodedOutcome::Reply(bytes))) => {
                StreamPage::decode(&bytes).map_err(|_layout| ShardFailure::Unreadable)
            }
            Some(ShardResponse::Failure(failure)) => Err(failure),
            Some(ShardResponse::Outcome(EncodedOutcome::Refusal(_))) | None => {
                Err(ShardFailure::Unknown)
            }
        }
    }

    /// The session with the shard of an entity, while it is trusted. It changes with the leader, and when a frame is lost.
    pub fn session(&self, entity: &EntityAddress) -> Option<u64> {
        let shard = self.0.router.shard_for(entity).ok()?;
        let now = self.0.router.peers().context().now();
        self.0.sources.with(|sources| sources.get_mut(&shard)?.source.trusted(now))
    }

    /// Looks up a query in the cache. An answer is at most [`super::source::TRUST`] old.
    pub(crate) fn kept(&self, shard: ShardId, request: &EntityRequest) -> CachedQueryLookup {
        // During a split, invalidations may already come from another shard.
        if self.0.router.metadata().next_shard_for(&request.to).is_some() {
            return CachedQueryLookup::Nothing;
        }
        let now = self.0.router.peers().context().now();
        let trusted = self.with(shard, |source| source.trusted(now));
        let Some(session) = trusted.filter(|_| !probe::buggify!(Distrusted)) else {
            probe::sometimes!(KeptAnswerDistrusted);
            return CachedQueryLookup::Nothing;
        };
        let question = CachedQueryKey::of(request);
        self.0.cache.with(|cache| match cache.get(shard, &question, session) {
            Some(found) if !probe::buggify!(KeptForgotten) => match found {
                QueryCacheLookup::Here(outcome) => {
                    probe::sometimes!(CachedAnswerServed);
                    CachedQueryLookup::Answer(ShardResponse::Outcome(outcome))
                }
                QueryCacheLookup::Coming(answer) => {
                    probe::sometimes!(AnswerAwaited);
                    CachedQueryLookup::Coming(answer)
                }
            },
            Some(_) | None => {
                let ticket = cache.begin(shard, question.clone(), session);
                let (follower, answer) = (self.clone(), None);
                CachedQueryLookup::Asked(PendingCacheFill {
                    follower,
                    shard,
                    question,
                    ticket,
                    answer,
                })
            }
        })
    }

    /// Looks up the entities of a sparse query. None during a split, when their changes may come from another shard.
    pub(crate) fn look_up_sparse(&self, query: &SparseQuery) -> Option<SparseLookup> {
        let metadata = self.0.router.metadata();
        let directory = metadata.directory().filter(|_| metadata.splitting().is_none())?;
        let now = self.0.router.peers().context().now();
        Some(self.0.sources.with(|sources| {
            self.0.cache.with(|cache| {
                let bytes_max = cache.limit() / SPARSE_SHARE;
                cache.sparse.look_up(query, &directory, bytes_max, |shard| {
                    sources.get_mut(&shard)?.source.trusted(now)
                })
            })
        }))
    }

    /// Caches the answers of the entities that such a look-up has missed.
    pub(crate) fn fill_sparse(&self, lookup: &SparseLookup, are_usual: &[Option<bool>]) {
        self.0.cache.with(|cache| cache.sparse.fill(lookup, are_usual));
    }

    /// Sets the size of the read cache.
    pub fn limit_cache(&self, bytes_max: usize) {
        self.0.cache.with(|cache| cache.bytes_max = Some(bytes_max));
    }

    /// Evicts the answers that were not used since the previous call. Freeing them can take milliseconds.
    pub fn age_cache(&self) {
        // They are freed outside the lock. Sparse entries in use are filled again from the answers that stay.
        drop(self.0.cache.with(|cache| (cache.age(), cache.sparse.take_all())));
    }

    /// Bytes in the read cache.
    pub(crate) fn cache_bytes(&self) -> usize {
        self.0.cache.with(|cache| cache.bytes())
    }

    /// Invalidates the cached answers of an entity.
    pub(crate) fn forget(&self, shard: ShardId, changed: ChangeMark) {
        self.0.cache.with(|cache| cache.forget(shard, &[changed]));
    }

    /// Handles a frame from the leader of a shard.
    pub(crate) fn take(&self, shard: ShardId, frame: ShardUpdateFrame) {
        if probe::buggify!(FrameDropped) {
            return;
        }
        let causes = frame.published.iter().filter(|it| is_causes(&it.of));
        for cause in causes.filter_map(|it| SampledCommit::decode(&it.item).ok()) {
            self.0.router.tracer().learn(shard, cause);
        }
        self.0.sources.with(|sources| {
            let Some(followed) = sources.get_mut(&shard) else { return };
            let changed = followed.source.frame(frame);
            if followed.is_resting
                && !followed.source.may_rest(self.0.router.peers().context().now())
            {
                followed.woken.notify_one();
            }
            if !probe::mutant!(ChangesMissed) {
                // Atomically: no caller may find an answer that this frame invalidates.
                self.0.cache.with(|cache| cache.forget(shard, &changed));
            }
        });
    }

    fn with<R>(&self, shard: ShardId, work: impl FnOnce(&mut FollowedShard) -> R) -> R {
        let context = self.0.router.peers().context();
        let (result, is_new) = self.0.sources.with(|sources| {
            let is_new = !sources.contains_key(&shard);
            let begin = || FollowerState {
                source: FollowedShard::new(context.seed(), context.now()),
                woken: Arc::new(Notify::new()),
                is_resting: false,
            };
            let followed = sources.entry(shard).or_insert_with(begin);
            let has_rested = std::mem::take(&mut followed.is_resting);
            let result = work(&mut followed.source);
            if has_rested || followed.source.is_poll_due() {
                followed.woken.notify_one();
            }
            (result, is_new)
        });
        if is_new {
            context.spawn(keep(self.clone(), shard));
        }
        result
    }

    /// Moves the subscriptions of streams that a split has moved to their new shard.
    fn follow_moved(&self, shard: ShardId) {
        let metadata = self.0.router.metadata();
        let home = |stream: &StreamId| metadata.shard_for(&stream.entity).unwrap_or(shard);
        for (stream, followed) in
            self.with(shard, |source| source.take_moved(|it| home(it) != shard))
        {
            self.with(home(&stream), |source| source.adopt(stream, followed));
        }
    }

    /// The next poll for a shard; none when it is no longer followed.
    fn order(&self, shard: ShardId) -> Option<(SubscriberPoll, Arc<Notify>)> {
        let now = self.0.router.peers().context().now();
        self.0.sources.with(|sources| {
            let followed = sources.get_mut(&shard)?;
            followed.is_resting = false;
            let watch = followed.source.order();
            if followed.source.is_idle(now) {
                sources.remove(&shard);
                return None;
            }
            Some((watch, Arc::clone(&followed.woken)))
        })
    }

    /// Waits until a shard that misses nothing is to be polled again.
    async fn pause(&self, shard: ShardId) {
        let (router, period) = (&self.0.router, probe::knob!(FollowPeriod, PERIOD));
        let context = router.peers().context();
        let rests = self.0.sources.with(|sources| {
            let followed = sources.get_mut(&shard).filter(|it| !it.source.awaits_frame())?;
            followed.is_resting = followed.source.may_rest(context.now());
            Some(followed.is_resting)
        });
        let Some(rests) = rests else { return context.sleep(period).await };
        // A new leader, a split and a finalized release end the session.
        let mut metadata_updates = router.metadata_updates();
        metadata_updates.mark_unchanged();
        tokio::select! {
            biased;
            _ = pause::until_rerouted(context.until_tick(if rests { REST_PERIOD } else { period }), router, shard) => {}
            Ok(()) = metadata_updates.changed(), if rests => context.sleep(period).await,
        }
    }

    /// Reads a batch of missed items. Returns whether it made progress.
    async fn catch_up(&self, shard: ShardId) -> bool {
        let limit = probe::knob!(FollowReads, READS_MAX);
        let missing = self.with(shard, |source| source.missing(limit));
        let reads = missing.iter().map(|(stream, from)| async move {
            (stream, self.page(stream, *from, PAGE_ITEMS_MAX).await)
        });
        for (stream, page) in join_all(reads).await {
            match page {
                Ok(page) => self.with(shard, |source| source.page(stream, page)),
                Err(failure) => {
                    tracing::debug!(shard = shard.0, %failure, "reading a followed stream failed");
                }
            }
        }
        self.with(shard, |source| source.missing(limit)) != missing
    }
}

/// Follows a shard until it has had no reader and no query for `IDLE_MAX`.
async fn keep(follower: ShardFollower, shard: ShardId) {
    let context = follower.0.router.peers().context().clone();
    while let Some((watch, woken)) = follower.order(shard) {
        let asked = context.now();
        let answer = follower.0.router.watch(shard, watch.clone()).await;
        let is_watched = matches!(answer, Ok(Some(_)));
        tracing::trace!(me = follower.0.router.peers().me().0, shard = shard.0, ?watch, ?answer);
        if let Ok(answer) = answer {
            follower.with(shard, |source| source.answered(watch, asked, answer));
        }
        follower.follow_moved(shard);
        let is_read = follower.catch_up(shard).await;
        follower.with(shard, |source| source.listen(context.now()));
        let (is_whole, is_poll_due) =
            follower.with(shard, |it| (it.missing(1).is_empty(), it.is_poll_due()));
        if !is_watched || !is_whole && !is_read {
            context.sleep(probe::knob!(FollowRetry, RETRY)).await;
        } else if is_whole && !is_poll_due {
            tokio::select! {
                biased;
                () = woken.notified() => {}
                () = follower.pause(shard) => {}
            }
        }
    }
}
