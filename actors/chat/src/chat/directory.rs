//! Directory of public channels: those that an admin has listed. Other channels are found only by their ids.

use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::chat::conversation::{
    CANDIDATES_MAX, Conversation, ConversationAccess, Cx, DirectoryListing, SuspendedMemberState,
    Suspensions,
};
use crate::chat::types::{
    ChannelDirectoryId, ConversationId, ConversationKind, ListingError, NoMemberError,
};

#[data]
#[derive(Default)]
pub struct ChannelDirectory {}

tables! {
    1: pub Channels "channels": ConversationId => ();
}

#[actor("chat.directory", key = ChannelDirectoryId, tables(Channels))]
impl ChannelDirectory {
    /// Adds a channel to the directory, or removes it.
    #[command(1)]
    fn note_listing(&mut self, cx: &mut Context, conversation: ConversationId, is_listed: bool) {
        if is_listed {
            cx.put::<Channels>(&conversation, &());
        } else {
            cx.remove::<Channels>(&conversation);
        }
    }

    /// Asks for public channels, the newest first.
    #[query(1, json)]
    fn public_channels(
        &self,
        cx: &Context,
        /// The `next` of the page before; begins with the first when not given.
        cursor: Option<ConversationId>,
        /// Most channels wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> Page<ConversationId, ConversationId> {
        let (before, wanted) = (cursor.unwrap_or(ConversationId(Id::MAX)), limit.items());
        Page::of_rows(cx.scan_back::<Channels>(&before, wanted + 1), wanted).map(|it| it.0)
    }
}

#[handlers(directory)]
impl Conversation {
    /// Puts a channel into the public list, or takes it out. For admins. A repeat changes nothing.
    #[command(29, json)]
    fn set_channel_listing(
        &mut self,
        cx: &mut Context,
        /// Whether every account finds it in `GET /v2/channels`.
        is_listed: bool,
    ) -> Result<(), ListingError> {
        let (user, _) = self.calling_reader(cx).or(Err(ListingError::NoMember))?;
        if self.kind != ConversationKind::Channel {
            return Err(ListingError::NoChannel);
        }
        if self.access(user, cx) < ConversationAccess::Moderate {
            return Err(ListingError::Forbidden);
        }

        if is_listed {
            list(cx);
        } else {
            delist(cx);
        }
        Ok(())
    }

    /// Asks whether a channel is in the public list. For members.
    #[query(8, json)]
    fn read_channel_listing(&self, cx: &Context) -> Result<SetChannelListing, NoMemberError> {
        self.calling_reader(cx)?;
        Ok(SetChannelListing { is_listed: cx.get::<DirectoryListing>(&()).is_some() })
    }
}

/// Puts a channel into the directory.
pub(super) fn list(cx: &mut Cx<'_>) {
    cx.put::<DirectoryListing>(&(), &());
    cx.send(&ChannelDirectoryId::ONLY, &NoteListing { conversation: cx.key(), is_listed: true });
}

/// Takes a conversation out of the directory, if it is there.
pub(super) fn delist(cx: &mut Cx<'_>) {
    cancel_relisting(cx);
    if cx.get::<DirectoryListing>(&()).is_some() {
        cx.remove::<DirectoryListing>(&());
        cx.send(
            &ChannelDirectoryId::ONLY,
            &NoteListing { conversation: cx.key(), is_listed: false },
        );
    }
}

/// Keeps a channel out of the directory when the present suspensions end.
fn cancel_relisting(cx: &mut Cx<'_>) {
    for (user, suspension) in cx.scan_all::<Suspensions>(CANDIDATES_MAX) {
        if suspension.was_listed {
            cx.put::<Suspensions>(&user, &SuspendedMemberState { was_listed: false, ..suspension });
        }
    }
}
