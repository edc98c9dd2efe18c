//! Blocks and mutes on live channels: who is hidden from whom.
//!
//! Routes ask the same of the blocks service without the read cache.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::page::PageLimit;
use entity::{Id, Operating, Stop};
use social::blocks::api::{BarredPage, BlockerId, FindHidden, ListMuted};

/// Those pairs of reader and user in which the reader is not to see the user.
pub(super) fn hidden_pairs(
    pairs: BTreeSet<(UserId, UserId)>,
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<(UserId, UserId)>, Stop> {
    let question = |&(reader, user): &_| (BlockerId(reader), FindHidden { users: vec![user] });
    let answers = cx.ask_many_recent(pairs.iter().map(question))?;
    let answered = pairs.into_iter().zip(answers);
    Ok(answered.filter_map(|(pair, Ok(it))| (!it.users.is_empty()).then_some(pair)).collect())
}

/// The readers from whom one of some users may be hidden.
///
/// Both sides know a block, so each user is asked once about all readers. Only the reader knows a mute: that question is
/// the same for every message, so the read cache answers it.
pub(super) fn hiding_readers(
    users: &BTreeSet<UserId>,
    readers: &[Id],
    cx: &mut Operating<'_>,
) -> Result<BTreeSet<UserId>, Stop> {
    if users.is_empty() {
        return Ok(BTreeSet::new());
    }
    let readers = readers.iter().copied().map(UserId);
    let blocks = FindHidden { users: readers.clone().collect() };
    let blocks = cx.ask_many(users.iter().map(|it| (BlockerId(*it), blocks.clone())))?;
    let mutes = ListMuted { cursor: None, limit: PageLimit::MAX };
    let mutes = cx.ask_many_recent(readers.clone().map(|it| (BlockerId(it), mutes.clone())))?;

    let blocked = blocks.into_iter().flat_map(|Ok(it)| it.users);
    let blocked = blocked.filter(|it| it.is_blocked || it.is_blocking).map(|it| it.user);
    let muting =
        readers.zip(mutes).filter_map(|(it, Ok(page))| may_have(&page, users).then_some(it));
    Ok(blocked.chain(muting).collect())
}

/// Whether one of some users is on the first page of a list, or would be on a later one.
fn may_have(first: &BarredPage, users: &BTreeSet<UserId>) -> bool {
    first.users.iter().any(|it| users.contains(&it.user))
        || first.next.is_some_and(|end| users.last() > Some(&end))
}
