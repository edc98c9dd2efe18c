//! Delivery lanes of a dispatcher: devices, mail, text messages, and the daily digest.
//!
//! A notification waits in its lane until that may send: at once, after the quiet hours, when the limit of an hour has
//! passed, or at the time of the digest. Everything that waits goes out as one delivery. Strangers have an hourly limit
//! of their own.

use std::cmp::Reverse;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::{JobId, NewJob, Priority};
use entity::{Time, data};

use crate::notifications::api::{
    Channel, Delivery, DeliveryId, Line, MailChoice, NotificationId, SetPreferences, Urgency,
};
use crate::notifications::delivery::LINES_MAX;
use crate::notifications::dispatcher::{Cx, Dispatcher, Held};
use crate::notifications::preferences::CategoryPreference;
use crate::notifications::strangers::{spend, spent_until, stranger};
use crate::notifications::targets::{Target, targets};

/// Messages to the devices of a user within an hour. More are gathered until it is over.
pub(super) const PUSHES_PER_HOUR: u32 = 20;

/// Mails to a user within an hour, without digests and codes. More are gathered until it is over.
pub(super) const MAILS_PER_HOUR: u32 = 5;

/// Text messages to a user within an hour, without codes. More are gathered until it is over.
pub(super) const TEXTS_PER_HOUR: u32 = 3;

/// How long a delivery is worth sending: providers that are down may take it a day later.
pub(super) const DELIVERY_TTL: Duration = Duration::from_hours(24);

/// Most notifications that wait in a lane with their texts; strangers fill half. Others are only counted.
const HELD_MAX: usize = 200;

/// The period of the limits.
pub(super) const HOUR: Duration = Duration::from_hours(1);

/// A way of delivery, with its own queue and hourly limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum DeliveryLane {
    /// All devices.
    Push,
    /// Mail, one message each.
    Mail,
    /// Text messages.
    Sms,
    /// Mail, once a day.
    Digest,
}

/// What waits in a lane, and what it has sent lately.
#[data]
#[derive(Copy, Default)]
pub struct LaneState {
    /// When it sends what waits.
    pub(super) due: Option<Time>,
    /// Rows that wait.
    held: u32,
    /// How many more notifications do: there was no room for their texts.
    more: u32,
    /// When the hour began that it counts.
    hour: Time,
    /// How much it has sent since then.
    sent: u32,
}

impl DeliveryLane {
    pub(super) const ALL: [Self; 4] = [Self::Push, Self::Mail, Self::Sms, Self::Digest];

    /// The lanes in the order in which a notification tries them.
    pub(super) const CHAIN: [Self; 3] = [Self::Push, Self::Mail, Self::Sms];

    /// The lane that has a number.
    pub(super) fn numbered(number: u8) -> Self {
        Self::ALL[usize::from(number)]
    }

    pub(super) fn number(self) -> u8 {
        self as u8
    }

    fn index(self) -> usize {
        self as usize
    }

    fn leads_to(self, target: &Target) -> bool {
        let is_of = match target.address.channel() {
            Channel::WebPush | Channel::Apns | Channel::Fcm => self == Self::Push,
            Channel::Mail => matches!(self, Self::Mail | Self::Digest),
            Channel::Sms => self == Self::Sms,
        };
        is_of && target.is_usable()
    }

    pub(super) fn has_targets(self, cx: &Cx<'_>) -> bool {
        targets(cx).iter().any(|(_, it)| self.leads_to(it))
    }

    /// Whether a user wants a category here. What is urgent does not wait for a digest.
    fn is_wanted(self, preference: &CategoryPreference, urgency: Urgency) -> bool {
        match (self, preference.mail) {
            (Self::Push, _) => preference.push,
            (Self::Sms, _) => preference.sms,
            (Self::Mail, MailChoice::Now) | (Self::Digest, MailChoice::Digest) => true,
            (Self::Mail, MailChoice::Digest) => urgency == Urgency::Urgent,
            (Self::Mail | Self::Digest, MailChoice::Off) | (Self::Digest, MailChoice::Now) => false,
        }
    }

    pub(super) fn per_hour(self) -> u32 {
        match self {
            Self::Push => PUSHES_PER_HOUR,
            Self::Mail => MAILS_PER_HOUR,
            Self::Sms => TEXTS_PER_HOUR,
            Self::Digest => u32::MAX,
        }
    }
}

impl LaneState {
    /// When a lane may send again: for a stranger, or for everything else.
    fn opens_at(
        &self,
        lane: DeliveryLane,
        stranger: Option<UserId>,
        preferences: &SetPreferences,
        cx: &Cx<'_>,
    ) -> Time {
        let now = cx.now();
        if lane == DeliveryLane::Digest {
            return self
                .due
                .filter(|it| *it <= now)
                .unwrap_or_else(|| preferences.next_digest(now));
        }
        let spent = match stranger {
            Some(stranger) => spent_until(lane, stranger, cx),
            None => (self.sent >= lane.per_hour()).then(|| self.hour + HOUR),
        };
        let open = spent.map_or(now, |it| it.max(now));
        preferences.quiet_until(open).unwrap_or(open)
    }

    /// The lines that wait in the lane.
    fn lines(&self, lane: DeliveryLane, cx: &Cx<'_>) -> Vec<Line> {
        if self.held == 0 {
            return Vec::new();
        }
        let rows = cx.scan::<Held>(&(lane.number(), NotificationId::MIN), self.held as usize);
        rows.into_iter().map(|(_, line)| line).collect()
    }

    fn count(&mut self, now: Time) {
        if now >= self.hour + HOUR {
            (self.hour, self.sent) = (now, 0);
        }
        self.sent += 1;
    }
}

impl Dispatcher {
    /// Sends a notification on all lanes at once, whatever the hour.
    pub(super) fn send_everywhere(
        &mut self,
        line: &Line,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        let preference = preferences.of(&line.category);
        for lane in DeliveryLane::CHAIN {
            if lane.is_wanted(&preference, Urgency::Urgent) {
                let parcel = DeliveryBatch::urgent(lane, line.clone());
                self.send(&parcel, None, preferences, cx);
            }
        }
    }

    /// Gives a notification to the first lane behind `after` that the user wants and that leads anywhere.
    pub(super) fn pass_on(
        &mut self,
        after: Option<DeliveryLane>,
        line: &Line,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        if let Some(lane) = next_lane(after, line, preferences, cx) {
            self.hold(lane, line, preferences, cx);
        }
    }

    /// Lets a notification wait in a lane. What waits there already is replaced.
    pub(super) fn hold(
        &mut self,
        via: DeliveryLane,
        line: &Line,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        let key = (via.number(), line.notification);
        let is_new = cx.get::<Held>(&key).is_none();
        let (state, stranger) = (&mut self.lanes[via.index()], stranger(line, cx));
        let room = if stranger.is_some() { HELD_MAX / 2 } else { HELD_MAX };
        if is_new && state.held as usize >= room {
            state.more += 1;
        } else {
            state.held += u32::from(is_new);
            cx.put::<Held>(&key, line);
        }
        let opens_at = state.opens_at(via, stranger, preferences, cx);
        state.due = Some(state.due.map_or(opens_at, |it| it.min(opens_at)));
    }

    /// Sets when a lane sends what waits in it: as soon as one notification may go. Yields the stranger whose budget
    /// that takes, if it takes one.
    pub(super) fn set_due(
        &mut self,
        lane: DeliveryLane,
        preferences: &SetPreferences,
        cx: &Cx<'_>,
    ) -> Option<UserId> {
        let state = &mut self.lanes[lane.index()];
        let senders = state.lines(lane, cx).into_iter().map(|it| stranger(&it, cx));
        let first = senders.map(|it| (state.opens_at(lane, it, preferences, cx), it)).min();
        state.due = first.map(|(opens_at, _)| opens_at);
        first.and_then(|(_, stranger)| stranger)
    }

    /// Changes what waits in a lane, or takes it out.
    pub(super) fn amend(
        &mut self,
        via: DeliveryLane,
        notification: NotificationId,
        line: Option<&Line>,
        cx: &mut Cx<'_>,
    ) {
        let key = (via.number(), notification);
        if cx.get::<Held>(&key).is_none() {
            return;
        }
        if let Some(line) = line {
            cx.put::<Held>(&key, line);
            return;
        }
        cx.remove::<Held>(&key);
        let state = &mut self.lanes[via.index()];
        state.held -= 1;
        if state.held == 0 {
            (state.more, state.due) = (0, None);
        }
    }

    /// Sends what waits in lanes whose time has come, each as one.
    pub(super) fn send_due(&mut self, preferences: &SetPreferences, cx: &mut Cx<'_>) {
        for lane in DeliveryLane::ALL {
            if self.lanes[lane.index()].due.is_none_or(|it| it > cx.now()) {
                continue;
            }
            // The hours may have changed since, or something was sent.
            let stranger = self.set_due(lane, preferences, cx);
            if self.lanes[lane.index()].due.is_some_and(|it| it <= cx.now()) {
                let more = self.lanes[lane.index()].more;
                let parcel = DeliveryBatch::of(lane, self.take_held(lane, cx), more);
                let stranger = stranger.filter(|_| lane != DeliveryLane::Digest);
                self.send(&parcel, stranger, preferences, cx);
            }
        }
    }

    /// Takes everything out of a lane: the latest first, and those of strangers last.
    pub(super) fn take_held(&mut self, lane: DeliveryLane, cx: &mut Cx<'_>) -> Vec<Line> {
        let state = &mut self.lanes[lane.index()];
        let mut lines = state.lines(lane, cx);
        (state.held, state.more, state.due) = (0, 0, None);
        for line in &lines {
            cx.remove::<Held>(&(lane.number(), line.notification));
        }
        lines.sort_by_cached_key(|it| {
            (stranger(it, cx).is_some(), Reverse((it.at, it.notification)))
        });
        lines
    }

    /// Enqueues a job for each device or address that a lane leads to, from the budget of a stranger or the usual one.
    fn send(
        &mut self,
        parcel: &DeliveryBatch,
        stranger: Option<UserId>,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        let targets = targets(cx).into_iter().filter(|(_, it)| parcel.lane.leads_to(it));
        let targets: Vec<_> = targets.collect();
        for (_, target) in &targets {
            let delivery = parcel.delivery(target, preferences, cx);
            self.enqueue(&delivery, parcel.lane, cx);
        }
        if !targets.is_empty() {
            match stranger {
                Some(stranger) => spend(parcel.lane, stranger, cx),
                None => self.lanes[parcel.lane.index()].count(cx.now()),
            }
            let count = u32::try_from(targets.len()).unwrap_or(u32::MAX);
            self.await_opening(parcel, count, preferences, cx);
        }
    }

    /// Enqueues the job of a delivery, in the record that sends it.
    pub(super) fn enqueue(&mut self, delivery: &Delivery, lane: DeliveryLane, cx: &mut Cx<'_>) {
        let priority = match delivery.urgency {
            Urgency::Normal => Priority::Normal,
            Urgency::Urgent => Priority::Urgent,
        };
        let job = NewJob::new(JobId(delivery.delivery.0), delivery);
        let job = NewJob { priority, payload: cx.seal(Delivery::PURPOSE, job.payload), ..job };
        job.enqueue(cx, &delivery.address.channel().queue());
        self.note_sent(delivery, lane, cx);
    }
}

/// Notifications that a lane sends in one delivery.
pub(super) struct DeliveryBatch {
    pub(super) lane: DeliveryLane,
    pub(super) lines: Vec<Line>,
    more: u32,
    pub(super) urgency: Urgency,
}

impl DeliveryBatch {
    /// As many notifications as fit into one delivery, in their order. Others are counted.
    fn of(lane: DeliveryLane, mut lines: Vec<Line>, more: u32) -> Self {
        let left = u32::try_from(lines.len().saturating_sub(LINES_MAX)).unwrap_or(u32::MAX);
        lines.truncate(LINES_MAX);
        Self { lane, lines, more: more.saturating_add(left), urgency: Urgency::Normal }
    }

    /// One notification that does not wait.
    pub(super) fn urgent(via: DeliveryLane, line: Line) -> Self {
        Self { lane: via, lines: vec![line], more: 0, urgency: Urgency::Urgent }
    }

    /// The delivery for one device or address.
    pub(super) fn delivery(
        &self,
        target: &Target,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) -> Delivery {
        let user = cx.key().0;
        let collapse = match &self.lines[..] {
            [only] if self.more == 0 => only.notification.to_string(),
            _ => "summary".to_owned(),
        };
        Delivery {
            delivery: DeliveryId(cx.id()),
            user,
            target: target.address.target(),
            address: target.address.clone(),
            lines: self.lines.clone(),
            more: self.more,
            language: preferences.language.clone(),
            urgency: self.urgency,
            collapse,
            expires_at: cx.now() + DELIVERY_TTL,
            unsubscribe: target.unsubscribe(user),
        }
    }
}

/// The lane behind `after` that a notification tries next.
pub(super) fn next_lane(
    after: Option<DeliveryLane>,
    line: &Line,
    preferences: &SetPreferences,
    cx: &Cx<'_>,
) -> Option<DeliveryLane> {
    let preference = preferences.of(&line.category);
    let from = after.map_or(0, |it| it.index() + 1);
    let mut rest = DeliveryLane::CHAIN.into_iter().skip(from);
    rest.find(|it| it.is_wanted(&preference, Urgency::Normal) && it.has_targets(cx))
}
