//! Cards: posts as lists show them, with the author's handle and the counts.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use entity::builtin::prelude::*;

use crate::blocks::api::{BlockerId, FindHidden};
use crate::posts::access::{across_block, current_posts, look_up};
use crate::posts::types::{Attachment, Mention, PostId, PostRef, PostView, Visibility};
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

/// The comments with a block between their writer and the author whom they answer, as it was a second ago at most. Threads hide
/// them from all readers.
pub(crate) async fn blocked_answers(
    cards: &BTreeMap<PostId, PostCard>,
    cx: &RequestContext,
) -> Result<BTreeSet<PostId>, Problem> {
    let answers = cards.values().filter_map(|it| Some((it.reply_to?.author, it)));
    let answers: Vec<_> = answers.filter(|(answered, it)| *answered != it.author).collect();
    let mut writers = BTreeMap::<UserId, Vec<UserId>>::new();
    for (answered, card) in &answers {
        writers.entry(*answered).or_default().push(card.author);
    }
    let asked = writers.iter().map(|(it, all)| (BlockerId(*it), FindHidden { users: all.clone() }));
    let found = cx.ask_many_recent(asked).await?.into_iter().flatten();
    let pairs = writers.into_keys().zip(found).flat_map(|(answered, hidden)| {
        across_block(hidden.users.into_iter()).map(move |writer| (answered, writer))
    });
    let pairs: BTreeSet<_> = pairs.collect();
    let blocked =
        answers.into_iter().filter(|(answered, it)| pairs.contains(&(*answered, it.author)));
    Ok(blocked.map(|(_, it)| it.post).collect())
}
