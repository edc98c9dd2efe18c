//! Clients with sessions, in a [`TestCluster`].

use entity::registry::EncodedOutcome;
use entity::session::{
    LeaveCause, SessionCommand, SessionEvent, SessionEvents, SessionRefusal, Sessions,
};
use entity::{EntityAddress, Id, Key, Problem, Stream};
use serde::Serialize;
use serde::de::DeserializeOwned;
use workload::Call;

use super::TestCluster;
use super::history::value;

/// A client that an actor has admitted.
#[derive(Debug)]
pub struct TestSession<E> {
    /// The id of its session.
    pub id: Id,
    /// A call to its actor, by its caller.
    call: Call,
    /// How many of its messages it has taken.
    taken: usize,
    actor: std::marker::PhantomData<E>,
}

impl TestCluster {
    /// Opens a session with an actor.
    ///
    /// # Errors
    ///
    /// The problem with which the actor refuses.
    #[track_caller]
    pub fn connect<E: Sessions>(&mut self, key: &E::Key) -> Result<TestSession<E>, Problem> {
        let id = Id::random(self.now(), self.rng.draw());
        let open = SessionCommand::Open { session: id, lease: None };
        let request = open.request(EntityAddress { kind: E::TAG, key: key.to_bytes() });
        let call = Call::of(request, &self.caller, true);
        let session = TestSession { id, call, taken: 0, actor: std::marker::PhantomData };
        session.command(self, &open).map(|()| session)
    }
}

impl<E: Sessions> TestSession<E> {
    /// Sends a message to the actor.
    ///
    /// # Errors
    ///
    /// The problem with which the actor refuses.
    #[track_caller]
    pub fn send(&self, cluster: &mut TestCluster, message: &E::Incoming) -> Result<(), Problem>
    where
        E::Incoming: Serialize,
    {
        let json = serde_json::to_string(message).expect("it has a JSON form");
        self.command(cluster, &SessionCommand::Receive { session: self.id, json })
    }

    /// Takes the messages that it has got since the last call.
    pub fn take(&mut self, cluster: &TestCluster) -> Vec<E::Outgoing>
    where
        E::Outgoing: DeserializeOwned,
    {
        let (id, runs) = (self.id, cluster.journal.steps().filter(|it| it.call.to == self.call.to));
        let items = runs.flat_map(|it| &it.output.items).filter(|it| it.0 == SessionEvents::TAG);
        let is_own = |to: &Option<Id>| to.is_none_or(|it| it == id);
        let events = items
            .map(|it| value::<SessionEvent>(&it.1))
            .skip_while(|it| *it != SessionEvent::Opened { session: id })
            .take_while(
                |it| !matches!(it, SessionEvent::Closed { session, .. } if is_own(session)),
            );
        let messages = events.filter_map(|event| {
            let SessionEvent::Message { to, json } = event else { return None };
            is_own(&to).then(|| serde_json::from_str(&json).expect("it reads its own JSON"))
        });
        let messages: Vec<_> = messages.skip(self.taken).collect();
        self.taken += messages.len();
        messages
    }

    /// Ends the session, as when its client unsubscribes.
    #[track_caller]
    pub fn leave(&self, cluster: &mut TestCluster) {
        let close = SessionCommand::Close { session: self.id, cause: LeaveCause::Left };
        self.command(cluster, &close).expect("no actor refuses an end");
    }

    #[track_caller]
    fn command(&self, cluster: &mut TestCluster, command: &SessionCommand) -> Result<(), Problem> {
        match cluster.send(&Call::of(
            command.request(self.call.to.clone()),
            &self.call.caller,
            true,
        )) {
            EncodedOutcome::Reply(_) => Ok(()),
            EncodedOutcome::Refusal(bytes) => Err(value::<SessionRefusal>(&bytes).into()),
        }
    }
}
