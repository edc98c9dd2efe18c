//! Purge log entity: the latest purges, as a stream that every node follows.

use entity::registry::Items;
use entity::{Answer, Context, Entity, Handle, Never, Offset, Stream, data};

use crate::purges::api::{
    LISTED_MAX, ListPurges, OrderPurge, PURGES_MAX, Purge, PurgeError, PurgeList, PurgeLogs,
    TARGET_BYTES_MAX, Target,
};

/// The latest purges; all of it is in a stream.
#[data]
#[derive(Default)]
pub struct PurgeLog {}

impl Entity for PurgeLog {
    type Kind = PurgeLogs;
    type Tables = (Items<Purges>,);
}

/// The purges in the order in which they were ordered.
pub enum Purges {}

impl Stream for Purges {
    const NAME: &'static str = "purges";
    const TAG: u8 = 1;
    const ITEMS_MAX: u64 = PURGES_MAX;
    type Item = Purge;
}

impl Handle<OrderPurge> for PurgeLog {
    fn handle(&mut self, order: OrderPurge, cx: &mut Context<'_, Self>) -> Result<(), PurgeError> {
        let target = order.target()?;
        cx.append::<Purges>(&Purge { created_at: cx.now(), target });
        Ok(())
    }
}

impl Answer<ListPurges> for PurgeLog {
    fn answer(&self, _: ListPurges, view: &Context<'_, Self>) -> Result<PurgeList, Never> {
        let purges = view.read_back::<Purges>(Offset(u64::MAX), LISTED_MAX);
        Ok(PurgeList { items: purges.into_iter().map(|(_, purge)| purge).collect() })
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
