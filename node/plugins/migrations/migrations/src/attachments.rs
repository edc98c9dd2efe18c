//! Tells files and polls of earlier releases which posts and messages show them, and threads
//! which of their posts are not public.
//!
//! The shard reports new posts, messages and deletions itself, so one pass is enough. A use that is recorded after its
//! deletion is harmless: the access rules read the post or message.

use std::collections::BTreeMap;

use base::accounts::api::{Account, UserId};
use base::page::PageLimit;
use chat::chat::api::{Conversation, ConversationId, MessageFiles, PageMessageFiles};
use entity::{Problem, RequestContext};
use files::media::api::{BackfillUse, FileUse, LibraryId};
use futures::future::try_join_all;
use social::polls::api::{BackfillOrigin, POSTS_MAX, PagePolls, PollId, PollOwnerId};
use social::posts::api::{AuthorId, PageAttachments, PostAttachments, PostId};
use social::reactions::api::Restrict;

use crate::accounts;
use crate::step::Batch;

/// Lists accounts, and records the attachments of their posts and of conversations.
///
/// Both are one step, because releases 3 and 4 listed the accounts of a shard before they noted any progress of this one.
pub(crate) async fn record_attachments(batch: Batch<'_>) -> Result<(), Problem> {
    accounts::list_accounts(batch).await?;
    for head in batch.rows {
        if let Some(user) = head.entity::<Account>() {
            record_posts(batch.cx, user).await?;
        } else if let Some(conversation) = head.entity::<Conversation>() {
            record_messages(batch.cx, conversation).await?;
        }
    }
    Ok(())
}

async fn record_posts(cx: &RequestContext, owner: UserId) -> Result<(), Problem> {
    let (mut polls, mut after) = (claim_polls(cx, owner).await?, None);
    loop {
        let page = cx.ask(&AuthorId(owner), &PageAttachments { after }).await?;
        let (mut uses, restrict) = (Vec::new(), Restrict { author: owner });
        let private: Vec<_> = page.posts.iter().filter(|it| !it.is_public).collect();
        try_join_all(private.into_iter().map(|it| cx.try_call(&it.post, &restrict))).await?;
        for PostAttachments { post, is_public, files, polls: shown } in page.posts {
            for poll in shown {
                if let Some(posts) = polls.get_mut(&poll) {
                    posts.push(post);
                    posts.drain(..posts.len().saturating_sub(POSTS_MAX));
                }
            }
            if !files.is_empty() {
                uses.push((owner, BackfillUse { files, by: FileUse::Post(post.0), is_public }));
            }
        }
        record_uses(cx, &uses).await?;
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    // All posts of a poll at once: with a private one alone, it would be closed to the readers of the others.
    for (poll, posts) in polls.into_iter().filter(|(_, posts)| !posts.is_empty()) {
        cx.call(&poll, &BackfillOrigin { owner, posts }).await?;
    }
    Ok(())
}

/// Tells the polls of a user their owner, so that they note new posts from now on. Returns them, each without posts.
async fn claim_polls(
    cx: &RequestContext,
    owner: UserId,
) -> Result<BTreeMap<PollId, Vec<PostId>>, Problem> {
    let (mut polls, mut before) = (BTreeMap::new(), None);
    let claim = BackfillOrigin { owner, posts: Vec::new() };
    loop {
        let asked = PagePolls { before, limit: PageLimit::MAX };
        let page = cx.ask(&PollOwnerId(owner), &asked).await?;
        try_join_all(page.polls.iter().map(|poll| cx.try_call(poll, &claim))).await?;
        polls.extend(page.polls.into_iter().map(|poll| (poll, Vec::new())));
        before = page.next;
        if before.is_none() {
            return Ok(polls);
        }
    }
}

async fn record_messages(cx: &RequestContext, conversation: ConversationId) -> Result<(), Problem> {
    let mut after = None;
    loop {
        let page = cx.ask(&conversation, &PageMessageFiles { after }).await?;
        let uses = page.messages.into_iter().map(|MessageFiles { seq, author, files }| {
            let by = FileUse::Message { conversation: conversation.0, seq: seq.0 };
            (author, BackfillUse { files, by, is_public: false })
        });
        let uses: Vec<_> = uses.collect();
        record_uses(cx, &uses).await?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Records the uses of one page. These are calls, not messages: none is under way when a shard is noted as done.
async fn record_uses(cx: &RequestContext, uses: &[(UserId, BackfillUse)]) -> Result<(), Problem> {
    try_join_all(uses.iter().map(|(owner, found)| cx.try_call(&LibraryId(*owner), found)))
        .await
        .map(drop)
}
