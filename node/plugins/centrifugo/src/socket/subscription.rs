//! Subscription of one connection to a channel, with recovery of missed items.

use std::sync::Arc;
use std::time::Duration;

use entity::Offset;

use super::grant::NamespaceSubscription;
use crate::channels::codes::{Code, INSUFFICIENT_STATE, UNRECOVERABLE, UNSUBSCRIBED};
use crate::channels::{
    ChannelHistoryPage, ChannelHub, ChannelPush, ChannelSubscription, ClientPosition, EncodedPush,
    Publication, ResolvedChannel, SendQueue, SubscribeError, TopicMembership,
};
use crate::knobs::SessionLimits;

/// A channel as one connection follows it.
#[derive(Debug)]
pub(super) enum Subscription {
    /// It is on its way: what comes meanwhile is held back until the client has its reply.
    Joining {
        /// Distinguishes it from other subscriptions of the same name.
        number: u64,
        held: BufferedPushes,
    },
    /// The client has all items up to here, if it is a channel that has items.
    Live {
        position: Offset,
        membership: TopicMembership,
        extras: Option<Box<NamespaceSubscription>>,
    },
}

/// What is held back.
#[derive(Debug, Default)]
pub(super) struct BufferedPushes {
    pub(super) pushes: Vec<ChannelPush>,
    bytes: usize,
}

/// Initial state of a new subscription, which is reported to the client.
#[derive(Debug)]
pub(super) struct SubscriptionStart {
    pub(super) membership: TopicMembership,
    /// None: the channel has no items, but says how something is now.
    pub(super) place: Option<SubscriptionCursor>,
}

/// Where a client is in a stream.
#[derive(Debug)]
pub(super) struct SubscriptionCursor {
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

/// Action that the session takes for a push.
#[derive(Debug)]
pub(super) enum PushAction {
    /// Nothing: the client has it, or is not to have it yet.
    Nothing,
    /// Send this line.
    Line(Arc<EncodedPush>),
    /// The subscription ends. The code tells the client whether to begin again.
    End(Code),
}

impl BufferedPushes {
    /// Holds back what has room. Where something has none, the client has to begin again once it has its
    /// reply.
    fn push(&mut self, push: ChannelPush, room: &mut usize) {
        let bytes = push.bytes();
        if bytes <= *room {
            self.bytes += bytes;
            *room -= bytes;
            self.pushes.push(push);
        } else {
            let channel = Arc::clone(push.channel());
            *room += std::mem::take(&mut self.bytes);
            self.pushes = vec![ChannelPush::Lost { channel }];
        }
    }
}

impl Subscription {
    /// What it has if it is live, and in a namespace.
    pub(super) fn extras(&self) -> Option<&NamespaceSubscription> {
        match self {
            Self::Joining { .. } => None,
            Self::Live { extras, .. } => extras.as_deref(),
        }
    }

    /// Bytes that it holds back.
    pub(super) fn held_bytes(&self) -> usize {
        match self {
            Self::Joining { held, .. } => held.bytes,
            Self::Live { .. } => 0,
        }
    }

    /// Handles a push. One that has to be held back is deducted from the budget `room`.
    pub(super) fn pushed(&mut self, push: ChannelPush, room: &mut usize) -> PushAction {
        match self {
            Self::Joining { held, .. } => {
                held.push(push, room);
                PushAction::Nothing
            }
            Self::Live { position, membership, extras } => match push {
                ChannelPush::Unsubscribed { .. } => PushAction::End(UNSUBSCRIBED),
                ChannelPush::Presence(line)
                    if extras.as_ref().is_some_and(|it| it.joins_and_leaves.is_some()) =>
                {
                    PushAction::Line(line)
                }
                ChannelPush::Denied { .. } if membership.is_removed() => {
                    PushAction::End(UNSUBSCRIBED)
                }
                // It was meant for an earlier subscription to the channel.
                ChannelPush::Denied { .. } | ChannelPush::Presence(_) => PushAction::Nothing,
                ChannelPush::Lost { .. } => PushAction::End(INSUFFICIENT_STATE),
                ChannelPush::Item(line) if line.offset <= *position => PushAction::Nothing,
                ChannelPush::Item(line) if line.offset.0 > position.0 + 1 => {
                    PushAction::End(INSUFFICIENT_STATE)
                }
                ChannelPush::Item(line) => {
                    *position = line.offset;
                    PushAction::Line(match extras {
                        Some(extras) => extras.encode(line),
                        None => line,
                    })
                }
                ChannelPush::State(line) => PushAction::Line(line),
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
    hub: &ChannelHub,
    channel: &str,
    found: &ResolvedChannel,
    outbox: &Arc<SendQueue>,
    since: Option<ClientPosition>,
) -> Result<SubscriptionStart, Code> {
    // First of all: what comes while the past is read is not missed.
    let ChannelSubscription { membership, position } = hub.follow(channel, found, outbox).await?;
    let Some(position) = position else { return Ok(SubscriptionStart { membership, place: None }) };
    if probe::buggify!(PastLate) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let (epoch, was_recovering) = (hub.epoch(), since.is_some());
    let is_needed = since.as_ref().is_some_and(|it| it.is_needed);
    let (is_recovered, publications) = (false, Vec::new());
    let begins = position;
    let mut place =
        SubscriptionCursor { epoch, position, begins, was_recovering, is_recovered, publications };
    let SessionLimits { recovered_max, .. } = *hub.knobs();
    if let Some(since) = since.filter(|it| it.is_of(&place.epoch)) {
        let is_skipped = probe::mutant!(RecoverySkipped);
        let seen = if is_skipped { position } else { since.offset };
        let from = Offset(seen.0.saturating_add(1));
        match hub.past(found, from, recovered_max + 1).await {
            // A gap, as too many items are.
            Err(SubscribeError::TooLarge) => {}
            past => place.recover(seen, past?, recovered_max),
        }
        if probe::mutant!(RecoveryDoubled) {
            place.position = position;
        }
    }
    if is_needed && !place.is_recovered {
        return Err(UNRECOVERABLE);
    }
    probe::sometimes!(SocketRecovered, place.is_recovered);
    probe::sometimes!(SocketGapReported, place.was_recovering && !place.is_recovered);
    Ok(SubscriptionStart { membership, place: Some(place) })
}

impl SubscriptionStart {
    /// The position to report to the client, and its subscription.
    pub(super) fn live(
        self,
        extras: Option<Box<NamespaceSubscription>>,
    ) -> (Option<SubscriptionCursor>, Subscription) {
        let Self { membership, place } = self;
        let position = place.as_ref().map_or(Offset(0), |it| it.position);
        (place, Subscription::Live { position, membership, extras })
    }
}

impl SubscriptionCursor {
    fn recover(&mut self, seen: Offset, past: ChannelHistoryPage, limit: usize) {
        let ChannelHistoryPage { last, publications } = past;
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

#[cfg(test)]
mod tests {
    use super::*;

    fn item(offset: u64) -> ChannelPush {
        let data = serde_json::value::to_raw_value("0123456789").expect("it is JSON");
        let publication = Publication::new(Offset(offset), data);
        ChannelPush::Item(publication.line(&"feed:1".into()).into())
    }

    /// What is held back: offsets of items, and none where the client has to begin again.
    fn held(subscription: &Subscription) -> Vec<Option<u64>> {
        let Subscription::Joining { held, .. } = subscription else { return Vec::new() };
        let offset = |push: &ChannelPush| match push {
            ChannelPush::Item(line) => Some(line.offset.0),
            ChannelPush::State(_)
            | ChannelPush::Lost { .. }
            | ChannelPush::Denied { .. }
            | ChannelPush::Presence(_)
            | ChannelPush::Unsubscribed { .. } => None,
        };
        held.pushes.iter().map(offset).collect()
    }

    fn joining() -> Subscription {
        Subscription::Joining { number: 1, held: BufferedPushes::default() }
    }

    #[test]
    fn what_comes_while_a_subscription_begins_is_held_back_and_takes_of_the_room() {
        let bytes = item(1).bytes();
        let (mut subscription, mut room) = (joining(), 3 * bytes);
        for offset in 1..=3 {
            assert!(matches!(subscription.pushed(item(offset), &mut room), PushAction::Nothing));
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
