//! Access to the texts of notifications: one rule for the list, the live channel and deliveries.
//!
//! The text of a post is read when it is shown, through the rule of posts and as the owner of the inbox, who has to be
//! the caller. Other texts are copies that their services keep current; they are shown while their author is visible.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::blocks::api::hidden;
use crate::notifications::dispatcher::Delivery;
use crate::notifications::inbox::{
    CurrentNotification, CurrentNotifications, FindNotifications, ListedNotification,
};
use crate::notifications::targets::ListTargets;
use crate::notifications::types::{
    COMMENT, DispatcherId, InboxId, MENTION, NotificationId, NotificationSummary, PASSWORD_RESET,
    POST, excerpt,
};
use crate::posts::api::{PostId, PostRef, look_up};
use crate::reactions::api::{CommentOrder, ListComments};

/// The accounts that a reader may see.
pub type VisibleUsers = BTreeMap<UserId, NamedUser>;

/// A user with their names.
#[json]
pub struct NamedUser {
    /// Who.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// The name to show in place of the handle, if they have one: at most 50 characters.
    pub display_name: Option<String>,
}

/// A notification whose excerpt is what the caller may read now.
pub(super) struct CheckedNotification {
    pub(super) listed: ListedNotification,
    /// Whether the caller may see what its latest actor has done. If not, the excerpt is empty.
    is_visible: bool,
}

/// Whether a worker still sends a delivery, and in which form.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum SendDecision {
    /// Sends it, with its notifications as they are now.
    Current(Box<Delivery>, VisibleUsers),
    /// Sends nothing: all of it was read, withdrawn, or is closed to the user, or its device was removed.
    Obsolete,
}

/// Brings a delivery up to date just before it is sent. The caller is its user.
pub async fn sendable(delivery: &Delivery, cx: &RequestContext) -> Result<SendDecision, Problem> {
    if probe::mutant!(DeliveryUnchecked) {
        return Ok(SendDecision::Current(Box::new(delivery.clone()), VisibleUsers::new()));
    }
    if delivery.address.of_person().is_none() {
        let devices = cx.ask(&DispatcherId(delivery.user), &ListTargets {}).await?.items;
        if devices.iter().all(|it| it.target != delivery.target) {
            return Ok(SendDecision::Obsolete);
        }
    }
    // Lines without an actor have no text of a user, and codes and reset links are in no inbox.
    let is_of_user =
        |it: &&NotificationSummary| !it.actors.is_empty() && it.category.as_str() != PASSWORD_RESET;
    let (of_users, others): (Vec<_>, Vec<_>) = delivery.lines.iter().partition(is_of_user);
    let known = tracked(&of_users, cx).await?;
    let mut found: Vec<_> = others.into_iter().cloned().map(unread).collect();
    found.extend(of_users.into_iter().filter(|it| known.is_untracked(it)).cloned().map(untracked));
    found.extend(known.items.into_iter().filter(|it| !it.listed.is_read));
    let (checked, people) = check(found, cx).await?;

    let mut lines = BTreeMap::new();
    for CheckedNotification { listed: ListedNotification { mut line, .. }, is_visible } in checked {
        let had_actors = !line.actors.is_empty();
        line.actors = line.actors.split_off(usize::from(had_actors && !is_visible));
        line.actors.retain(|it| people.contains_key(it));
        if !had_actors || !line.actors.is_empty() {
            lines.insert(line.notification, line);
        }
    }
    let lines: Vec<_> =
        delivery.lines.iter().filter_map(|it| lines.remove(&it.notification)).collect();
    if lines.is_empty() {
        return Ok(SendDecision::Obsolete);
    }
    Ok(SendDecision::Current(Box::new(Delivery { lines, ..delivery.clone() }), people))
}

/// The current state of some lines in the caller's inbox.
async fn tracked(
    lines: &[&NotificationSummary],
    cx: &RequestContext,
) -> Result<CurrentNotifications, Problem> {
    if lines.is_empty() {
        return Ok(CurrentNotifications::default());
    }
    let inbox = InboxId(UserId(cx.account()?));
    let asked: BTreeSet<_> = lines.iter().map(|it| it.notification).collect();
    let find = FindNotifications { notifications: asked.into_iter().collect() };
    cx.ask(&inbox, &find).await
}

/// Those of some notifications that the caller still has. `None` if the inbox does not answer.
pub(super) async fn current(
    notifications: BTreeSet<NotificationId>,
    cx: &RequestContext,
) -> Result<Option<CurrentNotifications>, Problem> {
    if notifications.is_empty() {
        return Ok(Some(CurrentNotifications::default()));
    }
    let inbox = InboxId(UserId(cx.account()?));
    let find = FindNotifications { notifications: notifications.into_iter().collect() };
    Ok(cx.ask_reachable([(inbox, find)]).await?.pop().flatten().map(|Ok(found)| found))
}

/// Applies the rule to notifications, each in its place.
pub(super) async fn check(
    mut found: Vec<CurrentNotification>,
    cx: &RequestContext,
) -> Result<(Vec<CheckedNotification>, VisibleUsers), Problem> {
    find_comments(&mut found, cx).await?;
    let reader = UserId(cx.account()?);
    let users: BTreeSet<UserId> = found.iter().flat_map(|it| it.listed.line.people()).collect();
    let hidden = hidden(&users, cx).await?;
    let profiles =
        cx.ask_many_recent(users.difference(&hidden).map(|it| (*it, Profile {}))).await?;
    let named = |AccountProfile { user, handle, display_name, .. }| {
        (user, NamedUser { user, handle, display_name })
    };
    let people: VisibleUsers = profiles.into_iter().flatten().map(named).collect();
    let posts = look_up(&found.iter().filter_map(source).collect::<Vec<_>>(), cx).await?;

    let text = |found: &CurrentNotification| {
        let line = &found.listed.line;
        let is_hidden = line.actors.first().is_some_and(|it| !people.contains_key(it));
        if is_hidden || unknown_comment_on(found).is_some() {
            return None;
        }
        let Some(source) = source(found) else { return Some(line.excerpt.clone()) };
        let post = posts.get(&source.post)?;
        let is_mentioned = post.mentions.iter().any(|it| it.user == reader);
        let concerns_reader = is_mentioned || line.category.as_str() != MENTION;
        concerns_reader.then(|| excerpt(post.warning.as_ref().unwrap_or(&post.body)))
    };
    let checked = found.into_iter().map(|found| {
        let (text, mut listed) = (text(&found), found.listed);
        let is_visible = text.is_some();
        listed.line.excerpt = text.unwrap_or_default();
        CheckedNotification { listed, is_visible }
    });
    Ok((checked.collect(), people))
}

/// The post whose text a notification shows. A group whose latest notice was withdrawn shows none.
fn source(found: &CurrentNotification) -> Option<PostRef> {
    let line = &found.listed.line;
    if line.excerpt.is_empty() || probe::mutant!(NotificationListUnchecked) {
        return None;
    }
    match line.category.as_str() {
        MENTION | POST => line.subject.map(|it| PostRef { author: it.author, post: it.post }),
        _ => Some(PostRef { author: *line.actors.first()?, post: found.comment? }),
    }
}

/// Finds the comments that older notifications quote: of the latest comments on the post, the one that the actor
/// wrote closest to the time of the notification. A deleted comment is not found.
async fn find_comments(
    found: &mut [CurrentNotification],
    cx: &RequestContext,
) -> Result<(), Problem> {
    let list =
        ListComments { order: CommentOrder::Newest, cursor: None, limit: PageLimit::default() };
    let posts = found.iter().filter_map(unknown_comment_on);
    let pages = cx.ask_many_recent(posts.map(|post| (post, list.clone()))).await?;
    let unknown = found.iter_mut().filter(|it| unknown_comment_on(it).is_some());
    for (CurrentNotification { listed: ListedNotification { line, .. }, comment }, Ok(page)) in
        unknown.zip(pages)
    {
        let shown = page.items.into_iter().filter(|it| !it.is_deleted).map(|it| it.comment);
        let own = shown.filter(|it| line.actors.first() == Some(&it.author)).map(|it| it.post);
        *comment = own.min_by_key(|it| it.0.time().0.abs_diff(line.at.0));
    }
    Ok(())
}

/// The answered post, if a notification quotes a comment without naming it.
fn unknown_comment_on(found: &CurrentNotification) -> Option<PostId> {
    let line = &found.listed.line;
    let is_quote = line.category.as_str() == COMMENT && !line.excerpt.is_empty();
    line.subject.filter(|_| is_quote && found.comment.is_none()).map(|it| it.post)
}

/// A line that no edit or deletion reaches is sent without its text, unless that is read from a post.
fn untracked(mut line: NotificationSummary) -> CurrentNotification {
    if ![COMMENT, MENTION, POST].contains(&line.category.as_str()) {
        line.excerpt.clear();
    }
    unread(line)
}

fn unread(line: NotificationSummary) -> CurrentNotification {
    CurrentNotification {
        listed: ListedNotification { line, is_seen: false, is_read: false },
        comment: None,
    }
}
