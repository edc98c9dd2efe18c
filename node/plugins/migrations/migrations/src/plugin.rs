//! All steps, and the plugin that runs them.

use std::collections::BTreeMap;
use std::time::Duration;

use base::accounts::api::{Account, AnnounceLock, Names, ProfileRow, UserId};
use base::page::PageLimit;
use chat::chat::api::{Conversation, ConversationId, MessageFiles, PageMessageFiles};
use cluster::slots::SLOTS;
use edge::certificates::api::{AcmeAccount, KeepAcmeAccount};
use edge::upstreams::api::UpstreamCatalogId;
use entity::{Data, Kind, Problem, Release, RequestContext, Table};
use files::media::api::{BackfillUse, FileUse, LibraryId};
use futures::FutureExt;
use futures::future::{join, join_all, try_join_all};
use gateway::Plugin;
use gateway::part::ConfiguredPart;
use key_migration::move_keys;
use moderation::moderation::api::{ADDED_ACCOUNTS_MAX, AccountListId, AddAccounts, MigrationId};
use runtime::client::Client;
use runtime::led::ScannedRow;
use social::notifications::api::{JoinAllTopic, SubscriberId};
use social::polls::api::{BackfillOrigin, POSTS_MAX, PagePolls, PollId, PollOwnerId};
use social::posts::api::{
    AuthorId, BucketId, IndexPosts, PageAttachments, PostAttachments, PostId, ReadIndexedSlots,
};
use social::reactions::api::Restrict;

use crate::step::{DataMigration, MigrationWork, PERIOD, ScanBatch};

/// Interval between the rounds of a step that keeps the node from being ready.
const AWAITED_PERIOD: Duration = Duration::from_millis(200);

/// All steps. They run side by side, so none may rely on another. A number is stored, and is never reused.
static STEPS: [DataMigration; 6] = [
    DataMigration {
        id: MigrationId::ATTACHMENTS,
        name: "attachments",
        needs_finalization: false,
        work: MigrationWork::Scan(&[Account::TAG, Conversation::TAG], None, |it| {
            record_attachments(it).boxed()
        }),
    },
    DataMigration {
        id: MigrationId(1),
        name: "index of posts",
        needs_finalization: false,
        work: MigrationWork::Scan(&[Account::TAG], None, |it| index_posts(it).boxed()),
    },
    DataMigration {
        id: MigrationId(2),
        name: "ACME account",
        needs_finalization: false,
        work: MigrationWork::Once(|it| move_acme_account(it).boxed()),
    },
    DataMigration {
        id: MigrationId(3),
        name: "topic all",
        needs_finalization: true,
        work: MigrationWork::Scan(&[Account::TAG], None, |it| join_all_topic(it).boxed()),
    },
    DataMigration {
        id: MigrationId(4),
        name: "locked accounts",
        needs_finalization: true,
        work: MigrationWork::Scan(&[Account::TAG], Some(Names::TAG), |it| {
            announce_locks(it).boxed()
        }),
    },
    DataMigration {
        id: MigrationId(5),
        name: "keys",
        needs_finalization: true,
        work: MigrationWork::Once(|it| move_keys(it).boxed()),
    },
];

pub fn plugin() -> Plugin {
    let part = || {
        ConfiguredPart::new(|node| {
            start(&node.gateway.client);
            Ok(())
        })
    };
    let services = moderation::services().chain(edge::services());
    Plugin::new("migrations")
        .with(key_migration::plugin())
        .services(services)
        .part_with(move |_| Ok(part()))
}

/// Runs the steps on a node, until each is complete on all shards.
///
/// A node whose cluster was raised to the floor or restored since its start is not ready before those that can run are.
pub fn start(client: &Client) {
    // The shards that an older program leads would never be done.
    let is_upgraded =
        client.router().metadata().nodes.values().all(|it| it.release == Release::NEWEST.0);
    let (is_awaited, own) = (is_upgraded && client.node().begin_data_migration(), client.clone());
    client.supervisor().keep("migrations", move || run(own.clone(), is_awaited));
}

async fn run(client: Client, is_awaited: bool) {
    let release = client.router().metadata().release();
    let (awaited, others): (Vec<&DataMigration>, Vec<&DataMigration>) =
        STEPS.iter().partition(|it| is_awaited && it.can_run_at(release));
    let awaited = join_all(awaited.into_iter().map(|it| it.run(&client, AWAITED_PERIOD)));
    let others = join_all(others.into_iter().map(|it| it.run(&client, PERIOD)));
    join(awaited.map(|_| client.node().end_data_migration()), others).await;
}

// Events do the following for new accounts; accounts of earlier releases need these steps.

/// Adds accounts to the moderators' list.
async fn list_accounts(ScanBatch { cx, rows, .. }: ScanBatch<'_>) -> Result<(), Problem> {
    for users in active(rows).chunks(ADDED_ACCOUNTS_MAX) {
        cx.call(&AccountListId::ONLY, &AddAccounts { users: users.to_vec() }).await?;
    }
    Ok(())
}

/// Adds accounts to the topic `all`, which they have joined only if their app requested that.
async fn join_all_topic(ScanBatch { cx, rows, .. }: ScanBatch<'_>) -> Result<(), Problem> {
    let subscribers: Vec<_> = active(rows).into_iter().map(SubscriberId).collect();
    try_join_all(subscribers.iter().map(|it| cx.try_call(it, &JoinAllTopic {}))).await.map(drop)
}

/// Announces the locks in rows of names, so that the posts of these accounts are kept to their followers.
async fn announce_locks(ScanBatch { cx, rows, .. }: ScanBatch<'_>) -> Result<(), Problem> {
    let locked =
        rows.iter().filter(|it| ProfileRow::decode(&it.value).is_ok_and(|it| it.is_locked));
    let users: Vec<_> = locked.filter_map(ScannedRow::entity::<Account>).collect();
    try_join_all(users.iter().map(|it| cx.try_call(it, &AnnounceLock {}))).await.map(drop)
}

/// The accounts among some heads that have an owner.
fn active(heads: &[ScannedRow]) -> Vec<UserId> {
    let is_active =
        |it: &&ScannedRow| matches!(Account::decode(&it.value), Ok(Account::Active { .. }));
    heads.iter().filter(is_active).filter_map(ScannedRow::entity::<Account>).collect()
}

// Records in files and polls of earlier releases which posts and messages show them, and in threads which of their
// posts are not public.
//
// The shard reports new posts, messages and deletions itself, so one pass is enough. A use that is recorded after its
// deletion is harmless: the access rules read the post or message.

/// Lists accounts, and records the attachments of their posts and of conversations.
///
/// Both are one step, because releases 3 and 4 listed the accounts of a shard before they noted any progress of this one.
async fn record_attachments(batch: ScanBatch<'_>) -> Result<(), Problem> {
    list_accounts(batch).await?;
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

/// Sets the owner of a user's polls, so that they record new posts from now on. Returns the polls, each without posts.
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

// Adds the posts of earlier releases to the index, so that they are found by their id alone.

/// Indexes the posts of accounts, unless release 4 has finished their shard.
async fn index_posts(ScanBatch { cx, shard, rows }: ScanBatch<'_>) -> Result<(), Problem> {
    let indexed = cx.ask(&BucketId(0), &ReadIndexedSlots { shard: shard.0 }).await?;
    if indexed >= u32::from(SLOTS) {
        return Ok(());
    }
    let users: Vec<UserId> = rows.iter().filter_map(ScannedRow::entity::<Account>).collect();
    try_join_all(users.into_iter().map(|it| index_author(cx, AuthorId(it)))).await.map(drop)
}

async fn index_author(cx: &RequestContext, author: AuthorId) -> Result<(), Problem> {
    let mut after = None;
    loop {
        let page = cx.call(&author, &IndexPosts { after }).await?;
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

// Moves the credentials of earlier releases into rows, where they are sealed.

/// Release 3 kept the ACME account in a head. Reading it moves it to a row.
async fn move_acme_account(client: &Client) -> Result<(), Problem> {
    let none = AcmeAccount { directory: String::new(), credentials: String::new() };
    client.context().try_call(&UpstreamCatalogId::ONLY, &KeepAcmeAccount(none)).await.map(drop)
}
