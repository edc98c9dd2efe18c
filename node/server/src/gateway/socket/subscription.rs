//! Subscription of one connection to a channel, with recovery of missed items.

use std::sync::Arc;
use std::time::Duration;

use entity::{Caller, Offset};

use super::command::Position;
use super::reply::{
    Code, INSUFFICIENT_STATE, INTERNAL_ERROR, NOT_AVAILABLE, PERMISSION_DENIED, Reply,
    UNKNOWN_CHANNEL, UNRECOVERABLE, UNSUBSCRIBED,
};
use crate::gateway::channels::{
    Followed, Hub, Line, Membership, Outbox, Past, Publication, Push, Refused,
};
use crate::gateway::knobs::Knobs;

/// A channel as one connection follows it.
#[derive(Debug)]
pub(super) enum Subscription {
    /// It is on its way: what comes meanwhile is held back until the client has its reply.
    Joining {
        /// Tells it from others of the same name.
        number: u64,
        held: Held,
    },
    /// The client has all items up to here, if it is a channel that has items.
    Live { position: Offset, membership: Membership },
}

/// What is held back.
#[derive(Debug, Default)]
pub(super) struct Held {
    pub(super) pushes: Vec<Push>,
    bytes: usize,
}

/// What a client learns that follows a channel from now on.
#[derive(Debug)]
pub(super) struct Begun {
    pub(super) membership: Membership,
    /// None: the channel has no items, but says how something is now.
    pub(super) place: Option<Place>,
}

/// Where a client is in a stream.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) epoch: String,
    /// Items behind it are still to come.
    pub(super) position: Offset,
    /// Where the client is before it has handled `publications`. It notes this position at once, and would lose
    /// them under a later one if the connection ended meanwhile.
    pub(super) begins: Offset,
    pub(super) was_recovering: bool,
    /// Whether it has missed nothing.
    pub(super) is_recovered: bool,
    /// What came since it was here.
    pub(super) publications: Vec<Publication>,
}

/// What is to be done with something that was pushed.
#[derive(Debug)]
pub(super) enum Due {
    /// Nothing: the client has it, or is not to have it yet.
    Nothing,
    /// Send this line.
    Line(Arc<Line>),
    /// The subscription ends. The code tells the client whether to begin again.
    End(Code),
}

impl Held {
    /// Holds back what has room. Where something has none, the client has to begin again once it has its
    /// reply.
    fn push(&mut self, push: Push, room: &mut usize) {
        let bytes = push.bytes();
        if bytes <= *room {
            self.bytes += bytes;
            *room -= bytes;
            self.pushes.push(push);
        } else {
            let channel = Arc::clone(push.channel());
            *room += std::mem::take(&mut self.bytes);
            self.pushes = vec![Push::Lost { channel }];
        }
    }
}

impl Subscription {
    /// Bytes that it holds back.
    pub(super) fn held_bytes(&self) -> usize {
        match self {
            Self::Joining { held, .. } => held.bytes,
            Self::Live { .. } => 0,
        }
    }

    /// Something was pushed. What has to be held back takes of the room that there is for that.
    pub(super) fn pushed(&mut self, push: Push, room: &mut usize) -> Due {
        match self {
            Self::Joining { held, .. } => {
                held.push(push, room);
                Due::Nothing
            }
            Self::Live { position, membership } => match push {
                Push::Denied { .. } if membership.is_removed() => Due::End(UNSUBSCRIBED),
                // It was meant for an earlier subscription to the channel.
                Push::Denied { .. } => Due::Nothing,
                Push::Lost { .. } => Due::End(INSUFFICIENT_STATE),
                Push::Item(line) if line.offset <= *position => Due::Nothing,
                Push::Item(line) if line.offset.0 > position.0 + 1 => Due::End(INSUFFICIENT_STATE),
                Push::Item(line) => {
                    *position = line.offset;
                    Due::Line(line)
                }
                Push::State(line) => Due::Line(line),
            },
        }
    }
}

/// Follows a channel, and reads what came since the client was here.
///
/// # Errors
///
/// Why not.
pub(super) async fn begin(
    hub: &Hub,
    channel: &str,
    caller: &Caller,
    outbox: &Arc<Outbox>,
    since: Option<Position>,
) -> Result<Begun, Code> {
    // First of all: what comes while the past is read is not missed.
    let Followed { membership, position } =
        hub.follow(channel, caller, outbox).await.map_err(code)?;
    let Some(position) = position else { return Ok(Begun { membership, place: None }) };
    if probe::buggify!(PastLate) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let (epoch, was_recovering) = (hub.epoch(), since.is_some());
    let is_needed = since.as_ref().is_some_and(|it| it.is_needed);
    let (is_recovered, publications) = (false, Vec::new());
    let begins = position;
    let mut place = Place { epoch, position, begins, was_recovering, is_recovered, publications };
    let Knobs { recovered_max, .. } = *hub.knobs();
    if let Some(since) = since.filter(|it| it.is_of(&place.epoch)) {
        let is_skipped = probe::mutant!(RecoverySkipped);
        let seen = if is_skipped { position } else { since.offset };
        let from = Offset(seen.0.saturating_add(1));
        let past = hub.past(channel, caller, from, recovered_max + 1).await.map_err(code)?;
        place.recover(seen, past, recovered_max);
        if probe::mutant!(RecoveryDoubled) {
            place.position = position;
        }
    }
    if is_needed && !place.is_recovered {
        return Err(UNRECOVERABLE);
    }
    probe::sometimes!(SocketRecovered, place.is_recovered);
    probe::sometimes!(SocketGapTold, place.was_recovering && !place.is_recovered);
    Ok(Begun { membership, place: Some(place) })
}

impl Begun {
    /// Items behind this position are still to come.
    pub(super) fn position(&self) -> Offset {
        self.place.as_ref().map_or(Offset(0), |it| it.position)
    }
}

impl Place {
    fn recover(&mut self, seen: Offset, past: Past, limit: usize) {
        let Past { last, publications } = past;
        let is_next = publications.first().is_none_or(|it| it.offset.0 == seen.0 + 1);
        let is_known = seen <= last && is_next && (publications.is_empty() == (seen == last));
        if !is_known || publications.len() > limit {
            return;
        }
        let end = publications.last().map_or(seen, |it| it.offset);
        // This node may be behind the one that the client comes from.
        (self.position, self.publications) = (end.max(self.position), publications);
        (self.begins, self.is_recovered) = (seen, true);
    }
}

/// Reads what was published before.
///
/// # Errors
///
/// Why not.
pub(super) async fn read_history(
    hub: &Hub,
    caller: &Caller,
    wanted: &History,
) -> Result<Reply, Code> {
    let History { id, channel, limit, since, is_reverse } = wanted;
    let epoch = hub.epoch();
    if since.as_ref().is_some_and(|it| !it.is_of(&epoch)) {
        return Err(UNRECOVERABLE);
    }
    let limit = usize::try_from(*limit).unwrap_or(usize::MAX).min(hub.knobs().recovered_max);
    let top = hub.past(channel, caller, Offset::MAX, 1).await.map_err(code)?.last;
    let from = match (since, is_reverse) {
        (Some(since), false) => Offset(since.offset.0.saturating_add(1)),
        (None, false) => Offset(1),
        (since, true) => {
            let end = since.as_ref().map_or(top.0 + 1, |it| it.offset.0);
            Offset(end.saturating_sub(limit as u64).max(1))
        }
    };
    let mut publications = Vec::new();
    if limit > 0 && from <= top {
        publications = hub.past(channel, caller, from, limit).await.map_err(code)?.publications;
    }
    if *is_reverse {
        let end = since.as_ref().map_or(Offset::MAX, |it| it.offset);
        publications.retain(|it| it.offset < end);
        publications.reverse();
    }
    Ok(Reply::Past { id: *id, epoch, last: top, publications })
}

/// Which part of the past of a channel.
#[derive(Debug)]
pub(super) struct History {
    pub(super) id: u64,
    pub(super) channel: String,
    pub(super) limit: u64,
    pub(super) since: Option<Position>,
    pub(super) is_reverse: bool,
}

fn code(refused: Refused) -> Code {
    match refused {
        Refused::Unknown => UNKNOWN_CHANNEL,
        Refused::Forbidden => PERMISSION_DENIED,
        Refused::NoPast => NOT_AVAILABLE,
        Refused::NotNow => INTERNAL_ERROR,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(offset: u64) -> Push {
        let data = serde_json::value::to_raw_value("0123456789").expect("it is JSON");
        let publication = Publication { offset: Offset(offset), data };
        Push::Item(publication.line(&"feed:1".into()).into())
    }

    /// What is held back: offsets of items, and none where the client has to begin again.
    fn held(subscription: &Subscription) -> Vec<Option<u64>> {
        let Subscription::Joining { held, .. } = subscription else { return Vec::new() };
        let offset = |push: &Push| match push {
            Push::Item(line) => Some(line.offset.0),
            Push::State(_) | Push::Lost { .. } | Push::Denied { .. } => None,
        };
        held.pushes.iter().map(offset).collect()
    }

    fn joining() -> Subscription {
        Subscription::Joining { number: 1, held: Held::default() }
    }

    #[test]
    fn what_comes_while_a_subscription_begins_is_held_back_and_takes_of_the_room() {
        let bytes = item(1).bytes();
        let (mut subscription, mut room) = (joining(), 3 * bytes);
        for offset in 1..=3 {
            assert!(matches!(subscription.pushed(item(offset), &mut room), Due::Nothing));
        }
        assert_eq!(held(&subscription), [Some(1), Some(2), Some(3)]);
        assert_eq!((subscription.held_bytes(), room), (3 * bytes, 0));
    }

    #[test]
    fn what_has_no_room_makes_the_client_begin_again_and_gives_the_room_to_others() {
        let bytes = item(1).bytes();
        let (mut subscription, mut other, mut room) = (joining(), joining(), 2 * bytes);
        for offset in 1..=3 {
            subscription.pushed(item(offset), &mut room);
        }
        assert_eq!((held(&subscription), subscription.held_bytes()), (vec![None], 0));
        assert_eq!(room, 2 * bytes);
        for offset in 1..=2 {
            other.pushed(item(offset), &mut room);
        }
        // Its neighbour has all of the room now: it stays as it is.
        subscription.pushed(item(4), &mut room);
        assert_eq!((held(&other), held(&subscription)), (vec![Some(1), Some(2)], vec![None]));
        assert_eq!((other.held_bytes(), room), (2 * bytes, 0));
    }
}
