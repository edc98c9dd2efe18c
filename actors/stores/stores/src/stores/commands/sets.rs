//! Commands for sets.

use resp::RespReply;
use resp::number::parse_integer;

use crate::stores::commands::dispatch::{Args, RespResult};
use crate::stores::commands::hashes::look_up;
use crate::stores::partition::rows::CollectionType;
use crate::stores::partition::tx::Tx;

/// The reply for the members of a set. Integers are in their order, as in a small set of Redis.
pub(super) fn show(names: impl IntoIterator<Item = Vec<u8>>) -> RespReply {
    let mut names: Vec<_> = names.into_iter().collect();
    if names.iter().all(|it| parse_integer(it).is_some()) {
        names.sort_by_cached_key(|it| parse_integer(it));
    }
    RespReply::Set(names.into_iter().map(RespReply::Bulk).collect())
}

pub(super) fn add(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let mut set = tx.open_or_create(args.take()?, CollectionType::Set)?;
    tx.prefetch_members(&set.it, args.peek());
    let added = args.rest().iter().filter(|it| tx.put_member(&mut set.it, it, b"")).count();
    if added > 0 {
        tx.save(set);
    }
    Ok(added.into())
}

pub(super) fn contains(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    look_up(tx, args, CollectionType::Set, |_, member| member.is_some().into())
}

pub(super) fn members(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let set = tx.collection(args.take()?, CollectionType::Set)?;
    Ok(show(set.iter().flat_map(|it| tx.members(it)).map(|it| it.name)))
}

pub(super) fn pop(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (key, count) = (args.take()?, args.pop_count()?);
    args.end()?;
    let mut popped = Vec::new();
    if let Some(mut set) = tx.open(key, CollectionType::Set)?.filter(|_| count != Some(0)) {
        for member in tx.random_members(&set.it, count.unwrap_or(1).try_into().unwrap_or(i64::MAX))
        {
            tx.replace_member(&mut set.it, &member.name, Some(&member.element), None);
            popped.push(member.name);
        }
        tx.save(set);
    }
    Ok(if count.is_some() { show(popped) } else { popped.pop().into() })
}

pub(super) fn move_member(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let (from, to, name) = (args.take()?, args.take()?, args.take()?);
    let Some(mut source) = tx.open(from, CollectionType::Set)? else { return Ok(false.into()) };
    let mut target = tx.open_or_create(to, CollectionType::Set)?;
    let is_there = tx.member(&source.it, name).is_some();
    if is_there && from != to {
        tx.remove_member(&mut source.it, name);
        tx.save(source);
        if tx.put_member(&mut target.it, name, b"") {
            tx.save(target);
        }
    }
    Ok(is_there.into())
}
