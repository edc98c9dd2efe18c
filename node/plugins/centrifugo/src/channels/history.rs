//! History of a channel, read forwards or backwards from a position.

use entity::Offset;
use serde::Serialize;

use super::codes::{Code, UNRECOVERABLE};
use super::found::ResolvedChannel;
use super::hub::ChannelHub;
use super::publication::Publication;

/// Which part of the past of a channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ChannelHistoryQuery {
    /// Most items. 0: only where the channel is. Below 0: as many as there may be.
    pub(crate) limit: i64,
    /// Only publications past this position.
    pub(crate) since: Option<ClientPosition>,
    /// Newest first.
    pub(crate) is_reverse: bool,
}

/// A part of the past of a channel.
#[derive(Debug, Serialize)]
pub(crate) struct HistoryPage {
    pub(crate) epoch: String,
    /// Of the last item that was ever published.
    pub(crate) offset: Offset,
    pub(crate) publications: Vec<Publication>,
}

/// What a client has seen of a channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ClientPosition {
    /// Of which history. Empty: of any.
    pub(crate) epoch: String,
    /// The last item.
    pub(crate) offset: Offset,
    /// Whether the client wants nothing where it cannot have all that came since: it has another way to
    /// begin.
    pub(crate) is_needed: bool,
}

/// The bit of `flag` that says so.
const REJECT_UNRECOVERED: i64 = 2;

impl ChannelHistoryQuery {
    /// Reads it.
    pub(crate) async fn read(
        &self,
        hub: &ChannelHub,
        found: &ResolvedChannel,
    ) -> Result<HistoryPage, Code> {
        let Self { limit, since, is_reverse } = self;
        let epoch = hub.epoch();
        if since.as_ref().is_some_and(|it| !it.is_of(&epoch)) {
            return Err(UNRECOVERABLE);
        }
        let limit = usize::try_from(*limit).unwrap_or(usize::MAX).min(hub.knobs().recovered_max);
        let top = hub.past(found, Offset::MAX, 1).await?.last;
        let from = match (since, is_reverse) {
            (Some(since), false) => Offset(since.offset.0.saturating_add(1)),
            (None, false) => Offset(1),
            (since, true) => {
                let end = since.as_ref().map_or(top.0 + 1, |it| it.offset.0);
                Offset(end.saturating_sub(limit as u64).max(1))
            }
        };
        let mut publications = Vec::new();
        if limit > 0 && from <= top {
            publications = hub.past(found, from, limit).await?.publications;
        }
        if *is_reverse {
            let end = since.as_ref().map_or(Offset::MAX, |it| it.offset);
            publications.retain(|it| it.offset < end);
            publications.reverse();
        }
        Ok(HistoryPage { epoch, offset: top, publications })
    }
}

impl ClientPosition {
    /// What a client has seen. `flag` says how it wants to go on.
    pub(crate) fn new(epoch: String, offset: u64, flag: i64) -> Self {
        Self { epoch, offset: Offset(offset), is_needed: flag & REJECT_UNRECOVERED != 0 }
    }

    /// Whether it may be one of this history.
    pub(crate) fn is_of(&self, epoch: &str) -> bool {
        self.epoch.is_empty() || self.epoch == epoch
    }
}
