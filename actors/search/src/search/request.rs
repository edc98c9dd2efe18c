//! The fields of a search, and its results.

use std::fmt;
use std::str::FromStr;

use base::accounts::api::{AccountProfile, UserId, UserProfile};
use base::page::PageLimit;
use base::text::text;
use chat::chat::api::{ConversationId, MessageView};
use data_encoding::BASE64URL_NOPAD;
use drive::drive::api::{DriveEntry, ShareKey};
use entity::{Data, Release, Time, data};
use files::media::api::FileView;
use social::posts::api::{PostCard, TagName};

use crate::search::index::query::{Bm25Statistics, HitPosition, SearchSort};
use crate::search::parse::Matching;
use crate::search::snippet::SnippetPart;
use crate::search::types::QUERY_CHARS_MAX;

/// Searches all that the caller may see, except what belongs to blocked and muted users.
#[data(json)]
pub struct Search {
    /// Words, `"phrases"`, `-excluded`, `prefix*`, `#tags`, `from:handle`, `has:media`, and days as in `before:2026-01-31`.
    /// It may be left out with `author`, `tag` or `conversation`.
    #[serde(default)]
    #[schemars(length(max = QUERY_CHARS_MAX), extend("examples" = ["tea"]))]
    pub q: String,
    /// Only these kinds, with commas between them.
    pub kind: Option<SearchKinds>,
    /// Only what this user has written.
    pub author: Option<UserId>,
    /// Only what has this hashtag, without `#`.
    pub tag: Option<TagName>,
    /// Only the messages of this conversation.
    pub conversation: Option<ConversationId>,
    /// Only what is of this time or later.
    pub since: Option<Time>,
    /// Only what is earlier than this time.
    pub until: Option<Time>,
    /// The order; by relevance when not given.
    #[serde(default)]
    pub sort: SearchSort,
    /// How words match. When not given, the strictest way that finds something.
    pub matching: Option<Matching>,
    /// Whether the user is still typing: the last word is a prefix, and the search is not remembered.
    #[serde(default)]
    pub typing: bool,
    /// Whether the results are counted by kind, author and tag.
    #[serde(default)]
    pub facets: bool,
    /// The `next` of the page before, which had the same fields; begins with the first when not given.
    pub cursor: Option<SearchCursor>,
    /// Most results wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some results of a search.
#[data(json)]
pub struct SearchPage {
    /// At most as many as wanted. There may be fewer although more follow.
    pub items: Vec<SearchResult>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<SearchCursor>,
    /// How many results there are on all pages.
    pub total: u64,
    /// How the words were matched.
    pub matching: Matching,
    /// The counts, if they were asked for.
    pub facets: Option<SearchFacets>,
    /// Whether results may be missing, because a part of the index has not answered or is behind.
    pub is_partial: bool,
}

/// A page of the web.
#[data(json)]
pub struct FoundPage {
    /// Its address.
    pub url: String,
    /// Its title, which may be empty.
    pub title: String,
    /// When it was fetched.
    pub fetched_at: Time,
}

/// Something that was found. It has the fields of its kind.
#[data(json)]
pub struct SearchResult {
    /// What it is.
    pub kind: SearchKind,
    /// Its text around the first match; of a post with a content warning, only that.
    pub snippet: Vec<SnippetPart>,
    /// A post, a comment or a video.
    pub post: Option<PostCard>,
    /// A person.
    pub person: Option<UserProfile>,
    /// A hashtag.
    pub tag: Option<TagName>,
    /// A file of the caller.
    pub file: Option<FileView>,
    /// A file or folder of the caller's drive, or one that is shared with the caller.
    pub drive: Option<DriveEntry>,
    /// The share at which the path of `drive` begins, if it is in the drive of another account.
    pub share: Option<ShareKey>,
    /// A page that a crawl has fetched.
    pub page: Option<FoundPage>,
    /// A chat message.
    pub message: Option<MessageView>,
    /// The conversation of the message.
    pub conversation: Option<ConversationId>,
}

/// Counts of all results, each list with the greatest first.
#[data(json)]
pub struct SearchFacets {
    /// By kind.
    pub kinds: Vec<KindCount>,
    /// By author, the first ten.
    pub authors: Vec<AuthorCount>,
    /// By hashtag, the first ten.
    pub tags: Vec<TagCount>,
}

/// The results of one kind.
#[data(json)]
pub struct KindCount {
    /// Which.
    pub kind: SearchKind,
    /// How many.
    pub count: u64,
}

/// The results of one author.
#[data(json)]
pub struct AuthorCount {
    /// Who.
    pub author: AccountProfile,
    /// How many.
    pub count: u64,
}

/// The results with one hashtag.
#[data(json)]
pub struct TagCount {
    /// Which.
    pub tag: TagName,
    /// How many.
    pub count: u64,
}

/// What can be found. Everything has one kind.
#[data(json)]
#[derive(Copy)]
pub enum SearchKind {
    /// A post without a video that answers no other.
    Post,
    /// A post without a video that answers another.
    Comment,
    /// A post or comment with a video.
    Video,
    /// An account.
    Person,
    /// A hashtag.
    Tag,
    /// A file of the caller.
    File,
    /// A message in a conversation of the caller.
    Message,
    /// A file or folder of the caller's drive, by its name.
    Drive,
    /// A page that a crawl has fetched.
    Page,
}

impl SearchKind {
    const ALL: [Self; 9] = [
        Self::Post,
        Self::Comment,
        Self::Video,
        Self::Person,
        Self::Tag,
        Self::File,
        Self::Message,
        Self::Drive,
        Self::Page,
    ];

    /// Its name in documents and requests.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Post => "post",
            Self::Comment => "comment",
            Self::Video => "video",
            Self::Person => "person",
            Self::Tag => "tag",
            Self::File => "file",
            Self::Message => "message",
            Self::Drive => "drive",
            Self::Page => "page",
        }
    }

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }
}

/// Kinds, written with commas between them.
#[data(json)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^(post|comment|video|person|tag|file|message|drive|page)(,(post|comment|video|person|tag|file|message|drive|page))*$",
    "examples" = ["post,comment,video"],
))]
pub struct SearchKinds(pub(super) Vec<SearchKind>);

impl FromStr for SearchKinds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let kinds: Option<Vec<_>> = text.split(',').map(SearchKind::named).collect();
        kinds.map(Self).ok_or_else(|| format!("expected some of {}", Self(SearchKind::ALL.into())))
    }
}

impl fmt::Display for SearchKinds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0.iter().map(|it| it.name()).collect::<Vec<_>>().join(","))
    }
}

text!(SearchKinds);

/// Where a page begins. Any node takes it.
#[data(json)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline)]
pub struct SearchCursor {
    /// Identifies the search that the cursor belongs to.
    pub(super) fingerprint: u64,
    pub(super) matching: Matching,
    pub(super) after: HitPosition,
    pub(super) now: Option<Time>,
    pub(super) statistics: Option<Bm25Statistics>,
}

impl FromStr for SearchCursor {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok();
        bytes.and_then(|it| Self::decode(&it).ok()).ok_or("expected the `next` of the page before")
    }
}

impl fmt::Display for SearchCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&BASE64URL_NOPAD.encode(&self.encoded(Release::NEWEST)))
    }
}

text!(SearchCursor);
