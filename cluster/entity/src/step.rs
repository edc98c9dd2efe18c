//! Steps of an operation: its requests to the gateway, and their results.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::time::Duration;

use bytes::Bytes;

use crate::operation::MISPLACED;
use crate::registry::Outcome;
use crate::{Address, Id, Operating, Stop};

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
    /// Answers to queries of [`Caller::Anyone`](crate::Caller::Anyone), each at most a second old.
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
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
    pub fn hash_password(&mut self, password: &str) -> Result<String, Stop> {
        let Done::Hash(hash) = self.step(|| Step::HashPassword(password.to_owned()))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(hash.clone())
    }

    /// Whether `password` has `hash`. Takes as long and says no when there is no hash.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
    pub fn verify_password(&mut self, password: &str, hash: Option<&str>) -> Result<bool, Stop> {
        let step = || Step::VerifyPassword {
            password: password.to_owned(),
            hash: hash.map(ToOwned::to_owned),
        };
        let Done::Verified(verified) = self.step(step)? else { unreachable!("{MISPLACED}") };
        Ok(*verified)
    }

    /// 32 bytes that cannot be guessed.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
    pub fn secret(&mut self) -> Result<[u8; 32], Stop> {
        let Done::Secret(secret) = self.step(|| Step::Secret)? else { unreachable!("{MISPLACED}") };
        Ok(*secret)
    }

    /// Signs a text, such as an address that is valid for some time. Every node of the cluster can check it; nobody else
    /// can make it. Letters and digits, the same for the same text.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
    pub fn sign(&mut self, text: &str) -> Result<String, Stop> {
        let Done::Signature(signature) = self.step(|| Step::Sign(text.to_owned()))? else {
            unreachable!("{MISPLACED}")
        };
        Ok(signature.clone())
    }

    /// Sleeps for a duration.
    ///
    /// # Errors
    ///
    /// [`Stop::Suspended`]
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
