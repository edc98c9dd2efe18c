//! Purge log entity: the latest purges, as a stream that every node follows.

use entity::builtin::prelude::*;

/// Names the entity, of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct PurgeLogId(pub u8);

entity::key! { PurgeLogId(u8) }

impl PurgeLogId {
    pub const ONLY: Self = Self(0);
}

/// Longest address, and longest tag, in bytes.
pub const TARGET_BYTES_MAX: usize = 2_048;

/// Most purges that are kept. A node that has missed more drops everything.
pub const PURGES_MAX: u64 = 1_024;

/// Most purges in the answer to [`ListPurges`].
pub const LISTED_MAX: usize = 100;

/// Drops responses from the edge caches of all nodes, within a second. Give one of the fields.
#[data(json)]
pub struct OrderPurge {
    /// Drops the responses of this address: `https://img.example.com/a.png`, at most 2,048 bytes.
    pub url: Option<String>,
    /// Drops the responses with this tag in `Cache-Tag` or `Surrogate-Key`, at most 2,048 bytes.
    pub tag: Option<String>,
    /// Drops all responses.
    #[serde(default)]
    pub all: bool,
}

/// The latest purges.
#[data(json)]
pub struct PurgeList {
    /// At most [`LISTED_MAX`], the latest first.
    pub items: Vec<Purge>,
}

/// A purge that was ordered.
#[data(json)]
pub struct Purge {
    /// When.
    pub created_at: Time,
    /// What is dropped.
    pub target: Target,
}

/// What is dropped.
#[data(json)]
pub enum Target {
    /// The responses of an address, at most [`TARGET_BYTES_MAX`].
    Url(String),
    /// The responses with a tag, at most [`TARGET_BYTES_MAX`].
    Tag(String),
    /// All responses.
    All,
}

refusals! {
    /// Why nothing is purged.
    pub PurgeError {
        Target => 422 "purge_target" "Give one of `url`, `tag` and `all`: {{\"tag\": \"news\"}}.",
        Size { bytes: u64 } => 422 "purge_size" "The address or tag has {bytes} bytes; use 1 to {TARGET_BYTES_MAX}.",
        Url => 422 "purge_url" "The address begins with http://, https:// or a slash.",
    }
}

/// The latest purges; all of it is in a stream.
#[data]
#[derive(Default)]
pub struct PurgeLog {}

streams! {
    /// The purges in the order in which they were ordered.
    1: pub Purges "purges": [Purge; PURGES_MAX];
}

#[actor("purges.log", key = PurgeLogId, streams(Purges))]
impl PurgeLog {
    #[command(1, frees_space)]
    fn order_purge(&mut self, order: OrderPurge, cx: &mut Context) -> Result<(), PurgeError> {
        let target = order.target()?;
        cx.append::<Purges>(&Purge { created_at: cx.now(), target });
        Ok(())
    }

    /// Asks for the latest purges.
    #[query(1, json)]
    fn list_purges(&self, cx: &Context) -> PurgeList {
        let purges = cx.read_back::<Purges>(Offset(u64::MAX), LISTED_MAX);
        PurgeList { items: purges.into_iter().map(|(_, purge)| purge).collect() }
    }
}

impl OrderPurge {
    /// Drops the responses with a tag.
    pub fn tag(tag: String) -> Self {
        Self { url: None, tag: Some(tag), all: false }
    }

    fn target(self) -> Result<Target, PurgeError> {
        let target = match self {
            Self { url: Some(url), tag: None, all: false } => Target::Url(url),
            Self { url: None, tag: Some(tag), all: false } => Target::Tag(tag),
            Self { url: None, tag: None, all: true } => return Ok(Target::All),
            Self { .. } => return Err(PurgeError::Target),
        };
        let (Target::Url(text) | Target::Tag(text)) = &target else { return Ok(target) };
        if !(1..=TARGET_BYTES_MAX).contains(&text.len()) {
            return Err(PurgeError::Size { bytes: text.len() as u64 });
        }
        let is_url = ["http://", "https://", "/"].iter().any(|it| text.starts_with(it));
        if matches!(target, Target::Url(_)) && !is_url {
            return Err(PurgeError::Url);
        }
        Ok(target)
    }
}
