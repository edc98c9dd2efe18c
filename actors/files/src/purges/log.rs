//! Purge log entity: the latest purges, as a stream that every node follows.

use entity::builtin::prelude::*;

use crate::purges::types::{
    LISTED_MAX, OrderPurge, PURGES_MAX, Purge, PurgeError, PurgeList, PurgeLogId, TARGET_BYTES_MAX,
    Target,
};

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
