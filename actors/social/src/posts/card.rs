//! Cards: posts as lists show them, with the author's handle and the counts.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use entity::builtin::prelude::*;
use entity::operation::Answers;

use crate::posts::access::{Reader, look_up};
use crate::posts::attachment::{Attachment, Visibility};
use crate::posts::types::{AuthorId, Lookup, Mention, PostId, PostRef, PostView};
use crate::reactions::api::{Engagement, engagement};

/// A post with what is needed to show it.
#[data(json)]
pub struct PostCard {
    /// The post.
    pub post: PostId,
    /// Who published it.
    pub author: UserId,
    /// This repeats `author`, under the name that messages have for it.
    pub author_id: UserId,
    /// The author's handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, at most 50 characters, if the author has one.
    pub display_name: Option<String>,
    /// The file with the author's picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the author's account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_custom: Option<Custom>,
    /// The text, at most 4096 characters.
    pub body: String,
    /// When it was published.
    pub created_at: Time,
    /// The post that it answers.
    pub reply_to: Option<PostRef>,
    /// When its text was changed last.
    pub edited_at: Option<Time>,
    /// What readers are told before they see the text, at most 200 characters.
    pub warning: Option<String>,
    /// Accounts that the text names, at most 50.
    pub mentions: Vec<Mention>,
    /// Who may read it.
    pub visibility: Visibility,
    /// The post that it quotes.
    pub quote: Option<PostRef>,
    /// What is attached to it, at most 4.
    pub attachments: Vec<Attachment>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
    /// Its counts, and what the reader has done with it.
    pub engagement: Engagement,
}

/// Makes cards of posts, in their order. A deleted post has none, nor has one that the caller may not read, or whose
/// author has no account.
pub async fn cards(posts: &[PostRef], cx: &RequestContext) -> Result<Vec<PostCard>, Problem> {
    make_cards(posts, look_up(posts, cx).await?, cx).await
}

/// As [`cards`], but past the read cache: a post that was deleted a moment ago has none.
pub async fn current_cards(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<Vec<PostCard>, Problem> {
    make_cards(posts, current_posts(posts, cx).await?, cx).await
}

/// As [`look_up`], but past the read cache.
pub(crate) async fn current_posts(
    posts: &[PostRef],
    cx: &RequestContext,
) -> Result<BTreeMap<PostId, PostView>, Problem> {
    let found = by_id(cx.ask_many(lookups(posts)).await?);
    Reader::of(cx).await.permitted(posts, found, cx).await
}

pub(super) async fn make_cards(
    posts: &[PostRef],
    mut found: BTreeMap<PostId, PostView>,
    cx: &RequestContext,
) -> Result<Vec<PostCard>, Problem> {
    found.retain(|_, it| it.share_of.is_none());
    let shown: Vec<PostId> = found.keys().copied().collect();
    let engagements = engagement(&shown, cx).await?;
    let authors: BTreeSet<UserId> = posts.iter().map(|it| it.author).collect();
    let profiles =
        cx.ask_many_recent(authors.into_iter().map(|author| (author, Profile {}))).await?;
    let profiles = profiles.into_iter().flatten();
    let profiles: BTreeMap<_, _> = profiles.map(|it| (it.user, it)).collect();
    let cards = posts.iter().filter_map(|PostRef { author, post }| {
        let profile = profiles.get(author)?.clone();
        let engagement = engagements.get(post).copied().unwrap_or_default();
        Some(PostCard::new(found.remove(post)?, profile, engagement))
    });
    Ok(cards.collect())
}

impl PostCard {
    pub(super) fn new(view: PostView, profile: AccountProfile, engagement: Engagement) -> Self {
        let AccountProfile {
            user: author,
            handle,
            display_name,
            avatar,
            custom: author_custom,
            ..
        } = profile;
        let PostView { post, body, created_at, reply_to, edited_at, warning, mentions, .. } = view;
        let PostView { visibility, quote, attachments, custom, .. } = view;
        Self {
            post,
            author,
            author_id: author,
            handle,
            display_name,
            avatar,
            author_custom,
            body,
            created_at,
            reply_to,
            edited_at,
            warning,
            mentions,
            visibility,
            quote,
            attachments,
            custom,
            engagement,
        }
    }
}

/// Reads the posts of a feed that are for the caller, and the profiles of some users in the same step. Feeds know the
/// blocks of their owners, so those are not asked for.
pub(crate) async fn look_up_for_feed(
    posts: &[PostRef],
    users: impl IntoIterator<Item = UserId>,
    cx: &RequestContext,
) -> Result<(BTreeMap<PostId, PostView>, Vec<AccountProfile>), Problem> {
    let (found, profiles) = look_up_unchecked(posts, users, cx).await?;
    if found.values().all(|it| it.visibility == Visibility::Public) || probe::mutant!(FeedUnchecked)
    {
        return Ok((found, profiles));
    }
    Ok((Reader::of(cx).await.select(posts, found, cx).await?, profiles))
}

/// Reads posts without the access rule, mostly with one question to each author, and profiles in the same step.
pub(super) async fn look_up_unchecked(
    posts: &[PostRef],
    users: impl IntoIterator<Item = UserId>,
    cx: &RequestContext,
) -> Result<(BTreeMap<PostId, PostView>, Vec<AccountProfile>), Problem> {
    let profiles = users.into_iter().map(|it| (it, Profile {}));
    let (answers, profiles) =
        join(cx.ask_many_recent(lookups(posts)), cx.ask_many_recent(profiles)).await?;
    Ok((by_id(answers), profiles.into_iter().flatten().collect()))
}

fn lookups(posts: &[PostRef]) -> impl Iterator<Item = (AuthorId, Lookup)> {
    let mut wanted = BTreeMap::<UserId, BTreeSet<PostId>>::new();
    for PostRef { author, post } in posts {
        wanted.entry(*author).or_default().insert(*post);
    }
    wanted.into_iter().flat_map(|(author, posts)| Lookup::all(author, posts))
}

fn by_id(answers: Answers<Lookup>) -> BTreeMap<PostId, PostView> {
    let mut found = BTreeMap::new();
    for answer in answers {
        let answer = answer.expect("each question has as many posts as a lookup may have");
        found.extend(answer.posts.into_iter().flatten().map(|it| (it.post, it)));
    }
    found
}
