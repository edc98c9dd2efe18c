//! Directory of public channels: those that an admin has listed. Other channels are found only by their ids.

use base::page::{PageLimit, page};
use entity::registry::Rows;
use entity::{
    Answer, Context, Entity, Handle, Id, Never, Operating, Operation, ProblemClass, Stop, Table,
    data,
};

use crate::chat::access::ConversationAccess;
use crate::chat::api::{
    ChannelDirectories, ChannelDirectoryId, ConversationId, ConversationKind, ListingError,
    NoMemberError, Summarize,
};
use crate::chat::conversation::{Conversation, Cx, Listing};
use crate::chat::read::{ConversationView, show};
use crate::chat::suspension::cancel_relisting;

/// Puts a channel into the public list, or takes it out. For admins. A repeat changes nothing.
#[data]
pub struct SetChannelListing {
    /// Whether every account finds it in `GET /v2/channels`.
    pub is_listed: bool,
}

/// Asks whether a channel is in the public list. For members.
#[data]
pub struct ReadChannelListing {}

/// Tells the directory that a channel is listed, or no longer.
#[data]
pub struct NoteListing {
    /// Which channel.
    pub conversation: ConversationId,
    /// Whether it is listed.
    pub is_listed: bool,
}

/// Asks for public channels, the newest first.
#[data]
pub struct PublicChannels {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<ConversationId>,
    /// Most channels wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some ids of the directory.
#[data]
pub struct ListedChannels {
    /// At most as many as wanted.
    pub conversations: Vec<ConversationId>,
    /// Where to go on, when there are more.
    pub next: Option<ConversationId>,
}

/// Some public channels.
#[data]
pub struct PublicChannelsPage {
    /// At most as many as wanted.
    pub items: Vec<ConversationView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<ConversationId>,
}

/// The directory.
#[data]
#[derive(Default)]
pub(super) struct ChannelDirectory {}

impl Entity for ChannelDirectory {
    type Kind = ChannelDirectories;
    type Tables = (Rows<Channels>,);
}

/// Listed channels.
pub(super) enum Channels {}

impl Table for Channels {
    const NAME: &'static str = "channels";
    const TAG: u8 = 1;
    type Key = ConversationId;
    type Row = ();
}

impl Operation for PublicChannels {
    type Reply = PublicChannelsPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PublicChannelsPage, Stop> {
        let ListedChannels { conversations, next } = cx.ask(&ChannelDirectoryId::ONLY, self)??;
        let summaries = cx.ask_many(conversations.iter().map(|it| (*it, Summarize {})))?;
        // The last member of one may have left a moment ago.
        let open =
            conversations.into_iter().zip(summaries).filter_map(|(id, it)| Some((id, it.ok()?)));
        Ok(PublicChannelsPage { items: show(open.collect(), cx)?, next })
    }
}

impl Handle<NoteListing> for ChannelDirectory {
    fn handle(&mut self, note: NoteListing, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        if note.is_listed {
            cx.put::<Channels>(&note.conversation, &());
        } else {
            cx.remove::<Channels>(&note.conversation);
        }
        Ok(())
    }
}

impl Answer<PublicChannels> for ChannelDirectory {
    fn answer(
        &self,
        asked: PublicChannels,
        cx: &Context<'_, Self>,
    ) -> Result<ListedChannels, Never> {
        let (before, wanted) =
            (asked.cursor.unwrap_or(ConversationId(Id::MAX)), asked.limit.items());
        let (rows, next) = page(cx.scan_back::<Channels>(&before, wanted + 1), wanted);
        Ok(ListedChannels { conversations: rows.into_iter().map(|it| it.0).collect(), next })
    }
}

impl Handle<SetChannelListing> for Conversation {
    fn handle(&mut self, set: SetChannelListing, cx: &mut Cx<'_>) -> Result<(), ListingError> {
        let (user, _) = self.calling_reader(cx).or(Err(ListingError::NoMember))?;
        if self.kind != ConversationKind::Channel {
            return Err(ListingError::NoChannel);
        }
        if self.access(user, cx) < ConversationAccess::Moderate {
            return Err(ListingError::Forbidden);
        }

        if set.is_listed {
            list(cx);
        } else {
            delist(cx);
        }
        Ok(())
    }
}

impl Answer<ReadChannelListing> for Conversation {
    fn answer(
        &self,
        _: ReadChannelListing,
        cx: &Cx<'_>,
    ) -> Result<SetChannelListing, NoMemberError> {
        self.calling_reader(cx)?;
        Ok(SetChannelListing { is_listed: cx.get::<Listing>(&()).is_some() })
    }
}

/// Puts a channel into the directory.
pub(super) fn list(cx: &mut Cx<'_>) {
    cx.put::<Listing>(&(), &());
    cx.send(&ChannelDirectoryId::ONLY, &NoteListing { conversation: cx.key(), is_listed: true });
}

/// Takes a conversation out of the directory, if it is there.
pub(super) fn delist(cx: &mut Cx<'_>) {
    cancel_relisting(cx);
    if cx.get::<Listing>(&()).is_some() {
        cx.remove::<Listing>(&());
        cx.send(
            &ChannelDirectoryId::ONLY,
            &NoteListing { conversation: cx.key(), is_listed: false },
        );
    }
}
