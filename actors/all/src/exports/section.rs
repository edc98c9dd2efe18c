//! Items and sections of an export. Each section is a list of another service.

use base::accounts::api::{InspectAccount, UserId, UserProfile};
use base::custom::Custom;
use base::page::PageLimit;
use chat::chat::api::{
    ChatInboxId, ChatMessage, ChatRole, ConversationId, InspectMessage, PageWritten, Summarize,
    find_messages, listed_conversations, read_details,
};
use discovery::lists::api::{AllMembers, ListId, ListOwnerId, ListView, MyLists};
use discovery::recommendations::api::{ReadViewer, ViewHistory, ViewerId};
use drive::drive::api::{DriveEntry, DriveId, EntryId, EntryPage, PageEntries};
use edge::identities::api::{IdentityOwnerId, LinkedIdentity, ListIdentities};
use entity::builtin::prelude::*;
use files::media::api::{FileId, FileView, LibraryId, ListFiles};
use files::objects::api::{BucketView, ListedObject};
use links::links::api::{LinkOwnerId, LinkView, ListLinks, ReadLink};
use moderation::moderation::api::{ModerationId, OwnReport, PageOwnReports};
use search::search::api::{ListSearches, RecentSearch, SearcherId};
use social::blocks::api::{BarredPage, BarredUser, BlockerId, ListBlocked, ListMuted};
use social::follows::api::{FollowedUser, FollowerId, Following};
use social::notifications::api::{DispatcherId, ReadPreferences, SetPreferences};
use social::polls::api::{
    PagePolls, PageVotedPolls, PollId, PollOwnerId, PollView, PollsPage, Results,
};
use social::posts::api::{AuthorId, ExportPosts, FindFollowers, PostId, PostRef, PostView};
use social::reactions::api::{ListOwn, Reaction, ReactorId};

/// Something that belongs to a user.
#[json]
#[serde(tag = "kind")]
pub enum ExportItem {
    /// The account with its profile.
    Profile(UserProfile),
    /// A post.
    Post(PostView),
    /// A comment on a post of another user, or a post for those only whom it mentions.
    Comment(PostView),
    /// A like, a share or a bookmark.
    Reaction(GivenReaction),
    /// Somebody whom the user follows.
    Following(FollowedUser),
    /// Somebody who follows the user.
    Follower(OwnFollower),
    /// Somebody whom the user blocks.
    Block(BarredUser),
    /// Somebody whom the user mutes.
    Mute(BarredUser),
    /// A list of users.
    List(OwnList),
    /// A poll that the user has opened.
    Poll(ExportedPoll),
    /// A short link.
    Link(LinkView),
    /// An uploaded file. Its bytes are at `/media/OWNER/FILE/upload`.
    File(FileView),
    /// A chat message.
    Message(OwnMessage),
    /// How the user wants to be notified.
    NotificationSettings(SetPreferences),
    /// What the user has searched for lately.
    Searches(OwnSearches),
    /// A file or folder of the drive. The bytes of a file are at `/v2/drive/content?path=PATH`.
    DriveEntry(DriveEntry),
    /// The posts that the user has seen lately, and what the user is not interested in.
    Views(ViewHistory),
    /// A conversation that the user is a member of.
    Conversation(OwnConversation),
    /// A vote in a poll.
    Vote(OwnVote),
    /// An identity at a provider, with which the user logs in.
    Identity(LinkedIdentity),
    /// A report to the moderators.
    Report(OwnReport),
    /// A bucket. Its objects follow it.
    Bucket(BucketView),
    /// An object of a bucket. S3 has its bytes, and its earlier versions.
    Object(OwnObject),
}

/// The history of a user.
#[json]
#[schemars(rename = "RecentSearches")]
pub struct OwnSearches {
    /// The latest first, at most 30.
    pub searches: Vec<RecentSearch>,
}

/// An object in a bucket of the user.
#[json]
pub struct OwnObject {
    /// The name of the bucket, at most 63 characters.
    pub bucket: String,
    /// The object.
    pub object: ListedObject,
}

/// A vote that the user has cast.
#[json]
pub struct OwnVote {
    /// In which poll.
    pub poll: PollId,
    /// What the poll asks, at most 200 characters.
    pub question: String,
    /// What the user has chosen, counted from 0.
    pub choice: u8,
    /// The text of that choice, at most 200 characters.
    pub text: String,
}

/// A conversation that the user is a member of.
#[json]
pub struct OwnConversation {
    /// Which one.
    pub conversation: ConversationId,
    /// Its name, at most 100 characters; a direct conversation has none.
    pub name: Option<String>,
    /// When it was created.
    pub created_at: Time,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// A message that the user has written.
#[json]
pub struct OwnMessage {
    /// Where.
    pub conversation: ConversationId,
    /// What.
    pub message: ChatMessage,
    /// When it was sent.
    pub created_at: Time,
}

/// A reaction to a post.
#[json]
#[derive(Copy)]
pub struct GivenReaction {
    /// Which one.
    pub reaction: Reaction,
    /// To which post.
    pub of: PostRef,
}

/// Somebody who follows the user.
#[json]
#[derive(Copy)]
pub struct OwnFollower {
    /// Who.
    pub user: UserId,
}

/// A list with its members.
#[json]
pub struct OwnList {
    /// Which one.
    pub list: ListId,
    /// What it is called, at most 100 characters.
    pub name: String,
    /// When it was created.
    pub created_at: Time,
    /// Who is on it, at most 500.
    pub members: Vec<UserId>,
}

/// A poll with its votes.
#[json]
pub struct ExportedPoll {
    /// Which one.
    pub poll: PollId,
    /// How it stands.
    pub results: PollView,
}

/// What an export reads.
#[json]
#[derive(Copy, Default)]
pub enum ExportSection {
    /// The account.
    #[default]
    Profile,
    /// Posts.
    Posts,
    /// Comments on posts of others.
    Comments,
    /// Posts that the user likes.
    Likes,
    /// Posts that the user has shared.
    Shares,
    /// Posts that the user has bookmarked.
    Bookmarks,
    /// Whom the user follows.
    Following,
    /// Who follows the user.
    Followers,
    /// Whom the user blocks.
    Blocks,
    /// Whom the user mutes.
    Mutes,
    /// Lists of users.
    Lists,
    /// Polls.
    Polls,
    /// Short links.
    Links,
    /// Uploaded files.
    Files,
    /// Chat messages.
    Messages,
    /// Settings of notifications.
    Notifications,
    /// Recent searches.
    Searches,
    /// Files and folders of the drive.
    Drive,
    /// Seen posts, and dismissed recommendations.
    Views,
    /// Conversations.
    Conversations,
    /// Votes in polls.
    Votes,
    /// Identities at providers.
    Identities,
    /// Reports to the moderators.
    Reports,
}

/// A page of one section, with the section's cursor.
type SectionPage = Page<ExportItem, Id>;

impl ExportSection {
    /// Every section, in the order of an export.
    pub const ALL: [Self; 23] = [
        Self::Profile,
        Self::Posts,
        Self::Comments,
        Self::Likes,
        Self::Shares,
        Self::Bookmarks,
        Self::Following,
        Self::Followers,
        Self::Blocks,
        Self::Mutes,
        Self::Lists,
        Self::Polls,
        Self::Links,
        Self::Files,
        Self::Conversations,
        Self::Messages,
        Self::Notifications,
        Self::Searches,
        Self::Drive,
        Self::Views,
        Self::Votes,
        Self::Identities,
        Self::Reports,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Profile => "profile",
            Self::Posts => "posts",
            Self::Comments => "comments",
            Self::Likes => "likes",
            Self::Shares => "shares",
            Self::Bookmarks => "bookmarks",
            Self::Following => "following",
            Self::Followers => "followers",
            Self::Blocks => "blocks",
            Self::Mutes => "mutes",
            Self::Lists => "lists",
            Self::Polls => "polls",
            Self::Links => "links",
            Self::Files => "files",
            Self::Conversations => "conversations",
            Self::Messages => "messages",
            Self::Notifications => "notifications",
            Self::Searches => "searches",
            Self::Drive => "drive",
            Self::Views => "views",
            Self::Votes => "votes",
            Self::Identities => "identities",
            Self::Reports => "reports",
        }
    }

    /// The next section in export order.
    pub(super) fn next(self) -> Option<Self> {
        Self::ALL.into_iter().skip_while(|it| *it != self).nth(1)
    }

    /// Reads one page, in three steps at most.
    pub(super) async fn read(
        self,
        owner: UserId,
        after: Option<Id>,
        limit: PageLimit,
        cx: &RequestContext,
    ) -> Result<SectionPage, Problem> {
        let (before, user) = (after.map(PostId), after.map(UserId));
        let (author, blocker) = (AuthorId(owner), BlockerId(owner));
        let reacted = |reaction| ListOwn { reaction, before: after, limit };
        Ok(match self {
            Self::Profile => profile(owner, cx).await?,
            Self::Posts | Self::Comments => {
                texts(author, &ExportPosts { before, limit, is_in_feeds: self == Self::Posts }, cx)
                    .await?
            }
            Self::Likes => reactions(owner, &reacted(Reaction::Like), cx).await?,
            Self::Shares => reactions(owner, &reacted(Reaction::Share), cx).await?,
            Self::Bookmarks => reactions(owner, &reacted(Reaction::Bookmark), cx).await?,
            Self::Following => {
                let page = cx.ask(&FollowerId(owner), &Following { after: user, limit }).await?;
                let items = page.users.into_iter().map(ExportItem::Following).collect();
                Page { items, next: page.next.map(|it| it.0) }
            }
            Self::Followers => {
                let page = cx.ask(&author, &FindFollowers { after: user, limit }).await?;
                let follower = |user| ExportItem::Follower(OwnFollower { user });
                let items = page.followers.into_iter().map(follower).collect();
                Page { items, next: page.next.map(|it| it.0) }
            }
            Self::Blocks => barred(
                cx.ask(&blocker, &ListBlocked { cursor: user, limit }).await?,
                ExportItem::Block,
            ),
            Self::Mutes => barred(
                cx.ask(&blocker, &ListMuted { cursor: user, limit }).await?,
                ExportItem::Mute,
            ),
            Self::Lists => lists(owner, after.map(ListId), limit, cx).await?,
            Self::Polls => {
                polls(owner, &PagePolls { before: after.map(PollId), limit }, cx).await?
            }
            Self::Links => links(owner, &ListLinks { cursor: after, limit }, cx).await?,
            Self::Files => {
                let cursor = after.map(FileId);
                let page = cx.ask(&LibraryId(owner), &ListFiles { cursor, limit }).await?;
                let items = page.files.into_iter().map(ExportItem::File).collect();
                Page { items, next: page.next.map(|it| it.0) }
            }
            Self::Conversations => conversations(owner, after, limit, cx).await?,
            Self::Messages => messages(owner, &PageWritten { cursor: after, limit }, cx).await?,
            Self::Notifications => {
                let settings = cx.ask(&DispatcherId(owner), &ReadPreferences {}).await?;
                Page { items: vec![ExportItem::NotificationSettings(settings)], next: None }
            }
            Self::Searches => searches(owner, cx).await?,
            Self::Drive => {
                entries(owner, PageEntries { after: after.map(EntryId), limit }, cx).await?
            }
            Self::Views => views(owner, cx).await?,
            Self::Votes => votes(owner, PagePolls { before: after.map(PollId), limit }, cx).await?,
            Self::Identities => identities(owner, after, limit, cx).await?,
            Self::Reports => {
                reports(&PageOwnReports { reporter: owner, cursor: after, limit }, cx).await?
            }
        })
    }
}

async fn profile(owner: UserId, cx: &RequestContext) -> Result<SectionPage, Problem> {
    // An account that was deleted a moment ago has none.
    let found = cx.try_ask(&owner, &InspectAccount {}).await?;
    let items = found.into_iter().map(|it| ExportItem::Profile(it.profile)).collect();
    Ok(Page { items, next: None })
}

/// Reads a page of identities. An account has few, so the cursor is a count.
async fn identities(
    owner: UserId,
    after: Option<Id>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let list = cx.try_ask(&IdentityOwnerId(owner), &ListIdentities {}).await?;
    let all = (0..).map(Id).zip(list.into_iter().flat_map(|it| it.identities));
    let rows = all.filter(|it| Some(it.0) > after).collect();
    Ok(Page::of_rows(rows, limit.items()).map(|it| ExportItem::Identity(it.1)))
}

async fn reports(list: &PageOwnReports, cx: &RequestContext) -> Result<SectionPage, Problem> {
    let page = cx.if_supported(cx.ask(&ModerationId::ONLY, list)).await?;
    Ok(page.unwrap_or_default().map(ExportItem::Report))
}

async fn searches(owner: UserId, cx: &RequestContext) -> Result<SectionPage, Problem> {
    let recent = cx.try_ask(&SearcherId(owner), &ListSearches {}).await?;
    let recent = recent.into_iter().filter(|it| !it.items.is_empty());
    let items = recent.map(|it| ExportItem::Searches(OwnSearches { searches: it.items }));
    Ok(Page { items: items.collect(), next: None })
}

async fn views(owner: UserId, cx: &RequestContext) -> Result<SectionPage, Problem> {
    let history = cx.ask(&ViewerId(owner), &ReadViewer {}).await?.history;
    let history = [history].into_iter().filter(|it| *it != ViewHistory::default());
    Ok(Page { items: history.map(ExportItem::Views).collect(), next: None })
}

async fn entries(
    owner: UserId,
    list: PageEntries,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let EntryPage { entries, next } = cx.ask(&DriveId(owner), &list).await?;
    let items = entries.into_iter().map(ExportItem::DriveEntry).collect();
    Ok(Page { items, next: next.map(|it| it.0) })
}

async fn texts(
    author: AuthorId,
    list: &ExportPosts,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let page = cx.ask(&author, list).await?;
    let item = if list.is_in_feeds { ExportItem::Post } else { ExportItem::Comment };
    Ok(Page { items: page.posts.into_iter().map(item).collect(), next: page.next.map(|it| it.0) })
}

fn barred(page: BarredPage, item: fn(BarredUser) -> ExportItem) -> SectionPage {
    Page { items: page.users.into_iter().map(item).collect(), next: page.next.map(|it| it.0) }
}

async fn reactions(
    owner: UserId,
    list: &ListOwn,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let page = cx.ask(&ReactorId(owner), list).await?;
    let given = |of| ExportItem::Reaction(GivenReaction { reaction: list.reaction, of });
    Ok(Page { items: page.posts.into_iter().map(given).collect(), next: page.next })
}

async fn lists(
    owner: UserId,
    after: Option<ListId>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let owner = ListOwnerId(owner);
    let mut lists = cx.ask(&owner, &MyLists {}).await?.items;
    lists.retain(|it| Some(it.list) > after);
    let is_cut = lists.len() > limit.items();
    lists.truncate(limit.items());
    let next = lists.last().filter(|_| is_cut).map(|it| it.list.0);

    let members = cx.ask_many(lists.iter().map(|it| (owner, AllMembers { list: it.list }))).await?;
    let mut items = Vec::new();
    for (ListView { list, name, created_at, .. }, members) in lists.into_iter().zip(members) {
        // Skips a list that was deleted since it was listed.
        let found = members.ok().map(|it| OwnList { list, name, created_at, members: it.users });
        items.extend(found.map(ExportItem::List));
    }
    Ok(Page { items, next })
}

async fn polls(
    owner: UserId,
    list: &PagePolls,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let page = cx.ask(&PollOwnerId(owner), list).await?;
    let results = cx.ask_many(page.polls.iter().map(|poll| (*poll, Results {}))).await?;
    let mut items = Vec::new();
    for (poll, results) in page.polls.into_iter().zip(results) {
        items.extend(results.ok().map(|results| ExportItem::Poll(ExportedPoll { poll, results })));
    }
    Ok(Page { items, next: page.next.map(|it| it.0) })
}

async fn votes(
    owner: UserId,
    page: PagePolls,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let PollsPage { polls, next } = cx.ask(&PollOwnerId(owner), &PageVotedPolls { page }).await?;
    let results = cx.ask_many(polls.iter().map(|poll| (*poll, Results {}))).await?;
    let own = polls.into_iter().zip(results).filter_map(|(poll, it)| {
        let PollView { question, choices: offered, chosen, .. } = it.ok()?;
        let choice = chosen?;
        let text = offered.into_iter().nth(usize::from(choice))?.text;
        Some(ExportItem::Vote(OwnVote { poll, question, choice, text }))
    });
    Ok(Page { items: own.collect(), next: next.map(|it| it.0) })
}

async fn conversations(
    owner: UserId,
    after: Option<Id>,
    limit: PageLimit,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let ids = listed_conversations(owner, after.map(ConversationId), cx).await?;
    let asked = ids.into_iter().map(|it| (it, Summarize {}));
    let Page { items: asked, next } = Page::of_rows(asked.collect(), limit.items());
    let summaries = cx.ask_many(asked.iter().cloned()).await?;
    let found = asked.iter().zip(summaries).filter_map(|((id, _), it)| Some((*id, it.ok()?)));
    let joined: Vec<_> = found.filter(|(_, it)| it.role >= Some(ChatRole::Member)).collect();
    let details = read_details(&joined, cx).await?;
    let own =
        joined.into_iter().zip(details).map(|((conversation, summary), it)| OwnConversation {
            conversation,
            name: summary.name,
            created_at: it.created_at,
            custom: it.custom,
        });
    Ok(Page { items: own.map(ExportItem::Conversation).collect(), next: next.map(|it| it.0) })
}

async fn messages(
    owner: UserId,
    list: &PageWritten,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let page = cx.ask(&ChatInboxId(owner), list).await?;
    let mut missing: Vec<_> = page.items.iter().map(|it| (it.conversation, it.seq)).collect();
    let mut found = find_messages(missing.iter().copied().collect(), cx).await?;
    found.retain(|_, it| it.author.is_some());

    // The rest is deleted or taken down. The user may have left, so what others added stays out.
    missing.retain(|it| !found.contains_key(it));
    let held = cx.ask_many(missing.iter().map(|&(id, seq)| (id, InspectMessage { seq }))).await?;
    found.extend(missing.into_iter().zip(held).filter_map(|(key, it)| {
        let message = it.ok().filter(|it| it.author == owner)?.message;
        Some((key, ChatMessage { replies: 0, reactions: Vec::new(), ..message }))
    }));
    let own = found.into_iter().map(|((conversation, _), message)| OwnMessage {
        conversation,
        created_at: message.created_at,
        message,
    });
    Ok(Page { items: own.map(ExportItem::Message).collect(), next: page.next })
}

async fn links(
    owner: UserId,
    list: &ListLinks,
    cx: &RequestContext,
) -> Result<SectionPage, Problem> {
    let page = cx.ask(&LinkOwnerId(owner), list).await?;
    let links = cx.ask_many(page.codes.into_iter().map(|code| (code, ReadLink {}))).await?;
    // Skips links that were deleted since they were listed.
    let items = links.into_iter().flatten().map(ExportItem::Link).collect();
    Ok(Page { items, next: page.next })
}
