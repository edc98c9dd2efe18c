//! Mentions of a message, with `@everyone`: it stands for a mention of each other member of a small conversation.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Operating, Stop};
use social::blocks::api::{BlockerId, FindHidden};
use social::posts::api::{Mention, mentioned, mentions};

use crate::chat::api::{ChatRole, ConversationId, ConversationKind, PageRoster, Roster, Summarize};
use crate::chat::view::Users;

/// The users whom the caller mentions in a text. In a channel, `@everyone` is for admins.
pub(super) fn mentioned_in(
    conversation: ConversationId,
    body: &str,
    cx: &mut Operating<'_>,
) -> Result<Vec<Mention>, Stop> {
    let mut named = mentioned(body, cx)?;
    if !mentions(body).iter().any(|it| it.to_string() == "everyone") {
        return Ok(named);
    }
    let summary = cx.ask(&conversation, &Summarize {})??;
    let least =
        if summary.kind == ConversationKind::Channel { ChatRole::Admin } else { ChatRole::Member };
    if summary.is_large || summary.role < Some(least) {
        return Ok(named);
    }

    let mut members = members(conversation, cx)?;
    let author = UserId(cx.account()?);
    members.retain(|user| *user != author && named.iter().all(|it| it.user != *user));
    let asked = FindHidden { users: members.iter().copied().collect() };
    let hidden = cx.ask(&BlockerId(author), &asked)??.users;
    // Members whom the author mutes are mentioned: they would learn of the mute otherwise.
    for blocked in hidden.iter().filter(|it| it.is_blocked || it.is_blocking) {
        members.remove(&blocked.user);
    }
    let users = Users::find(&members, cx)?;
    let others = members.into_iter().filter_map(|it| users.get(it));
    named.extend(others.map(|it| Mention { user: it.user, handle: it.handle }));
    Ok(named)
}

/// The members of a small conversation: two pages at most.
fn members(conversation: ConversationId, cx: &mut Operating<'_>) -> Result<BTreeSet<UserId>, Stop> {
    let mut asked = PageRoster { roster: Roster::Members, cursor: None, limit: PageLimit::MAX };
    let mut members = BTreeSet::new();
    loop {
        let page = cx.ask(&conversation, &asked)??;
        members.extend(page.users.iter().map(|it| it.user));
        asked.cursor = page.next;
        if asked.cursor.is_none() {
            return Ok(members);
        }
    }
}
