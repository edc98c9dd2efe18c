//! Sessions: the connections that an actor has admitted to its channel.
//!
//! The actor keeps its sessions in a table, and appends its messages to them to a stream. So they move with it, and
//! reach each node once and in order. Its node holds a session under a [lease].
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]

pub mod lease;

use std::any::TypeId;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::call::{EncodedCommand, StoredProblem};
use crate::limits::SCAN_ROWS_MAX;
use crate::operation::StepRequest;
use crate::system::{SystemCommand, SystemRow};
use crate::tables::TableSet;
use crate::transaction::{EntityRowType, ScanOrder, Transaction};
use crate::{
    Caller, Context, Data, Entity, EntityAddress, Id, KeyRange, Problem, ProblemClass, Refusal,
    Release, Stream, Table, Time, data, streams, tables,
};
use lease::TrackSession;

/// The client's message is not of the type that the actor takes.
pub const MESSAGE_INVALID: ProblemClass =
    ProblemClass { status: 422, code: "session_message_invalid" };

/// The client's message has come after the end of its session.
pub const SESSION_CLOSED: ProblemClass = ProblemClass { status: 410, code: "session_closed" };

/// How long messages are kept after the last session has ended: longer than a node waits for those that it has missed.
const KEEP: Duration = Duration::from_mins(1);

/// The name of the timer that removes them.
const SWEEP_TIMER: &str = "sessions.sweep";

/// The handlers of an actor that clients connect to. It has `sessions` in its `#[actor]`, and
/// [`Service::sessions`](crate::Service::sessions) gives it a channel. Each of them is a transaction, as a command is.
pub trait Sessions: Entity {
    /// What a client sends, as JSON.
    type Incoming: DeserializeOwned + JsonSchema;
    /// What a client gets, as JSON.
    type Outgoing: JsonSchema + Serialize;

    /// A client subscribes. Its session is open already, so it gets what this handler sends.
    ///
    /// # Errors
    ///
    /// A problem refuses the client, and changes nothing.
    fn connected(&mut self, cx: &mut Context<'_, Self>, session: Session) -> Result<(), Problem>;

    /// A client has sent a message. Those of one session come in order.
    ///
    /// # Errors
    ///
    /// A problem refuses the message, and changes nothing. The session stays open.
    fn received(
        &mut self,
        cx: &mut Context<'_, Self>,
        session: Session,
        message: Self::Incoming,
    ) -> Result<(), Problem>;

    /// A session has ended. This runs once for each that was admitted, unless the actor is deleted first. If it exceeds a
    /// limit, the end is a dead letter, and the session counts as open until an operator retries that.
    fn left(&mut self, cx: &mut Context<'_, Self>, session: Session, cause: LeaveCause);
}

/// One subscription of a connection to an actor.
#[data(json)]
pub struct Session {
    /// Names it. Knowing it gives a client no rights.
    pub id: Id,
    /// The client.
    pub caller: Caller,
    /// When it was admitted.
    pub opened_at: Time,
}

/// Why a session has ended.
#[data(json)]
#[derive(Copy)]
pub enum LeaveCause {
    /// The client has unsubscribed, or its connection has ended.
    Left,
    /// The actor has closed it.
    Closed,
    /// Its node has not been heard for [`lease::LEASE_TTL`].
    Lost,
}

/// The command behind the handlers of [`Sessions`].
#[data(json)]
pub enum SessionCommand {
    /// Opens a session for the caller. Without a lease it lasts until it is closed.
    Open { session: Id, lease: Option<Id> },
    /// Passes on a message of the client.
    Receive { session: Id, json: String },
    /// Ends a session, unless it has ended.
    Close { session: Id, cause: LeaveCause },
    /// Timer: removes the messages, if there is no session.
    Sweep,
}

/// The problem with which a handler of [`Sessions`] has refused.
#[data(json)]
pub struct SessionRefusal(pub StoredProblem);

/// What the nodes of an actor's sessions get.
#[data(json)]
pub enum SessionEvent {
    /// A session gets the messages that follow.
    Opened { session: Id },
    /// A message to one session, or to all.
    Message { to: Option<Id>, json: String },
    /// A session has ended, or all have. Unless that is final, the client subscribes again.
    Closed { session: Option<Id>, is_final: bool },
}

tables! {
    /// The sessions of an actor.
    254: pub OpenSessions "sessions": Id => Session;
}

streams! {
    /// The latest events of an actor's sessions, for nodes that have missed some.
    255: pub SessionEvents "session_events": [SessionEvent; SCAN_ROWS_MAX as u64];
}

impl Refusal for SessionRefusal {
    const PROBLEMS: &'static [ProblemClass] = &[MESSAGE_INVALID, SESSION_CLOSED];

    fn problem(&self) -> Problem {
        self.0.clone().into()
    }
}

impl SessionCommand {
    /// Its tag among the commands of an actor.
    pub const TAG: u16 = SystemCommand::TAG - 1;

    /// The request that sends it to an actor.
    pub fn request(&self, to: EntityAddress) -> StepRequest {
        StepRequest { to, tag: Self::TAG, body: self.encoded(Release::NEWEST) }
    }

    pub(crate) fn handle<E: Sessions>(
        self,
        actor: &mut E,
        cx: &mut Context<'_, E>,
    ) -> Result<(), Problem> {
        match self {
            Self::Open { session: id, lease } => {
                let session = Session { id, caller: cx.caller().clone(), opened_at: cx.now() };
                cx.put::<OpenSessions>(&id, &session);
                cx.append::<SessionEvents>(&SessionEvent::Opened { session: id });
                cx.send_many(lease, &TrackSession { session: id });
                actor.connected(cx, session)?;
            }
            Self::Receive { session, json } => {
                let closed = || SESSION_CLOSED.because("The session has ended. Subscribe again.");
                let session = cx.session(session).ok_or_else(closed)?;
                let message = serde_json::from_str(&json).map_err(|error| {
                    MESSAGE_INVALID.because(format!("The actor takes no such message: {error}."))
                })?;
                actor.received(cx, session, message)?;
            }
            Self::Close { session: id, cause } => {
                let Some(session) = cx.session(id) else { return Ok(()) };
                cx.remove::<OpenSessions>(&id);
                cx.transaction.end_sessions(Some(id), cause == LeaveCause::Closed);
                actor.left(cx, session, cause);
            }
            Self::Sweep if cx.transaction.has_sessions() => {}
            Self::Sweep => _ = cx.forget::<SessionEvents>(SCAN_ROWS_MAX),
        }
        Ok(())
    }
}

impl<E: Sessions> Context<'_, E> {
    /// An open session of this actor.
    pub fn session(&self, id: Id) -> Option<Session> {
        self.get::<OpenSessions>(&id)
    }

    /// The open sessions of this actor.
    pub fn sessions(&self) -> impl Iterator<Item = Session> {
        self.rows::<OpenSessions>(KeyRange::all()).map(|it| it.1)
    }

    /// Sends a message to one session, once this has committed. Returns whether the session is open.
    pub fn send_to(&mut self, session: Id, message: &E::Outgoing) -> bool {
        let is_open = self.session(session).is_some();
        if is_open {
            self.append::<SessionEvents>(&SessionEvent::message(Some(session), message));
        }
        is_open
    }

    /// Sends a message to all sessions, once this has committed.
    pub fn send_to_all(&mut self, message: &E::Outgoing) {
        if self.transaction.has_sessions() {
            self.append::<SessionEvents>(&SessionEvent::message(None, message));
        }
    }

    /// As [`Context::send_to_all`], without storing the message. It is lost if the actor moves at that moment, so use it
    /// for values that the next one replaces, such as a position.
    pub fn broadcast(&mut self, message: &E::Outgoing) {
        self.append_transient::<SessionEvents>(&SessionEvent::message(None, message));
    }

    /// Ends a session in a later transaction, which calls [`Sessions::left`]. Its client first gets the messages so far,
    /// and does not subscribe again by itself.
    pub fn close(&mut self, session: Id) {
        let own = EntityAddress { kind: E::TAG, key: self.key_bytes().to_vec() };
        self.send_request(
            SessionCommand::Close { session, cause: LeaveCause::Closed }.request(own),
        );
    }
}

impl SessionEvent {
    fn message(to: Option<Id>, message: &impl Serialize) -> Self {
        let json = serde_json::to_string(message).expect("the keys of a JSON object are texts");
        Self::Message { to, json }
    }
}

/// Whether a kind has `sessions` in its `#[actor]`.
pub(crate) fn is_declared<E: Entity>() -> bool {
    E::Tables::includes(TypeId::of::<OpenSessions>())
}

impl Transaction<'_> {
    fn has_sessions(&self) -> bool {
        let [from, to] = [0, 1].map(|it| vec![EntityRowType::Row as u8, OpenSessions::TAG + it]);
        !self.scan(from, to, ScanOrder::Up, 1).is_empty()
    }

    /// Whether a session is open, or has ended so recently that its node may still read its events.
    pub(crate) fn has_listeners(&self) -> bool {
        self.has_sessions()
            || self.timer_at(&SystemRow::Timer.key(SWEEP_TIMER.as_bytes())).is_some()
    }

    /// Tells the nodes that a session has ended, or that all have.
    pub(crate) fn end_sessions(&mut self, session: Option<Id>, is_final: bool) {
        let release = self.release();
        let closed = SessionEvent::Closed { session, is_final }.encoded(release);
        self.append(SessionEvents::TAG, SessionEvents::ITEMS_MAX, closed, None);
        if !self.has_sessions() {
            let body = SessionCommand::Sweep.encoded(release).into();
            let command = EncodedCommand { tag: SessionCommand::TAG, body };
            let timer = |id| SystemCommand::Timer { name: SWEEP_TIMER.to_owned(), id, command };
            self.set_timer(SystemRow::Timer.key(SWEEP_TIMER.as_bytes()), self.now() + KEEP, timer);
        }
    }
}
