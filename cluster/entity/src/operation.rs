//! Operations: requests from outside, as plain functions over many entities.
//!
//! An operation asks and calls entities and computes an answer. It is a synchronous function: where
//! it needs an answer that is not there yet, it stops ([`Stop::Suspended`], carried by `?`), the gateway
//! performs the [`Step`], and the function runs again from the start with one answer more. So it has
//! neither `await` nor state of its own, and must be a pure function of what it is told. Steps that need no waiting
//! are done in place, by a [`Performer`].

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::time::Duration;

use bytes::Bytes;

use crate::gather::{Gather, Gathered};
use crate::kind::{Form, Kind};
use crate::registry::Outcome;
use crate::release::encoded_request;
use crate::{
    Address, Caller, Command, Data, Id, Key, MaybeNew, Problem, ProblemClass, Query, Refusal,
    Release,
};

/// Most steps of one operation. More indicate an endless loop.
pub const STEPS_MAX: usize = 64;

/// Most entities asked in one step.
pub const ASKED_MAX: usize = 1_000;

/// A request from outside that concerns more than one command to one entity.
pub trait Operation: Form + Clone + Send + Sync + 'static {
    /// Its response.
    type Reply: Form;

    /// Every problem that it can yield, besides those of the gateway itself.
    fn problems() -> Vec<ProblemClass>;

    /// Runs from the start; see the module.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`] while a step is pending, or a refusal.
    fn run(&self, cx: &mut Operating<'_>) -> Result<Self::Reply, Stop>;
}

/// Why an operation ended without a reply.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Stop {
    /// A step has to be performed first.
    Suspended,
    /// It was refused.
    Refused(Problem),
}

impl<R: Refusal> From<R> for Stop {
    fn from(refusal: R) -> Self {
        Self::Refused(refusal.problem())
    }
}

/// What a broken driver of operations is told when it panics.
const MISPLACED: &str = "every step is done in its own way";

/// The results of one query to many entities.
pub type Answers<Q> = Vec<Result<<Q as Query>::Reply, <Q as Query>::Error>>;

/// Answers of many entities, with `None` for each that timed out.
pub type ReachableAnswers<Q> = Vec<Option<Result<<Q as Query>::Reply, <Q as Query>::Error>>>;

/// The context of an operation.
#[derive(Debug)]
#[doc(alias("OperationContext"))]
pub struct Operating<'a> {
    caller: &'a Caller,
    done: &'a [Done],
    release: Release,
    performer: Option<&'a dyn Performer>,
    next: Option<Step>,
    is_suspended: bool,
    is_unsupported: bool,
    gathered: Vec<Gathered>,
    pub(crate) asks_as: Option<Id>,
}

impl<'a> Operating<'a> {
    /// Begins a run with the results of the previous run's steps.
    pub fn new(caller: &'a Caller, done: &'a [Done]) -> Self {
        let (performer, next, is_suspended, is_unsupported, gathered, asks_as) = Default::default();
        let release = Release::NEWEST;
        Self {
            caller,
            done,
            release,
            performer,
            next,
            is_suspended,
            is_unsupported,
            gathered,
            asks_as,
        }
    }

    /// Sets the release that decides whether [new](MaybeNew) commands and queries are supported; by default they are.
    /// All runs of one request need the same.
    #[must_use]
    pub fn with_release(self, release: Release) -> Self {
        Self { release, ..self }
    }

    /// Hands all new steps to a performer, and none to [`Operating::into_step`].
    #[must_use]
    pub fn with_performer(self, performer: &'a dyn Performer) -> Self {
        Self { performer: Some(performer), ..self }
    }

    /// The step that a suspended run asked for. None if it cannot go on without one that was [`Done::Unsupported`].
    pub fn into_step(self) -> Option<Step> {
        self.next
    }

    /// The mergeable commands of this run. They count only if the run has replied or refused.
    pub fn into_gathered(self) -> Vec<Gathered> {
        self.gathered
    }

    /// The sender of the request.
    pub fn caller(&self) -> &Caller {
        self.caller
    }

    /// The account of the caller.
    ///
    /// # Errors
    ///
    /// Refuses callers without an account.
    pub fn account(&self) -> Result<Id, Stop> {
        match self.caller {
            Caller::Account(account) => Ok(*account),
            Caller::Anyone | Caller::Operator | Caller::Entity(_) | Caller::Itself => {
                Err(Stop::Refused(NO_ACCOUNT.because("Send the token of an account.")))
            }
        }
    }

    /// An id for something new. A repeat under the same `Idempotency-Key` gets the same one, with the
    /// time of the first attempt in it.
    pub fn request(&mut self) -> Result<Id, Stop> {
        let Done::Request(id) = self.step(|| Step::Request)? else { unreachable!("{MISPLACED}") };
        Ok(*id)
    }

    /// Runs steps whose queries or commands are new in this release. On `None` the operation does what the previous
    /// release did.
    ///
    /// A type that is [marked as new](MaybeNew) is unsupported until the cluster is finalized, and in every repeat of a
    /// request that began before. Any other is unsupported while a node of the previous release leads its shard. Send no
    /// other command in the place of such a one, because a repeat may meet a new leader, and both would take effect.
    ///
    /// # Errors
    ///
    /// Those of `steps`.
    pub fn if_supported<T>(
        &mut self,
        steps: impl FnOnce(&mut Self) -> Result<T, Stop>,
    ) -> Result<Option<T>, Stop> {
        let result = steps(self);
        if std::mem::take(&mut self.is_unsupported) { Ok(None) } else { result.map(Some) }
    }

    /// Is unsupported where a call of `T` would be: for a command that is sent indirectly, as the step of a saga.
    pub fn require<T: MaybeNew>(&mut self) -> Result<(), Stop> {
        self.check_supported(T::IS_NEW)
    }

    /// Refuses a new command, query or route until the cluster is finalized. That takes no step.
    pub(crate) fn check_supported(&mut self, is_new: bool) -> Result<(), Stop> {
        if self.release.supports(is_new) {
            return Ok(());
        }
        if self.is_suspended {
            return Err(Stop::Suspended);
        }
        self.is_unsupported = true;
        Err(Stop::Refused(not_finalized()))
    }

    /// Asks one entity. To see what has changed since an earlier step, [pause](Self::pause) in between.
    ///
    /// # Errors
    ///
    /// [`Stop`]; the entity's own refusal is the inner result.
    pub fn ask<Q: Query>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Result<Q::Reply, Q::Error>, Stop> {
        self.require::<Q>()?;
        self.ask_one(request::<Q::Kind, _>(of, Q::TAG, query)).and_then(try_decode)
    }

    /// As [`Operating::ask`], for a query that is encoded already.
    pub fn ask_one(&mut self, request: Request) -> Result<&'a Outcome, Stop> {
        Ok(self.answers(vec![request], Step::Ask)?.last().expect("one answer for each question"))
    }

    /// Asks many entities at once: one message for each shard among them.
    ///
    /// # Errors
    ///
    /// As [`Operating::ask`].
    ///
    /// # Panics
    ///
    /// Above [`ASKED_MAX`] queries: the caller has to send them in pages.
    pub fn ask_many<Q: Query>(
        &mut self,
        questions: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
    ) -> Result<Answers<Q>, Stop> {
        self.questions(questions, Step::Ask)
    }

    /// Queries many entities through the read cache: an answer may be up to a second old, and is usually free. All
    /// callers share the cache, so the entities see [`Caller::Anyone`].
    ///
    /// # Errors
    ///
    /// As [`Operating::ask`].
    ///
    /// # Panics
    ///
    /// As [`Operating::ask_many`].
    pub fn ask_many_recent<Q: Query>(
        &mut self,
        questions: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
    ) -> Result<Answers<Q>, Stop> {
        self.questions(questions, Step::AskRecent)
    }

    /// Asks through the read cache for an answer that depends on the caller. It is kept for each caller apart.
    pub fn ask_recent_as_caller<Q: Query>(
        &mut self,
        of: <Q::Kind as Kind>::Key,
        query: Q,
    ) -> Result<Result<Q::Reply, Q::Error>, Stop> {
        Ok(self.questions([(of, query)], Step::AskRecentAsCaller)?.remove(0))
    }

    /// Sends two types of queries in one step, as [`Operating::ask_many_recent`] does.
    ///
    /// # Errors
    ///
    /// As [`Operating::ask`].
    ///
    /// # Panics
    ///
    /// As [`Operating::ask_many`], for all of them together.
    pub fn ask_both_recent<A: Query, B: Query>(
        &mut self,
        first: impl IntoIterator<Item = (<A::Kind as Kind>::Key, A)>,
        second: impl IntoIterator<Item = (<B::Kind as Kind>::Key, B)>,
    ) -> Result<(Answers<A>, Answers<B>), Stop> {
        self.both::<A, B>(requests(first), requests(second), Step::AskRecent)
    }

    /// Sends two types of queries in one step.
    ///
    /// # Errors
    ///
    /// As [`Operating::ask_both_recent`], and it panics likewise.
    pub fn ask_both<A: Query, B: Query>(
        &mut self,
        first: impl IntoIterator<Item = (<A::Kind as Kind>::Key, A)>,
        second: impl IntoIterator<Item = (<B::Kind as Kind>::Key, B)>,
    ) -> Result<(Answers<A>, Answers<B>), Stop> {
        self.both::<A, B>(requests(first), requests(second), Step::Ask)
    }

    fn both<A: Query, B: Query>(
        &mut self,
        mut asked: Vec<Request>,
        mut second: Vec<Request>,
        step: fn(Vec<Request>) -> Step,
    ) -> Result<(Answers<A>, Answers<B>), Stop> {
        self.check_supported(A::IS_NEW && !asked.is_empty() || B::IS_NEW && !second.is_empty())?;
        let middle = asked.len();
        asked.append(&mut second);
        check_count(&asked);
        let (first, second) = self.answers(asked, step)?.split_at(middle);
        Ok((decode_all(first)?, decode_all(second)?))
    }

    /// Asks many entities for an overview: an entity that does not answer within two seconds, because its shard has no leader,
    /// is `None`, and does not end the operation.
    ///
    /// # Panics
    ///
    /// As [`Operating::ask_many`].
    pub fn ask_reachable<Q: Query>(
        &mut self,
        questions: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
    ) -> Result<ReachableAnswers<Q>, Stop> {
        let asked = requests(questions);
        if asked.is_empty() {
            return Ok(Vec::new());
        }
        self.require::<Q>()?;
        let Done::Reached(answers) = self.step(|| Step::AskReachable(asked))? else {
            unreachable!("{MISPLACED}")
        };
        answers.iter().map(|it| it.as_ref().map(try_decode).transpose()).collect()
    }

    fn questions<Q: Query>(
        &mut self,
        questions: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
        step: fn(Vec<Request>) -> Step,
    ) -> Result<Answers<Q>, Stop> {
        let asked = requests(questions);
        self.check_supported(Q::IS_NEW && !asked.is_empty())?;
        self.answers(asked, step).and_then(decode_all)
    }

    /// The encoded answers to queries. An empty list takes no step.
    fn answers(
        &mut self,
        asked: Vec<Request>,
        step: fn(Vec<Request>) -> Step,
    ) -> Result<&'a [Outcome], Stop> {
        if asked.is_empty() {
            return Ok(&[]);
        }
        let step = match (step(asked), self.asks_as) {
            (Step::Ask(asked), Some(account)) => Step::AskAs(account, asked),
            (step, _) => step,
        };
        let Done::Answers(answers) = self.step(|| step)? else { unreachable!("{MISPLACED}") };
        Ok(answers)
    }

    /// Asks a view of the node. None if it is not there, is overloaded, or answers with no bytes. `question` runs once.
    pub fn ask_view<Q: Data, A: Data>(
        &mut self,
        view: &'static str,
        question: impl FnOnce() -> Q,
    ) -> Result<Option<A>, Stop> {
        let step = || Step::AskView(view, question().encoded(Release::NEWEST));
        let Done::Viewed(answer) = self.step(step)? else { unreachable!("{MISPLACED}") };
        let answer = answer.as_ref().filter(|it| !it.is_empty());
        Ok(answer.map(|it| A::decode(it).expect("encoded by this program")))
    }

    /// Sends a command to one entity. A retry of the whole request does not repeat its effect.
    ///
    /// # Errors
    ///
    /// [`Stop`]; the entity's own refusal is the inner result.
    pub fn call<C: Command>(
        &mut self,
        to: &<C::Kind as Kind>::Key,
        command: &C,
    ) -> Result<Result<C::Reply, C::Error>, Stop> {
        self.require::<C>()?;
        self.call_one(&|| request::<C::Kind, _>(to, C::TAG, command)).and_then(try_decode)
    }

    /// As [`Operating::call`], for a command that is encoded already.
    pub fn call_one(&mut self, request: &dyn Fn() -> Request) -> Result<&'a Outcome, Stop> {
        let Done::Outcome(outcome) = self.step(|| Step::Call(request()))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(outcome)
    }

    /// Sends a command within a second, merged with others to the same entity. There is no answer, and a crash of
    /// the node may lose it. It is sent even if the operation then refuses.
    pub fn gather<C: Gather>(&mut self, to: &<C::Kind as Kind>::Key, command: C) {
        if self.release.supports(C::IS_NEW) {
            self.gathered.push(Gathered::new(to, command));
        }
    }

    /// The result of a command, if it is the next step and has been performed.
    pub(crate) fn called<C: Command>(&mut self) -> Option<Result<C::Reply, C::Error>> {
        let (first, rest) = self.done.split_first().filter(|it| *it.0 != Done::Unsupported)?;
        let Done::Outcome(outcome) = first else { unreachable!("{MISPLACED}") };
        // An unknown refusal is left for `call` to report.
        let outcome = try_decode(outcome).ok()?;
        self.done = rest;
        Some(outcome)
    }

    /// The result of the next step, if it has been performed.
    pub(crate) fn step(&mut self, step: impl FnOnce() -> Step) -> Result<&'a Done, Stop> {
        if self.is_unsupported {
            return Err(Stop::Suspended);
        }
        if let Some((first, rest)) = self.done.split_first() {
            self.done = rest;
            self.is_unsupported = matches!(first, Done::Unsupported);
            return if self.is_unsupported { Err(Stop::Suspended) } else { Ok(first) };
        }
        // A run that ignores its suspension must not request further steps.
        if self.is_suspended {
            return Err(Stop::Suspended);
        }
        let done = if let Some(performer) = self.performer {
            performer.begin(step())
        } else {
            self.next = Some(step());
            None
        };
        self.is_suspended = done.is_none();
        done.ok_or(Stop::Suspended)
    }
}

/// The operation is for accounts only.
pub const NO_ACCOUNT: ProblemClass = ProblemClass { status: 401, code: "unauthenticated" };

/// The request needs a release that is not finalized.
pub const NOT_FINALIZED: ProblemClass = ProblemClass { status: 409, code: "cluster_not_finalized" };

/// The problem of a request that needs a release which is not finalized.
pub fn not_finalized() -> Problem {
    NOT_FINALIZED.because(
        "This needs a field, command or kind of the new release. Upgrade all nodes, run `finalize`, and try again.",
    )
}

fn requests<Q: Query>(
    questions: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
) -> Vec<Request> {
    // Not `collect`, which would instantiate hundreds of lines for every caller.
    let questions = questions.into_iter();
    let mut asked = Vec::with_capacity(questions.size_hint().0);
    for (of, query) in questions {
        asked.push(request::<Q::Kind, _>(&of, Q::TAG, &query));
    }
    check_count(&asked);
    asked
}

fn check_count(asked: &[Request]) {
    assert!(asked.len() <= ASKED_MAX, "{} questions in one step", asked.len());
}

fn request<K: Kind, D: Data>(to: &K::Key, tag: u16, request: &D) -> Request {
    let body = encoded_request(request);
    Request { to: Address { kind: K::TAG, key: to.to_bytes() }, tag, body }
}

fn decode_all<R: Data, E: Data>(outcomes: &[Outcome]) -> Result<Vec<Result<R, E>>, Stop> {
    outcomes.iter().map(try_decode).collect()
}

/// The refusals of an application gain cases without a version, so the leader may know one that this node does not.
fn try_decode<R: Data, E: Data>(outcome: &Outcome) -> Result<Result<R, E>, Stop> {
    if const { E::IS_APPLICATION }
        && let Outcome::Refusal(bytes) = outcome
    {
        let why = "The request was refused for a reason that only another version of the program knows. Upgrade all nodes.";
        return E::decode(bytes)
            .ok()
            .map(Err)
            .ok_or_else(|| Stop::Refused(NOT_FINALIZED.because(why)));
    }
    Ok(decode(outcome))
}

fn decode<R: Data, E: Data>(outcome: &Outcome) -> Result<R, E> {
    match outcome {
        Outcome::Reply(bytes) => Ok(R::decode(bytes).expect("encoded by the contract's entity")),
        Outcome::Refusal(bytes) => Err(E::decode(bytes).expect("encoded by the contract's entity")),
    }
}

// Steps of an operation: its requests to the gateway, and their results.

/// A request to one entity, encoded.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Request {
    /// The receiver.
    pub to: Address,
    /// Tag of the command or query.
    pub tag: u16,
    /// The encoded command or query.
    pub body: Bytes,
}

/// The next request of an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Step {
    /// Answers to queries, in this order.
    Ask(Vec<Request>),
    /// Answers to queries of an account that is not the caller.
    AskAs(Id, Vec<Request>),
    /// Answers to queries of [`Caller::Anyone`], each at most a second old.
    AskRecent(Vec<Request>),
    /// Answers to queries of the caller, each at most a second old.
    AskRecentAsCaller(Vec<Request>),
    /// Answers to queries, without those that time out.
    AskReachable(Vec<Request>),
    /// The answer of a view of the node, such as the search index: its name, and the encoded question.
    AskView(&'static str, Bytes),
    /// The outcome of a command.
    Call(Request),
    /// A salted hash of a password.
    HashPassword(String),
    /// Whether a password matches a hash. Takes as long when there is no hash.
    VerifyPassword {
        /// The password that the caller gave.
        password: String,
        /// The stored hash.
        hash: Option<String>,
    },
    /// 32 cryptographically random bytes.
    Secret,
    /// An id that a repeat of the request gets again.
    Request,
    /// The signature of a text.
    Sign(String),
    /// A sleep.
    Pause(Duration),
}

impl Operating<'_> {
    /// Has entities see an account as the caller of every later `ask`, `ask_many` and `ask_both`. Commands and
    /// other queries keep the real caller. The route must admit only those who may read all that the account can.
    pub fn ask_as(&mut self, account: Id) {
        self.asks_as = Some(account);
    }

    /// Hashes a password with argon2id and a new salt.
    pub fn hash_password(&mut self, password: &str) -> Result<String, Stop> {
        let Done::Hash(hash) = self.step(|| Step::HashPassword(password.to_owned()))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(hash.clone())
    }

    /// Whether `password` has `hash`. Takes as long and says no when there is no hash.
    pub fn verify_password(&mut self, password: &str, hash: Option<&str>) -> Result<bool, Stop> {
        let step = || Step::VerifyPassword {
            password: password.to_owned(),
            hash: hash.map(ToOwned::to_owned),
        };
        let Done::Verified(verified) = self.step(step)? else { unreachable!("{MISPLACED}") };
        Ok(*verified)
    }

    /// 32 bytes that cannot be guessed.
    pub fn secret(&mut self) -> Result<[u8; 32], Stop> {
        let Done::Secret(secret) = self.step(|| Step::Secret)? else { unreachable!("{MISPLACED}") };
        Ok(*secret)
    }

    /// Signs a text, such as an address that is valid for some time. Every node of the cluster can check it; nobody else
    /// can make it. Letters and digits, the same for the same text.
    pub fn sign(&mut self, text: &str) -> Result<String, Stop> {
        let Done::Signature(signature) = self.step(|| Step::Sign(text.to_owned()))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(signature.clone())
    }

    /// Sleeps for a duration.
    pub fn pause(&mut self, duration: Duration) -> Result<(), Stop> {
        let Done::Paused = self.step(|| Step::Pause(duration))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(())
    }
}

/// The result of a [`Step`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Done {
    /// Of [`Step::Ask`], [`Step::AskAs`], [`Step::AskRecent`] and [`Step::AskRecentAsCaller`].
    Answers(Vec<Outcome>),
    /// Of [`Step::AskReachable`].
    Reached(Vec<Option<Outcome>>),
    /// Of [`Step::AskView`]; none if the view has not answered.
    Viewed(Option<Bytes>),
    /// Of [`Step::Call`].
    Outcome(Outcome),
    /// Of [`Step::HashPassword`].
    Hash(String),
    /// Of [`Step::VerifyPassword`].
    Verified(bool),
    /// Of [`Step::Secret`].
    Secret([u8; 32]),
    /// Of [`Step::Request`].
    Request(Id),
    /// Of [`Step::Sign`].
    Signature(String),
    /// Of [`Step::Pause`].
    Paused,
    /// Of any step, during an upgrade: a node of the previous release does not know its query or command.
    Unsupported,
}

/// Performs the steps of a running operation.
pub trait Performer: Debug + RefUnwindSafe + Sync {
    /// Begins a step, and returns its result if that is there at once. Otherwise the operation is suspended.
    fn begin(&self, step: Step) -> Option<&Done>;
}
