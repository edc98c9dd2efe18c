//! Commands that list the pending entries of a group, and give them to another consumer.

use entity::transaction::Order;
use resp::Reply;

use crate::stores::blob::Binary;
use crate::stores::commands::dispatch::{Answer, Args, Error, SYNTAX};
use crate::stores::commands::groups::{OpenGroup, name};
use crate::stores::commands::stream_info::consumers;
use crate::stores::commands::streams::{self, parse_bound, parse_id, show_id};
use crate::stores::partition::rows::{Delivery, Pending, Position};
use crate::stores::partition::tx::Tx;

/// Pending entries that `XAUTOCLAIM` looks at for each that it may claim. Source: Redis.
const ATTEMPTS_PER_CLAIM: usize = 10;

/// How entries are claimed.
struct Claim<'a> {
    consumer: &'a [u8],
    idle_min: u64,
    /// The time of the delivery.
    at: u64,
    /// The count of deliveries, if it is given.
    count: Option<u64>,
    is_forced: bool,
    is_id_only: bool,
}

enum Claimed {
    Yes(Reply),
    No,
    /// The entry is gone, and no longer pending.
    Deleted,
}

fn milliseconds(args: &mut Args<'_>) -> Result<u64, Error> {
    Ok(args.integer()?.try_into().unwrap_or(0))
}

impl<'a> Claim<'a> {
    fn take(args: &mut Args<'a>, now: u64) -> Result<Self, Error> {
        let (consumer, idle_min) = (name(args.take()?)?, milliseconds(args)?);
        Ok(Self { consumer, idle_min, at: now, count: None, is_forced: false, is_id_only: false })
    }

    fn apply(&self, tx: &mut Tx<'_>, group: &mut OpenGroup, id: Position) -> Claimed {
        let old = group.delivery(tx, id);
        let Some(element) = streams::find(tx, &group.stream, id) else {
            old.inspect(|it| group.replace(tx, id, Some(it), None));
            return Claimed::Deleted;
        };
        if old.as_ref().map_or(!self.is_forced, |it| tx.now.saturating_sub(it.at) < self.idle_min) {
            return Claimed::No;
        }
        let counted =
            old.as_ref().map_or(1, |it| it.count).saturating_add((!self.is_id_only).into());
        let new = Delivery {
            consumer: Binary(self.consumer.to_vec()),
            at: self.at.min(tx.now),
            count: self.count.unwrap_or(counted),
        };
        group.note_active(tx, self.consumer);
        group.replace(tx, id, old.as_ref(), Some(&new));
        Claimed::Yes(if self.is_id_only { show_id(id) } else { streams::show(tx, &(id, element)) })
    }
}

pub(super) fn claim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let key = args.take()?;
    let mut group = OpenGroup::open(tx, key, args.take()?)?;
    let (mut claim, mut ids) = (Claim::take(args, tx.now)?, Vec::new());
    while let Ok(word) = args.take() {
        match &*word.to_ascii_lowercase() {
            b"idle" => claim.at = tx.now.saturating_sub(milliseconds(args)?),
            b"time" => claim.at = milliseconds(args)?,
            b"retrycount" => claim.count = args.integer()?.try_into().ok(),
            b"force" => claim.is_forced = true,
            b"justid" => claim.is_id_only = true,
            b"lastid" => {
                group.it.last_delivered = group.it.last_delivered.max(parse_id(args.take()?, 0)?);
            }
            _ => ids.push(parse_id(word, 0)?),
        }
    }
    group.see(tx, key, claim.consumer);
    let mut claimed = Vec::new();
    for id in ids {
        if let Claimed::Yes(reply) = claim.apply(tx, &mut group, id) {
            claimed.push(reply);
        }
    }
    group.save(tx);
    Ok(Reply::Array(claimed))
}

pub(super) fn auto_claim(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    const COUNT: &str = "ERR COUNT must be > 0";
    let (key, group, mut claim) = (args.take()?, args.take()?, Claim::take(args, tx.now)?);
    let (first, mut count) = (parse_bound(args.take()?, Order::Up)?, 100);
    while let Some(option) = args.option() {
        match &*option {
            "count" => count = args.at_least(1, COUNT)?,
            "justid" => claim.is_id_only = true,
            _ => return Err(SYNTAX.into()),
        }
    }
    let mut attempts = count.checked_mul(ATTEMPTS_PER_CLAIM).ok_or(COUNT)?;
    let mut group = OpenGroup::open(tx, key, group)?;
    group.see(tx, key, claim.consumer);
    let mut cursor = group.deliveries(first, Position::MAX, count + 1);
    let (mut claimed, mut deleted) = (Vec::new(), Vec::new());
    let next = loop {
        let Some(id) = cursor.next(tx).map(|it| it.0.position()) else { break Position(0) };
        if attempts == 0 || claimed.len() + deleted.len() == count {
            break id;
        }
        attempts -= 1;
        match claim.apply(tx, &mut group, id) {
            Claimed::Yes(reply) => claimed.push(reply),
            Claimed::Deleted => deleted.push(show_id(id)),
            Claimed::No => {}
        }
    };
    group.save(tx);
    Ok(Reply::array([show_id(next), Reply::Array(claimed), Reply::Array(deleted)]))
}

pub(super) fn pending(tx: &mut Tx<'_>, args: &mut Args<'_>) -> Answer {
    let (key, group) = (args.take()?, args.take()?);
    if args.left() == 0 {
        let group = OpenGroup::open(tx, key, group)?;
        return Ok(summary(tx, &group));
    }
    let idle_min = if args.flag("idle") { milliseconds(args)? } else { 0 };
    let ids = (parse_bound(args.take()?, Order::Up)?, parse_bound(args.take()?, Order::Down)?);
    let (count, consumer, now) =
        (args.integer()?.try_into().unwrap_or(0), args.take().ok(), tx.now);
    args.end()?;
    let idle = |it: &Delivery| now.saturating_sub(it.at);
    let is_wanted =
        |it: &Delivery| idle(it) >= idle_min && consumer.is_none_or(|name| name == it.consumer.0);
    let found = OpenGroup::open(tx, key, group)?.select(tx, ids, count, is_wanted);
    let show = |(id, it): &(_, Delivery)| {
        Reply::array([show_id(*id), Reply::bulk(&it.consumer.0), idle(it).into(), it.count.into()])
    };
    Ok(Reply::array(found.iter().map(show)))
}

fn summary(tx: &mut Tx<'_>, group: &OpenGroup) -> Reply {
    let [first, last] = [Order::Up, Order::Down].map(|end| {
        let edge =
            tx.scan::<Pending>(group.pending_range(Position(0), Position::MAX), end, 1).pop();
        edge.map(|it| show_id(it.0.position())).into()
    });
    let busy = consumers(tx, group).into_iter().filter(|it| it.1.pending > 0);
    let busy = busy.map(|(name, it)| Reply::array([name, it.pending.to_string().into_bytes()]));
    let busy = if group.it.pending == 0 { Reply::NullArray } else { Reply::array(busy) };
    Reply::array([group.it.pending.into(), first, last, busy])
}
