//! Checkpoints: the steps that an operation has taken since its last command, stored with the reply to its next one.

use bytes::Bytes;
use cluster::request::CHECKPOINT_BYTES_MAX;
use entity::digest::{DIGEST_BYTES, sha256};
use entity::operation::{Done, Request, Step};
use entity::registry::Outcome;
use entity::{Data, Id, Release, data};

/// What one attempt of a request stores under one of its names.
#[data(secret)]
pub(crate) struct Checkpoint {
    /// Random, so that the shard tells the retries of one attempt from another attempt.
    pub(crate) attempt: u64,
    /// In the first checkpoint of a request: the digest of its token.
    pub(crate) token: Option<[u8; DIGEST_BYTES]>,
    pub(crate) steps: Vec<StoredStep>,
    /// Whether the operation ends behind these steps.
    pub(crate) is_last: bool,
}

/// A step with its result.
#[data(secret)]
pub(crate) struct StoredStep {
    /// The [`signature`] of the step.
    pub(crate) signature: u64,
    pub(crate) result: StepResult,
}

/// The result of a step. The first variants are those of [`Done`].
#[data(secret)]
pub(crate) enum StepResult {
    Answers(Vec<StoredOutcome>),
    Reached(Vec<Option<StoredOutcome>>),
    Viewed(Option<Vec<u8>>),
    Outcome(StoredOutcome),
    Hash(String),
    Verified(bool),
    Secret([u8; 32]),
    Request(Id),
    Signature(String),
    Paused,
    Unsupported,
    /// The step has ended the request with this refusal: the write check has rejected the draft, or a limit is exceeded.
    Refused(String),
    /// The digest of a result that was too long to be stored.
    TooLong([u8; DIGEST_BYTES]),
    /// The step is the command that the checkpoint is stored with.
    ThisCommand,
    /// The step is a command that goes to another slot, under the next name.
    NextCommand,
}

/// An [`Outcome`].
#[data(secret)]
pub(crate) struct StoredOutcome {
    is_refusal: bool,
    bytes: Vec<u8>,
}

impl Checkpoint {
    /// Encodes it in at most [`CHECKPOINT_BYTES_MAX`] bytes. To that end the longest results give way to their digests.
    pub(crate) fn into_bytes(mut self) -> Bytes {
        let mut bytes = self.encoded(Release::NEWEST);
        for _ in 0..self.steps.len() {
            if bytes.len() <= CHECKPOINT_BYTES_MAX {
                break;
            }
            let results = self.steps.iter_mut().map(|it| &mut it.result);
            let longest = results.max_by_key(|it| it.encoded(Release::NEWEST).len());
            let longest = longest.expect("there are steps");
            *longest = StepResult::TooLong(longest.digest());
            bytes = self.encoded(Release::NEWEST);
        }
        bytes
    }
}

impl StepResult {
    pub(crate) fn of(done: &Done) -> Self {
        match done {
            Done::Answers(all) => Self::Answers(all.iter().map(StoredOutcome::of).collect()),
            Done::Reached(all) => {
                Self::Reached(all.iter().map(|it| it.as_ref().map(StoredOutcome::of)).collect())
            }
            Done::Viewed(answer) => Self::Viewed(answer.as_deref().map(<[u8]>::to_vec)),
            Done::Outcome(outcome) => Self::Outcome(StoredOutcome::of(outcome)),
            Done::Hash(hash) => Self::Hash(hash.clone()),
            Done::Verified(is_verified) => Self::Verified(*is_verified),
            Done::Secret(secret) => Self::Secret(*secret),
            Done::Request(id) => Self::Request(*id),
            Done::Signature(signature) => Self::Signature(signature.clone()),
            Done::Paused => Self::Paused,
            Done::Unsupported => Self::Unsupported,
        }
    }

    /// The result as an operation gets it. The error is a result that is no [`Done`].
    pub(crate) fn into_done(self) -> Result<Done, Self> {
        Ok(match self {
            Self::Answers(all) => Done::Answers(all.into_iter().map(Into::into).collect()),
            Self::Reached(all) => {
                Done::Reached(all.into_iter().map(|it| it.map(Into::into)).collect())
            }
            Self::Viewed(answer) => Done::Viewed(answer.map(Into::into)),
            Self::Outcome(outcome) => Done::Outcome(outcome.into()),
            Self::Hash(hash) => Done::Hash(hash),
            Self::Verified(is_verified) => Done::Verified(is_verified),
            Self::Secret(secret) => Done::Secret(secret),
            Self::Request(id) => Done::Request(id),
            Self::Signature(signature) => Done::Signature(signature),
            Self::Paused => Done::Paused,
            Self::Unsupported => Done::Unsupported,
            Self::Refused(_) | Self::TooLong(_) | Self::ThisCommand | Self::NextCommand => {
                return Err(self);
            }
        })
    }

    pub(crate) fn digest(&self) -> [u8; DIGEST_BYTES] {
        sha256(&self.encoded(Release::NEWEST))
    }
}

impl StoredOutcome {
    fn of(outcome: &Outcome) -> Self {
        Self { is_refusal: matches!(outcome, Outcome::Refusal(_)), bytes: outcome.bytes().to_vec() }
    }
}

impl From<StoredOutcome> for Outcome {
    fn from(StoredOutcome { is_refusal, bytes }: StoredOutcome) -> Self {
        if is_refusal { Self::Refusal(bytes.into()) } else { Self::Reply(bytes.into()) }
    }
}

/// Identifies a step, so that a repeat gets a stored result only for the same question. A question may hold a credential
/// from a header, which the fingerprint of the request does not cover.
///
/// Of a command only target and tag count. Its body may have what differs between attempts, such as the id of an upload.
pub(crate) fn signature(step: &Step) -> u64 {
    let mut bytes = Vec::with_capacity(128);
    let mut add = |part: &[u8]| {
        bytes.extend_from_slice(&(part.len() as u64).to_be_bytes());
        bytes.extend_from_slice(part);
    };
    let (kind, requests): (u8, &[Request]) = match step {
        Step::Ask(all) => (1, all),
        Step::AskAs(account, all) => {
            add(&account.0.to_be_bytes());
            (2, all)
        }
        Step::AskRecent(all) => (3, all),
        Step::AskRecentAsCaller(all) => (4, all),
        Step::AskReachable(all) => (5, all),
        Step::AskView(view, question) => {
            add(view.as_bytes());
            add(question);
            (6, &[])
        }
        Step::Call(request) => (7, std::slice::from_ref(request)),
        Step::HashPassword(password) => {
            add(password.as_bytes());
            (8, &[])
        }
        Step::VerifyPassword { password, hash } => {
            add(password.as_bytes());
            add(hash.as_deref().unwrap_or_default().as_bytes());
            (9, &[])
        }
        Step::Secret => (10, &[]),
        Step::Request => (11, &[]),
        Step::Sign(text) => {
            add(text.as_bytes());
            (12, &[])
        }
        Step::Pause(_) => (13, &[]),
    };
    add(&[kind]);
    for Request { to, tag, body } in requests {
        add(&to.kind.to_be_bytes());
        add(&to.key);
        add(&tag.to_be_bytes());
        if !matches!(step, Step::Call(_)) {
            add(body);
        }
    }
    u64::from_be_bytes(*sha256(&bytes).first_chunk().expect("a digest has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use entity::Address;
    use entity::digest::hex;

    use super::*;

    fn checkpoint(results: impl IntoIterator<Item = StepResult>) -> Checkpoint {
        let steps = results.into_iter().map(|result| StoredStep { signature: 5, result }).collect();
        Checkpoint { attempt: 7, token: None, steps, is_last: true }
    }

    fn answer(bytes: usize) -> Done {
        Done::Answers(vec![Outcome::Refusal(vec![9; bytes].into())])
    }

    fn request(key: u8, tag: u16, body: &'static [u8]) -> Request {
        Request { to: Address { kind: 1, key: vec![key] }, tag, body: Bytes::from_static(body) }
    }

    #[test]
    fn stored_bytes_do_not_change() {
        let bytes = checkpoint([StepResult::of(&answer(1)), StepResult::NextCommand]).into_bytes();
        let found = (hex(&sha256(&bytes)[..8]), signature(&Step::Ask(vec![request(1, 2, b"a")])));
        assert_eq!(found, ("bb047eb8ce9ed241".to_owned(), 15_767_902_221_229_253_279));
    }

    #[test]
    fn only_the_longest_results_give_way() {
        let [short, long, longest] = [10, 20_000, 21_000].map(|it| StepResult::of(&answer(it)));
        let omitted = StepResult::TooLong(longest.digest());
        let bytes = checkpoint([short.clone(), longest, long.clone()]).into_bytes();
        assert_eq!(Checkpoint::decode(&bytes), Ok(checkpoint([short, omitted, long.clone()])));
        let bytes = checkpoint(vec![long; entity::operation::STEPS_MAX]).into_bytes();
        assert!(bytes.len() <= CHECKPOINT_BYTES_MAX, "{}", bytes.len());
    }

    #[test]
    fn signatures_tell_steps_apart() {
        let ask = |key, tag, body| Step::Ask(vec![request(key, tag, body)]);
        let call = |key, tag, body| Step::Call(request(key, tag, body));
        let steps = [
            ask(1, 1, b"a"),
            ask(2, 1, b"a"),
            ask(1, 2, b"a"),
            ask(1, 1, b"b"),
            call(1, 1, b"a"),
            call(2, 1, b"a"),
            call(1, 2, b"a"),
            Step::Secret,
            Step::Request,
        ];
        let all: std::collections::BTreeSet<_> = steps.iter().map(signature).collect();
        assert_eq!(all.len(), steps.len());
        assert_eq!(signature(&call(1, 1, b"a")), signature(&call(1, 1, b"b")));
    }
}
