//! Operations: requests from outside, as `async` functions over many entities.
//!
//! An operation awaits only its [`RequestContext`], and is a pure function of the results that it gets there. The
//! gateway can therefore store those results under an `Idempotency-Key`, and replay them for a repeat. Workers use the
//! same context, and may await anything.

use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::channel::mpsc::UnboundedSender;
use futures::future::BoxFuture;
/// Awaits two queries together. In an operation, two of one sort are one step.
pub use futures::future::try_join as join;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::execution::INTERNAL;
use crate::gather::{Gather, MergedCommand};
use crate::kind::Kind;
use crate::registry::EncodedOutcome;
use crate::release::encoded_request;
pub use crate::step::{
    ASKED_MAX, HMAC_VIEW, HmacCheck, OperationStep, STREAM_VIEW, StepPort, StepRequest,
    StepResponse, StreamWait,
};
use crate::{
    Caller, Command, Data, EntityAddress, Id, Key, MaybeNew, Offset, Problem, ProblemClass, Query,
    Refusal, Release, Stream,
};

/// Most steps of one operation. More indicate an endless loop.
pub const STEPS_MAX: usize = 64;

/// The operation is for accounts only.
pub const NO_ACCOUNT: ProblemClass = ProblemClass { status: 401, code: "unauthenticated" };

/// The request needs a release that is not finalized.
pub const NOT_FINALIZED: ProblemClass = ProblemClass { status: 409, code: "cluster_not_finalized" };

/// The answer of an entity cannot be decoded.
pub const UNREADABLE: ProblemClass = ProblemClass { status: 500, code: "entity_unreadable" };

const WRONG_RESULT: &str = "a port answers each step with its own variant of `Done`";

/// A request from outside that needs more than one command or query. `#[operation]` implements it for a function.
pub trait Operation: Clone + DeserializeOwned + JsonSchema + Send + Sync + 'static {
    /// Its response.
    type Reply: JsonSchema + Send + Serialize;

    /// Every problem that it can yield, besides those of the gateway itself.
    fn problems() -> Vec<ProblemClass>;

    /// Computes the response.
    fn run(&self, cx: &RequestContext)
    -> impl Future<Output = Result<Self::Reply, Problem>> + Send;
}

/// The results of one query to many entities.
pub type QueryResults<Q> = Vec<Result<<Q as Query>::Reply, <Q as Query>::Error>>;

/// Answers of many entities, with `None` for each that timed out.
pub type ReachableAnswers<Q> = Vec<Option<Result<<Q as Query>::Reply, <Q as Query>::Error>>>;

type KindKey<K> = <K as Kind>::Key;

/// The handle through which operations and workers reach entities. Clones share state.
///
/// In an operation, a step that fails, as by a timeout, ends the request and never returns. A worker gets the problem.
#[derive(Clone, Debug)]
pub struct RequestContext(Arc<ContextState>);

#[derive(Debug)]
struct ContextState {
    caller: Caller,
    release: Release,
    port: Box<dyn StepPort>,
    gathered: Option<UnboundedSender<MergedCommand>>,
    asks_as: OnceLock<Id>,
    /// Whether a step was unsupported, and [`RequestContext::if_supported`] has not handled that yet.
    is_unsupported: AtomicBool,
    /// The first answer that could not be decoded. It ends an operation.
    unreadable: OnceLock<Problem>,
}

/// A step of a [`RequestContext`], which begins when it is awaited.
#[must_use = "a step does nothing until it is awaited"]
pub struct PendingStep<'a, T> {
    cx: &'a RequestContext,
    done: BoxFuture<'a, Result<StepResponse, Problem>>,
    decode: fn(StepResponse) -> Result<T, Problem>,
}

impl<T> Future for PendingStep<'_, T> {
    type Output = Result<T, Problem>;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Self::Output> {
        match self.done.as_mut().poll(task) {
            Poll::Ready(Ok(done)) => {
                let decoded = (self.decode)(done);
                if let Err(problem) = &decoded {
                    self.cx.note_unreadable(problem);
                }
                Poll::Ready(decoded)
            }
            Poll::Ready(Err(problem)) => Poll::Ready(Err(problem)),
            Poll::Pending => Poll::Pending,
        }
    }
}

impl RequestContext {
    /// The context of a worker, for which all [new](MaybeNew) commands and queries count as supported.
    pub fn new(caller: Caller, port: Box<dyn StepPort>) -> Self {
        Self::of_request(caller, Release::NEWEST, port, None)
    }

    pub(crate) fn of_request(
        caller: Caller,
        release: Release,
        port: Box<dyn StepPort>,
        gathered: Option<UnboundedSender<MergedCommand>>,
    ) -> Self {
        let (asks_as, is_unsupported, unreadable) = Default::default();
        Self(Arc::new(ContextState {
            caller,
            release,
            port,
            gathered,
            asks_as,
            is_unsupported,
            unreadable,
        }))
    }

    /// The sender of the request.
    pub fn caller(&self) -> &Caller {
        &self.0.caller
    }

    /// The account of the caller. Callers without one are refused.
    pub fn account(&self) -> Result<Id, Problem> {
        self.0.caller.account().ok_or_else(|| NO_ACCOUNT.because("Send the token of an account."))
    }

    /// Sends a command to one entity, whose refusal becomes the error. A repeat of the request under the same
    /// `Idempotency-Key` does not repeat its effect.
    pub fn call<C: Command>(
        &self,
        to: &KindKey<C::Kind>,
        command: &C,
    ) -> PendingStep<'_, C::Reply> {
        self.call_with(to, command, reply::<C::Reply, C::Error>)
    }

    /// As [`RequestContext::call`], with the entity's refusal as the inner result.
    pub fn try_call<C: Command>(
        &self,
        to: &KindKey<C::Kind>,
        command: &C,
    ) -> PendingStep<'_, Result<C::Reply, C::Error>> {
        self.call_with(to, command, reply_or_refusal)
    }

    pub(crate) fn call_with<C: Command, T>(
        &self,
        to: &KindKey<C::Kind>,
        command: &C,
        decode: fn(StepResponse) -> Result<T, Problem>,
    ) -> PendingStep<'_, T> {
        let step = OperationStep::Call(request::<C::Kind, _>(to, C::TAG, command));
        PendingStep { cx: self, done: self.perform(step, C::IS_NEW), decode }
    }

    /// Sends a command that is encoded already.
    pub fn call_encoded(&self, request: StepRequest) -> PendingStep<'_, EncodedOutcome> {
        self.step(OperationStep::Call(request), |done| Ok(outcome(done)))
    }

    /// Queries one entity, whose refusal becomes the error. To see what has changed since an earlier query,
    /// [pause](Self::pause) in between.
    pub fn ask<Q: Query>(&self, of: &KindKey<Q::Kind>, query: &Q) -> PendingStep<'_, Q::Reply> {
        self.ask_with(of, query, reply::<Q::Reply, Q::Error>)
    }

    /// As [`RequestContext::ask`], with the entity's refusal as the inner result.
    pub fn try_ask<Q: Query>(
        &self,
        of: &KindKey<Q::Kind>,
        query: &Q,
    ) -> PendingStep<'_, Result<Q::Reply, Q::Error>> {
        self.ask_with(of, query, reply_or_refusal)
    }

    pub(crate) fn ask_with<Q: Query, T>(
        &self,
        of: &KindKey<Q::Kind>,
        query: &Q,
        decode: fn(StepResponse) -> Result<T, Problem>,
    ) -> PendingStep<'_, T> {
        let asked = vec![request::<Q::Kind, _>(of, Q::TAG, query)];
        PendingStep { cx: self, done: self.query(asked, OperationStep::Ask, Q::IS_NEW), decode }
    }

    /// Sends a query that is encoded already.
    pub fn ask_encoded(&self, request: StepRequest) -> PendingStep<'_, EncodedOutcome> {
        let done = self.query(vec![request], OperationStep::Ask, false);
        PendingStep { cx: self, done, decode: |done| Ok(outcome(done)) }
    }

    /// Queries up to [`ASKED_MAX`] entities at once, with one message for each shard among them.
    pub fn ask_many<Q: Query>(
        &self,
        questions: impl IntoIterator<Item = (KindKey<Q::Kind>, Q)>,
    ) -> PendingStep<'_, QueryResults<Q>> {
        PendingStep {
            cx: self,
            done: self.query(requests(questions), OperationStep::Ask, Q::IS_NEW),
            decode: answers,
        }
    }

    /// As [`RequestContext::ask_many`], through the read cache: an answer may be up to a second old, and is usually
    /// free. All callers share the cache, so the entities see [`Caller::Anyone`].
    pub fn ask_many_recent<Q: Query>(
        &self,
        questions: impl IntoIterator<Item = (KindKey<Q::Kind>, Q)>,
    ) -> PendingStep<'_, QueryResults<Q>> {
        let done = self.query(requests(questions), OperationStep::AskRecent, Q::IS_NEW);
        PendingStep { cx: self, done, decode: answers }
    }

    /// Queries through the read cache, for an answer that depends on the caller. It is cached per caller.
    pub fn ask_recent_as_caller<Q: Query>(
        &self,
        of: KindKey<Q::Kind>,
        query: Q,
    ) -> PendingStep<'_, Result<Q::Reply, Q::Error>> {
        let done = self.query(requests([(of, query)]), OperationStep::AskRecentAsCaller, Q::IS_NEW);
        PendingStep { cx: self, done, decode: reply_or_refusal }
    }

    /// As [`RequestContext::ask_many`], for an overview: an entity that does not answer within two seconds, because its
    /// shard has no leader, is `None`, and does not end the operation.
    pub fn ask_reachable<Q: Query>(
        &self,
        questions: impl IntoIterator<Item = (KindKey<Q::Kind>, Q)>,
    ) -> PendingStep<'_, ReachableAnswers<Q>> {
        let decode = |done| {
            // An empty request took no step.
            let StepResponse::Reached(all) = done else { return Ok(Vec::new()) };
            all.iter().map(|it| it.as_ref().map(decode).transpose()).collect()
        };
        PendingStep {
            cx: self,
            done: self.query(requests(questions), OperationStep::AskReachable, Q::IS_NEW),
            decode,
        }
    }

    /// Queries a view of the node, such as the search index. None if it is missing, is overloaded, or answers with no
    /// bytes.
    pub fn ask_view<Q: Data, A: Data>(
        &self,
        view: &'static str,
        question: &Q,
    ) -> PendingStep<'_, Option<A>> {
        self.step(OperationStep::AskView(view, question.encoded(Release::NEWEST)), |done| {
            let StepResponse::Viewed(answer) = done else { unreachable!("{WRONG_RESULT}") };
            let answer = answer.filter(|it| !it.is_empty());
            Ok(answer.map(|it| A::decode(&it).expect("encoded by this program")))
        })
    }

    /// Waits until the stream `S` of an entity has an item after an offset, and returns whether it has. It does not poll,
    /// and ends early enough for one more query before the request's deadline. Read the item with a query, which can check
    /// the caller. A test cluster does not wait, and returns false.
    pub async fn wait_for_item<K: Kind, S: Stream>(
        &self,
        of: &K::Key,
        after: Offset,
        limit: Duration,
    ) -> Result<bool, Problem> {
        let entity = EntityAddress { kind: K::TAG, key: of.to_bytes() };
        let millis_max = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        let wait = StreamWait { entity, stream: S::TAG, after: after.0, millis_max };
        Ok(self.ask_view(STREAM_VIEW, &wait).await?.unwrap_or(false))
    }

    /// Impersonates an account in every later `ask` and `ask_many`. Commands and other queries keep the real caller.
    /// The route must admit only those who may read all that the account can. A request can impersonate only one
    /// account.
    pub fn ask_as(&self, account: Id) {
        assert_eq!(
            *self.0.asks_as.get_or_init(|| account),
            account,
            "a request asks as one account"
        );
    }

    /// Sends a command within a second, merged with others to the same entity. There is no answer, and a crash of
    /// the node may lose it. It is sent even if the operation then refuses. Workers cannot gather.
    pub fn gather<C: Gather>(&self, to: &KindKey<C::Kind>, command: C) {
        if self.0.release.supports(C::IS_NEW) {
            let gathered = self.0.gathered.as_ref().expect("only operations gather");
            gathered
                .unbounded_send(MergedCommand::new(to, command))
                .expect("its execution is running");
        }
    }

    /// An id for something new. A repeat under the same `Idempotency-Key` gets the same one, with the
    /// time of the first attempt in it.
    pub fn request(&self) -> PendingStep<'_, Id> {
        self.step(OperationStep::Request, |done| {
            let StepResponse::Request(id) = done else { unreachable!("{WRONG_RESULT}") };
            Ok(id)
        })
    }

    /// Hashes a password with argon2id and a new salt.
    pub fn hash_password(&self, password: &str) -> PendingStep<'_, String> {
        self.step(OperationStep::HashPassword(password.to_owned()), |done| {
            let StepResponse::Hash(hash) = done else { unreachable!("{WRONG_RESULT}") };
            Ok(hash)
        })
    }

    /// Whether `password` matches `hash`. Without a hash it returns false, and takes the same time.
    pub fn verify_password(&self, password: &str, hash: Option<&str>) -> PendingStep<'_, bool> {
        let (password, hash) = (password.to_owned(), hash.map(ToOwned::to_owned));
        self.step(OperationStep::VerifyPassword { password, hash }, |done| {
            let StepResponse::Verified(is_verified) = done else { unreachable!("{WRONG_RESULT}") };
            Ok(is_verified)
        })
    }

    /// 32 bytes that cannot be guessed.
    pub fn secret(&self) -> PendingStep<'_, [u8; 32]> {
        self.step(OperationStep::Secret, |done| {
            let StepResponse::Secret(secret) = done else { unreachable!("{WRONG_RESULT}") };
            Ok(secret)
        })
    }

    /// Signs a text, such as a URL that expires. Only the nodes of the cluster can make or verify the signature. It is
    /// deterministic, and consists of letters and digits.
    pub fn sign(&self, text: &str) -> PendingStep<'_, String> {
        self.step(OperationStep::Sign(text.to_owned()), |done| {
            let StepResponse::Signature(signature) = done else { unreachable!("{WRONG_RESULT}") };
            Ok(signature)
        })
    }

    /// Whether `signature` is the HMAC-SHA256 of `message`, in hexadecimal digits or Base64, as that of an incoming webhook.
    /// `name` is that of a secret which the application has added with `roost::auth::hmac_secret`. The comparison takes
    /// constant time.
    pub async fn verify_hmac(
        &self,
        name: &str,
        message: &[u8],
        signature: &str,
    ) -> Result<bool, Problem> {
        let (message, signature) = (message.to_vec(), signature.to_owned());
        let check = HmacCheck { name: name.to_owned(), message, signature };
        self.ask_view(HMAC_VIEW, &check).await?.ok_or_else(|| {
            INTERNAL.because(format!(
                "The application has no secret {name:?}. Add it with `hmac_secret`."
            ))
        })
    }

    /// Sleeps for a duration.
    pub fn pause(&self, duration: Duration) -> PendingStep<'_, ()> {
        self.step(OperationStep::Pause(duration), |_| Ok(()))
    }

    /// Runs steps whose queries or commands are new in this release. On `None` the operation does what the previous
    /// release did. Do not [`join`] it with other steps.
    ///
    /// A type that is [marked as new](MaybeNew) is unsupported until the cluster is finalized, and in every repeat of a
    /// request that began before. Any other is unsupported while a node of the previous release leads its shard. Send no
    /// other command in the place of such a one, because a repeat may meet a new leader, and both would take effect.
    pub async fn if_supported<T>(
        &self,
        steps: impl Future<Output = Result<T, Problem>>,
    ) -> Result<Option<T>, Problem> {
        let result = steps.await;
        if self.0.is_unsupported.swap(false, Ordering::Relaxed) {
            Ok(None)
        } else {
            result.map(Some)
        }
    }

    /// Fails as unsupported where a call of `T` would. Use it for a command that is sent indirectly, as the step of a saga.
    pub fn require<T: MaybeNew>(&self) -> Result<(), Problem> {
        self.check_supported(T::IS_NEW)
    }

    /// Refuses a new command, query or route until the cluster is finalized. That takes no step.
    pub(crate) fn check_supported(&self, is_new: bool) -> Result<(), Problem> {
        if self.0.release.supports(is_new) && !self.is_unsupported() {
            return Ok(());
        }
        Err(self.unsupported())
    }

    pub(crate) fn is_unsupported(&self) -> bool {
        self.0.is_unsupported.load(Ordering::Relaxed)
    }

    pub(crate) fn unreadable(&self) -> Option<&Problem> {
        self.0.unreadable.get()
    }

    fn note_unreadable(&self, problem: &Problem) {
        if problem.class == UNREADABLE {
            self.0.unreadable.get_or_init(|| problem.clone());
        }
    }

    fn unsupported(&self) -> Problem {
        self.0.is_unsupported.store(true, Ordering::Relaxed);
        not_finalized()
    }

    fn step<T>(
        &self,
        step: OperationStep,
        decode: fn(StepResponse) -> Result<T, Problem>,
    ) -> PendingStep<'_, T> {
        PendingStep { cx: self, done: self.perform(step, false), decode }
    }

    /// An empty list takes no step.
    fn query(
        &self,
        asked: Vec<StepRequest>,
        step: fn(Vec<StepRequest>) -> OperationStep,
        is_new: bool,
    ) -> BoxFuture<'_, Result<StepResponse, Problem>> {
        assert!(asked.len() <= ASKED_MAX, "{} questions in one step", asked.len());
        if asked.is_empty() {
            return Box::pin(std::future::ready(Ok(StepResponse::Answers(Vec::new()))));
        }
        match (step(asked), self.0.asks_as.get()) {
            (OperationStep::Ask(asked), Some(account)) => {
                self.perform(OperationStep::AskAs(*account, asked), is_new)
            }
            (step, _) => self.perform(step, is_new),
        }
    }

    fn perform(
        &self,
        step: OperationStep,
        is_new: bool,
    ) -> BoxFuture<'_, Result<StepResponse, Problem>> {
        Box::pin(async move {
            self.check_supported(is_new)?;
            let done = self.0.port.perform(&self.0.caller, step).await?;
            if done == StepResponse::Unsupported { Err(self.unsupported()) } else { Ok(done) }
        })
    }
}

/// The problem of a request that needs a release which is not finalized.
pub fn not_finalized() -> Problem {
    NOT_FINALIZED.because(
        "This needs a field, command or kind of the new release. Upgrade all nodes, run `finalize`, and try again.",
    )
}

fn requests<Q: Query>(
    questions: impl IntoIterator<Item = (KindKey<Q::Kind>, Q)>,
) -> Vec<StepRequest> {
    // Not `collect`, which would instantiate hundreds of lines for every caller.
    let questions = questions.into_iter();
    let mut asked = Vec::with_capacity(questions.size_hint().0);
    for (of, query) in questions {
        asked.push(request::<Q::Kind, _>(&of, Q::TAG, &query));
    }
    asked
}

fn request<K: Kind, D: Data>(to: &K::Key, tag: u16, request: &D) -> StepRequest {
    let body = encoded_request(request);
    StepRequest { to: EntityAddress { kind: K::TAG, key: to.to_bytes() }, tag, body }
}

/// The outcome of a command, or of a single query.
fn outcome(done: StepResponse) -> EncodedOutcome {
    if let StepResponse::Outcome(outcome) = done {
        return outcome;
    }
    outcomes(done).pop().expect("one answer for each question")
}

fn outcomes(done: StepResponse) -> Vec<EncodedOutcome> {
    let StepResponse::Answers(outcomes) = done else { unreachable!("{WRONG_RESULT}") };
    outcomes
}

pub(crate) fn reply<R: Data, E: Refusal>(done: StepResponse) -> Result<R, Problem> {
    Ok(reply_or_refusal::<R, E>(done)??)
}

fn reply_or_refusal<R: Data, E: Data>(done: StepResponse) -> Result<Result<R, E>, Problem> {
    decode(&outcome(done))
}

fn answers<R: Data, E: Data>(done: StepResponse) -> Result<Vec<Result<R, E>>, Problem> {
    let outcomes = outcomes(done);
    let mut answers = Vec::with_capacity(outcomes.len());
    for outcome in &outcomes {
        answers.push(decode(outcome)?);
    }
    Ok(answers)
}

fn decode<R: Data, E: Data>(outcome: &EncodedOutcome) -> Result<Result<R, E>, Problem> {
    let decoded = match outcome {
        EncodedOutcome::Reply(bytes) => R::decode(bytes).map(Ok),
        EncodedOutcome::Refusal(bytes) => E::decode(bytes).map(Err),
    };
    decoded.map_err(|_layout| undecodable(outcome, E::IS_APPLICATION))
}

/// The refusals of an application can gain cases without a version, so the leader may know one that this node does not.
fn undecodable(outcome: &EncodedOutcome, is_application: bool) -> Problem {
    if is_application && matches!(outcome, EncodedOutcome::Refusal(_)) {
        return NOT_FINALIZED.because(
            "The request was refused for a reason that only another version of the program knows. Upgrade all nodes.",
        );
    }
    UNREADABLE
        .because("The answer of an entity cannot be decoded: it is corrupt, or of a later release.")
}
