//! Dispatcher entity: one user's preferences, delivery channels, and the outcomes of deliveries.

use std::cmp::Reverse;
use std::time::Duration;

use base::accounts::api::UserId;
use base::jobs::api::{CancelJob, JobId, NewJob, Priority};
use entity::Key;
use entity::builtin::prelude::*;

use crate::follows::api::{CopyFollows, FollowerId};
use crate::notifications::address::{
    Address, Channel, DeliveryTarget, GiveUp, MailAddresses, SentCodes, TARGETS_MAX, TargetId,
    Targets,
};
use crate::notifications::types::{
    CATEGORIES, CATEGORIES_MAX, Category, CategoryPreference, DeliveryId, DispatcherId, InboxId,
    Language, MailChoice, NotificationId, NotificationSummary, PreferencesError, SetPreferences,
    Urgency,
};

/// Most deliveries that a user can look up. The oldest are forgotten.
pub const DELIVERIES_MAX: usize = 100;

pub(super) type Cx<'a> = Context<'a, NotificationDispatcher>;

/// The delivery state of one user.
#[data]
#[derive(Default)]
pub struct NotificationDispatcher {
    /// By [`DeliveryLane`].
    #[serde(rename = "mediums")]
    pub(super) lanes: [LaneState; 4],
    /// Rows of [`Awaited`].
    pub(super) awaited: u32,
    /// Rows of [`Deliveries`].
    pub(super) deliveries: u32,
    pub(super) codes: SentCodes,
    /// Times of the pending wake-ups, the next one last. All are kept, because wake-ups are never cancelled.
    looks: Vec<Time>,
}

tables! {
    /// The preferences, once the user has set them.
    1: pub Preferences "preferences": () => SetPreferences;
    /// The categories in which the user has had a notification. They are listed among the preferences.
    2: pub NotifiedCategories "told_categories": Category => ();
    /// Notifications that wait for their lane.
    4: pub Held "held": (u8, NotificationId) => NotificationSummary;
    /// The latest deliveries.
    6: pub Deliveries "deliveries": DeliveryId => SentDelivery;
    /// Notifications that go to the next lane unless they are opened.
    5: pub Awaited "awaited": NotificationId => UnopenedNotification;
    /// Users whom the user follows or has answered. The user's own id is in it once the follows from before this table were requested.
    7: pub FollowedUsers "followed_users": UserId => ();
    /// The messages that were sent for strangers, by the number of the lane.
    8: pub StrangerBudgets "stranger_budgets": u8 => StrangerBudget;
}

/// Sets the categories that an inbox does not list.
#[data]
pub struct Hide {
    /// All of them, at most 64.
    pub categories: Vec<Category>,
}

/// Marks a notification as caused by a followed user, so that it does not count towards the share of strangers.
#[data]
pub struct KeepNotification {
    pub notification: NotificationId,
}

/// Deliveries of a user.
#[data(json)]
pub struct DeliveryList {
    /// The latest first, at most 100.
    pub items: Vec<DeliveryView>,
}

/// How a delivery stands.
#[data(json)]
pub struct DeliveryView {
    /// Which one.
    pub delivery: DeliveryId,
    /// To which device or address.
    pub target: TargetId,
    /// How it is reached.
    pub channel: Channel,
    /// The notifications in it, at most [`LINES_MAX`].
    pub notifications: Vec<NotificationId>,
    /// How it stands.
    pub state: DeliveryState,
    /// When it was enqueued.
    pub created_at: Time,
}

/// How far a delivery is.
#[data(json)]
pub enum DeliveryState {
    /// It waits for a worker, or is tried again.
    Queued,
    /// The provider has taken it.
    Sent,
    /// It has failed for good, for this reason: at most 200 characters.
    Failed(String),
    /// The user has opened it.
    Opened,
}

#[actor(
    "notifications.dispatcher", key = DispatcherId, tables(Preferences, NotifiedCategories, Targets,
    Held, Awaited, Deliveries, MailAddresses, FollowedUsers, StrangerBudgets), handlers(closing,
    mail_address, targets)
)]
impl NotificationDispatcher {
    /// Sends a notification on the channels that the user wants, now or later.
    #[command(1)]
    fn dispatch(
        &mut self,
        cx: &mut Context,
        line: NotificationSummary,
        /// Whether it may wait.
        urgency: Urgency,
    ) {
        note_category(&line.category, cx);
        classify(&line, cx);
        let preferences = preferences(cx);
        let mail = preferences.of(&line.category).mail;
        match urgency {
            Urgency::Urgent => self.send_everywhere(&line, &preferences, cx),
            Urgency::Normal => {
                if mail == MailChoice::Digest && DeliveryLane::Digest.has_targets(cx) {
                    self.hold(DeliveryLane::Digest, &line, &preferences, cx);
                }
                self.pass_on(None, &line, &preferences, cx);
                self.send_due(&preferences, cx);
            }
        }
        self.schedule_wake_up(cx);
    }

    /// Changes a notification that waits to be sent.
    #[command(2, frees_space)]
    fn amend(
        &mut self,
        cx: &mut Context,
        notification: NotificationId,
        /// The new content. `None` cancels the sending: the notification was read or withdrawn.
        line: Option<NotificationSummary>,
    ) {
        for lane in DeliveryLane::ALL {
            self.amend_held(lane, notification, line.as_ref(), cx);
        }
        match (cx.get::<Awaited>(&notification), line) {
            (Some(awaited), Some(line)) => awaited.with(line).keep(cx),
            (Some(_), None) => self.forget(notification, cx),
            (None, _) => {}
        }
    }

    /// Drops all notifications that wait to be sent: the user knows them.
    #[command(3, frees_space)]
    pub(super) fn drop_all(&mut self, cx: &mut Context) {
        for lane in DeliveryLane::ALL {
            self.take_held(lane, cx);
        }
        self.forget_all(cx);
    }

    #[command(5)]
    fn set_preferences(
        &mut self,
        set: SetPreferences,
        cx: &mut Context,
    ) -> Result<SetPreferences, PreferencesError> {
        set.check()?;

        cx.put::<Preferences>(&(), &set);
        // Reschedules held notifications by the new hours.
        for lane in DeliveryLane::ALL {
            self.set_due(lane, &set, cx);
        }
        self.send_due(&set, cx);
        self.schedule_wake_up(cx);

        let hidden = set.categories.iter().filter(|it| !it.in_app);
        let categories = hidden.map(|it| it.category.clone()).collect();
        cx.send(&InboxId(cx.key().0), &Hide { categories });
        Ok(complete(set, cx))
    }

    /// Timer tick of a dispatcher: sends the held notifications, digests and fallbacks that are due.
    #[command(12, frees_space)]
    fn look(&mut self, cx: &mut Context) {
        let now = cx.now();
        self.looks.retain(|it| *it > now);
        let preferences = preferences(cx);
        self.pass_on_unopened(&preferences, cx);
        self.send_due(&preferences, cx);
        self.schedule_wake_up(cx);
    }

    /// Asks for the preferences.
    #[query(1, json)]
    fn read_preferences(&self, cx: &Context) -> SetPreferences {
        complete(preferences(cx), cx)
    }

    /// Reports what became of a delivery. Only the first report of each counts.
    #[command(11, frees_space)]
    fn note_delivery(&mut self, cx: &mut Context, delivery: DeliveryId, outcome: DeliveryOutcome) {
        let Some(sent) = cx.get::<Deliveries>(&delivery) else { return };
        if !matches!(sent.state, DeliveryState::Queued | DeliveryState::Opened) {
            return;
        }

        let failure = match outcome {
            DeliveryOutcome::Sent => None,
            DeliveryOutcome::TargetGone => {
                remove_target(sent.target, cx);
                Some("the device or address is gone".to_owned())
            }
            DeliveryOutcome::Failed { reason } => {
                Some(reason.chars().take(REASON_CHARS_MAX).collect())
            }
        };
        let is_opened = sent.state == DeliveryState::Opened;
        let state = match &failure {
            _ if is_opened => DeliveryState::Opened,
            Some(reason) => DeliveryState::Failed(reason.clone()),
            None => DeliveryState::Sent,
        };
        cx.put::<Deliveries>(&delivery, &SentDelivery { state, ..sent.clone() });

        if failure.is_some() {
            self.note_failed(&sent, cx);
        }
    }

    /// Tells that the user has opened a notification, which need not be sent any more.
    #[command(4, frees_space, json)]
    fn note_opened(
        &mut self,
        cx: &mut Context,
        /// Which one.
        notification: NotificationId,
    ) {
        for (id, sent) in cx.scan_all::<Deliveries>(DELIVERIES_MAX) {
            let has_failed = matches!(sent.state, DeliveryState::Failed(_));
            if sent.notifications.contains(&notification) && !has_failed {
                cx.put::<Deliveries>(&id, &SentDelivery { state: DeliveryState::Opened, ..sent });
            }
        }
        for lane in DeliveryLane::ALL {
            self.amend_held(lane, notification, None, cx);
        }
        self.forget(notification, cx);
    }

    /// Asks what became of the latest deliveries.
    #[query(3, json)]
    fn list_deliveries(&self, cx: &Context) -> DeliveryList {
        let rows = cx.scan_all::<Deliveries>(DELIVERIES_MAX).into_iter().rev();
        DeliveryList { items: rows.map(|(id, sent)| sent.view(id)).collect() }
    }

    /// Records that the user follows some users or has answered them in chat, or no longer follows them.
    #[command(25)]
    fn note_follows(
        &mut self,
        cx: &mut Context,
        /// At most 1,000.
        users: Vec<UserId>,
        /// Whether they are followed from now on.
        is_followed: bool,
    ) {
        for user in &users {
            if is_followed {
                cx.put::<FollowedUsers>(user, &());
            } else {
                cx.remove::<FollowedUsers>(user);
            }
        }
    }
}

impl NotificationDispatcher {
    /// Sets a timer for the next thing that is due, unless an earlier one is set.
    fn schedule_wake_up(&mut self, cx: &mut Cx<'_>) {
        let lanes = self.lanes.iter().filter_map(|it| it.due);
        let Some(due) = lanes.chain(self.next_unopened(cx)).min() else { return };
        if self.looks.last().is_none_or(|it| *it > due) {
            self.looks.push(due);
            cx.wake_at(due, &Look {});
        }
    }
}

/// The user's preferences, or the defaults.
pub(super) fn preferences(cx: &Cx<'_>) -> SetPreferences {
    cx.get::<Preferences>(&()).unwrap_or_default()
}

pub(super) fn targets(cx: &Cx<'_>) -> Vec<(TargetId, DeliveryTarget)> {
    cx.scan_all::<Targets>(TARGETS_MAX)
}

/// Removes a device or an address. A device entity is released from the account.
pub(super) fn remove_target(id: TargetId, cx: &mut Cx<'_>) {
    let Some(target) = cx.get::<Targets>(&id) else { return };
    cx.remove::<Targets>(&id);
    if target.address.of_person().is_none() {
        cx.send(&id, &GiveUp { registration: target.registration });
    }
}

fn note_category(category: &Category, cx: &mut Cx<'_>) {
    let is_known = CATEGORIES.contains(&category.as_str());
    let has_room = || cx.scan_all::<NotifiedCategories>(CATEGORIES_MAX).len() < CATEGORIES_MAX;
    if !is_known && cx.get::<NotifiedCategories>(category).is_none() && has_room() {
        cx.put::<NotifiedCategories>(category, &());
    }
}

/// Preferences with every category that the user may want to change.
fn complete(mut preferences: SetPreferences, cx: &Cx<'_>) -> SetPreferences {
    let told = cx.scan_all::<NotifiedCategories>(CATEGORIES_MAX).into_iter().map(|it| it.0);
    for category in CATEGORIES.into_iter().map(Category::new).chain(told) {
        if !preferences.categories.iter().any(|it| it.category == category) {
            preferences.categories.push(CategoryPreference::usual(category));
        }
    }
    preferences.categories.sort_by(|one, other| one.category.cmp(&other.category));
    preferences
}

// Delivery lanes of a dispatcher: devices, mail, text messages, and the daily digest.
//
// A notification waits in its lane until that may send: at once, after the quiet hours, when the limit of an hour has
// passed, or at the time of the digest. Everything that waits goes out as one delivery. Strangers have an hourly limit
// of their own.

/// Messages to the devices of a user within an hour. More are gathered until it is over.
const PUSHES_PER_HOUR: u32 = 20;

/// Mails to a user within an hour, without digests and codes. More are gathered until it is over.
const MAILS_PER_HOUR: u32 = 5;

/// Text messages to a user within an hour, without codes. More are gathered until it is over.
const TEXTS_PER_HOUR: u32 = 3;

/// How long a delivery is worth sending: providers that are down may take it a day later.
const DELIVERY_TTL: Duration = Duration::from_hours(24);

/// Most notifications that wait in a lane with their texts; strangers fill half. Others are only counted.
const HELD_MAX: usize = 200;

/// The period of the limits.
const HOUR: Duration = Duration::from_hours(1);

/// A way of delivery, with its own queue and hourly limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum DeliveryLane {
    Push,
    Mail,
    Sms,
    /// Mail, once a day.
    Digest,
}

/// The queue of a lane, and its count for the hourly limit.
#[data]
#[derive(Copy, Default)]
pub struct LaneState {
    /// The time of the next delivery.
    pub(super) due: Option<Time>,
    /// The lane's rows in [`Held`].
    held: u32,
    /// Further waiting notifications, which are only counted because there was no room for their texts.
    more: u32,
    /// The start of the current hour of the limit.
    hour: Time,
    /// Deliveries since `hour`.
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

    fn leads_to(self, target: &DeliveryTarget) -> bool {
        let is_of = match target.address.channel() {
            Channel::WebPush | Channel::Apns | Channel::Fcm => self == Self::Push,
            Channel::Mail => matches!(self, Self::Mail | Self::Digest),
            Channel::Sms => self == Self::Sms,
        };
        is_of && target.is_usable()
    }

    fn has_targets(self, cx: &Cx<'_>) -> bool {
        targets(cx).iter().any(|(_, it)| self.leads_to(it))
    }

    /// Whether a user wants a category here. Urgent notifications do not wait for a digest.
    fn is_wanted(self, preference: &CategoryPreference, urgency: Urgency) -> bool {
        match (self, preference.mail) {
            (Self::Push, _) => preference.push,
            (Self::Sms, _) => preference.sms,
            (Self::Mail, MailChoice::Now) | (Self::Digest, MailChoice::Digest) => true,
            (Self::Mail, MailChoice::Digest) => urgency == Urgency::Urgent,
            (Self::Mail | Self::Digest, MailChoice::Off) | (Self::Digest, MailChoice::Now) => false,
        }
    }

    fn per_hour(self) -> u32 {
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
    fn lines(&self, lane: DeliveryLane, cx: &Cx<'_>) -> Vec<NotificationSummary> {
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

impl NotificationDispatcher {
    /// Sends a notification on all lanes at once, whatever the hour.
    fn send_everywhere(
        &mut self,
        line: &NotificationSummary,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        let preference = preferences.of(&line.category);
        for lane in DeliveryLane::CHAIN {
            if lane.is_wanted(&preference, Urgency::Urgent) {
                let batch = DeliveryBatch::urgent(lane, line.clone());
                self.send(&batch, None, preferences, cx);
            }
        }
    }

    /// Gives a notification to the first lane behind `after` that the user wants and that leads anywhere.
    fn pass_on(
        &mut self,
        after: Option<DeliveryLane>,
        line: &NotificationSummary,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        if let Some(lane) = next_lane(after, line, preferences, cx) {
            self.hold(lane, line, preferences, cx);
        }
    }

    /// Queues a notification in a lane, and replaces the version that waits there.
    fn hold(
        &mut self,
        via: DeliveryLane,
        line: &NotificationSummary,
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

    /// Sets the due time of a lane to the earliest time at which one of its notifications may be sent. Returns the stranger whose
    /// budget that uses, if any.
    fn set_due(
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
    fn amend_held(
        &mut self,
        via: DeliveryLane,
        notification: NotificationId,
        line: Option<&NotificationSummary>,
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
    fn send_due(&mut self, preferences: &SetPreferences, cx: &mut Cx<'_>) {
        for lane in DeliveryLane::ALL {
            if self.lanes[lane.index()].due.is_none_or(|it| it > cx.now()) {
                continue;
            }
            // The hours may have changed since, or something was sent.
            let stranger = self.set_due(lane, preferences, cx);
            if self.lanes[lane.index()].due.is_some_and(|it| it <= cx.now()) {
                let more = self.lanes[lane.index()].more;
                let batch = DeliveryBatch::of(lane, self.take_held(lane, cx), more);
                let stranger = stranger.filter(|_| lane != DeliveryLane::Digest);
                self.send(&batch, stranger, preferences, cx);
            }
        }
    }

    /// Takes everything out of a lane: the latest first, and those of strangers last.
    fn take_held(&mut self, lane: DeliveryLane, cx: &mut Cx<'_>) -> Vec<NotificationSummary> {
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
        batch: &DeliveryBatch,
        stranger: Option<UserId>,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        let targets = targets(cx).into_iter().filter(|(_, it)| batch.lane.leads_to(it));
        let targets: Vec<_> = targets.collect();
        for (_, target) in &targets {
            let delivery = batch.delivery(target, preferences, cx);
            self.enqueue(&delivery, batch.lane, cx);
        }
        if !targets.is_empty() {
            match stranger {
                Some(stranger) => spend(batch.lane, stranger, cx),
                None => self.lanes[batch.lane.index()].count(cx.now()),
            }
            let count = u32::try_from(targets.len()).unwrap_or(u32::MAX);
            self.await_opening(batch, count, preferences, cx);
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
    pub(super) lines: Vec<NotificationSummary>,
    more: u32,
    pub(super) urgency: Urgency,
}

impl DeliveryBatch {
    /// As many notifications as fit into one delivery, in their order. Others are counted.
    fn of(lane: DeliveryLane, mut lines: Vec<NotificationSummary>, more: u32) -> Self {
        let left = u32::try_from(lines.len().saturating_sub(LINES_MAX)).unwrap_or(u32::MAX);
        lines.truncate(LINES_MAX);
        Self { lane, lines, more: more.saturating_add(left), urgency: Urgency::Normal }
    }

    /// One notification that does not wait.
    pub(super) fn urgent(via: DeliveryLane, line: NotificationSummary) -> Self {
        Self { lane: via, lines: vec![line], more: 0, urgency: Urgency::Urgent }
    }

    /// The delivery for one device or address.
    pub(super) fn delivery(
        &self,
        target: &DeliveryTarget,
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
fn next_lane(
    after: Option<DeliveryLane>,
    line: &NotificationSummary,
    preferences: &SetPreferences,
    cx: &Cx<'_>,
) -> Option<DeliveryLane> {
    let preference = preferences.of(&line.category);
    let from = after.map_or(0, |it| it.index() + 1);
    let mut rest = DeliveryLane::CHAIN.into_iter().skip(from);
    rest.find(|it| it.is_wanted(&preference, Urgency::Normal) && it.has_targets(cx))
}

// Outcomes of deliveries: states that users see, and the fallback to the next lane.
//
// A notification tries devices, then mail, then text messages, as far as the user wants them. It falls back to the next
// lane when every delivery of one has failed permanently, or was not opened for `FALLBACK_AFTER`.

/// How long a notification may stay unopened before the next lane sends it.
const FALLBACK_AFTER: Duration = Duration::from_mins(30);

/// Most notifications of which a dispatcher awaits that they are opened; strangers fill half. Others stay where they were sent.
const AWAITED_MAX: u32 = 100;

/// Longest reason of a failure that is kept, in characters.
const REASON_CHARS_MAX: usize = 200;

/// The result of a delivery.
#[data(json)]
pub enum DeliveryOutcome {
    /// The provider has taken it.
    Sent,
    /// The provider knows that the device or address is gone for good (404, 410): it is removed.
    TargetGone,
    /// It has failed for good.
    Failed {
        /// Why: the first 200 characters are kept, at most.
        reason: String,
    },
}

#[data]
pub struct SentDelivery {
    target: TargetId,
    channel: Channel,
    #[serde(rename = "medium")]
    lane: u8,
    notifications: Vec<NotificationId>,
    state: DeliveryState,
    queued_at: Time,
}

/// A notification that was sent and not opened.
#[data]
pub struct UnopenedNotification {
    line: NotificationSummary,
    /// The lane that has sent it.
    #[serde(rename = "medium")]
    lane: u8,
    /// Deliveries of that lane that have not failed.
    living: u32,
    /// When the next lane sends it.
    due: Time,
}

impl SentDelivery {
    fn new(delivery: &Delivery, lane: DeliveryLane) -> Self {
        Self {
            target: delivery.target,
            channel: delivery.address.channel(),
            lane: lane.number(),
            notifications: delivery.lines.iter().map(|it| it.notification).collect(),
            state: DeliveryState::Queued,
            queued_at: delivery.delivery.0.time(),
        }
    }

    fn view(self, delivery: DeliveryId) -> DeliveryView {
        let Self { target, channel, notifications, state, queued_at, .. } = self;
        DeliveryView { delivery, target, channel, notifications, state, created_at: queued_at }
    }
}

impl UnopenedNotification {
    fn with(self, line: NotificationSummary) -> Self {
        Self { line, ..self }
    }

    fn keep(&self, cx: &mut Cx<'_>) {
        cx.put::<Awaited>(&self.line.notification, self);
    }
}

impl NotificationDispatcher {
    /// Keeps a delivery for the user to look up. The oldest one is forgotten if there are too many.
    fn note_sent(&mut self, delivery: &Delivery, lane: DeliveryLane, cx: &mut Cx<'_>) {
        cx.put::<Deliveries>(&delivery.delivery, &SentDelivery::new(delivery, lane));
        self.deliveries += 1;
        if self.deliveries as usize > DELIVERIES_MAX {
            self.deliveries -= 1;
            for (oldest, _) in cx.scan_all::<Deliveries>(1) {
                cx.remove::<Deliveries>(&oldest);
            }
        }
    }

    /// Forgets all deliveries. Those that no provider has are not sent any more, and are no dead letters.
    pub(super) fn cancel_deliveries(&mut self, cx: &mut Cx<'_>) {
        for (id, sent) in cx.scan_all::<Deliveries>(DELIVERIES_MAX) {
            cx.remove::<Deliveries>(&id);
            if sent.state != DeliveryState::Sent {
                let job = JobId(id.0);
                let partition = sent.channel.queue().partition_of(&job.to_bytes());
                // The queue refuses to cancel a job that has just finished.
                cx.send_or(&partition, &CancelJob { job }, &Look {});
            }
        }
        self.deliveries = 0;
    }

    /// Waits for a lane's delivery to be opened, if another lane could send it.
    fn await_opening(
        &mut self,
        batch: &DeliveryBatch,
        living: u32,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        if batch.urgency == Urgency::Urgent {
            return;
        }
        for line in &batch.lines {
            let is_new = cx.get::<Awaited>(&line.notification).is_none();
            let room = if stranger(line, cx).is_some() { AWAITED_MAX / 2 } else { AWAITED_MAX };
            let has_room = !is_new || self.awaited < room;
            if has_room && next_lane(Some(batch.lane), line, preferences, cx).is_some() {
                let due = cx.now() + FALLBACK_AFTER;
                UnopenedNotification { line: line.clone(), lane: batch.lane.number(), living, due }
                    .keep(cx);
                self.awaited += u32::from(is_new);
            }
        }
    }

    /// When the next notification has been unopened for too long.
    fn next_unopened(&self, cx: &Cx<'_>) -> Option<Time> {
        if self.awaited == 0 {
            return None;
        }
        cx.scan_all::<Awaited>(AWAITED_MAX as usize).iter().map(|(_, it)| it.due).min()
    }

    /// Moves notifications that have been unopened for too long to the next lane.
    fn pass_on_unopened(&mut self, preferences: &SetPreferences, cx: &mut Cx<'_>) {
        if self.awaited == 0 {
            return;
        }
        for (id, unopened) in cx.scan_all::<Awaited>(AWAITED_MAX as usize) {
            if unopened.due <= cx.now() {
                self.forget(id, cx);
                let lane = DeliveryLane::numbered(unopened.lane);
                self.pass_on(Some(lane), &unopened.line, preferences, cx);
            }
        }
    }

    /// Gives the notifications of a failed delivery to the next lane, unless another device has them.
    fn note_failed(&mut self, sent: &SentDelivery, cx: &mut Cx<'_>) {
        for notification in &sent.notifications {
            let unopened = cx.get::<Awaited>(notification).filter(|it| it.lane == sent.lane);
            if let Some(mut unopened) = unopened {
                unopened.living = unopened.living.saturating_sub(1);
                if unopened.living == 0 {
                    unopened.due = cx.now();
                }
                unopened.keep(cx);
            }
        }
        let preferences = preferences(cx);
        self.pass_on_unopened(&preferences, cx);
        self.send_due(&preferences, cx);
        self.schedule_wake_up(cx);
    }

    /// No longer awaits that a notification is opened.
    fn forget(&mut self, notification: NotificationId, cx: &mut Cx<'_>) {
        if cx.get::<Awaited>(&notification).is_some() {
            cx.remove::<Awaited>(&notification);
            self.awaited -= 1;
        }
    }

    /// No longer awaits that anything is opened.
    fn forget_all(&mut self, cx: &mut Cx<'_>) {
        if self.awaited > 0 {
            for (id, _) in cx.scan_all::<Awaited>(AWAITED_MAX as usize) {
                cx.remove::<Awaited>(&id);
            }
            self.awaited = 0;
        }
    }
}

// Limits for strangers: accounts that the user neither follows nor has answered in chat.
//
// Notifications from strangers have their own hourly budget in each lane and their own share of a full inbox, so they
// neither delay nor displace others. The dispatcher keeps a copy of the user's follows to recognize strangers.

/// Declares the hourly limit of a lane for all strangers together.
macro_rules! hourly_limits {
    ($($(#[$doc:meta])+ $setting:ident $name:literal = $default:literal;)+) => { $(
        $(#[$doc])+
        #[derive(Debug)]
        pub enum $setting {}

        impl Setting for $setting {
            const NAME: &'static str = $name;
            const DEFAULT: u64 = $default;
            const MIN: u64 = 1;
            // The row of a budget names the stranger of each message.
            const MAX: u64 = 1_000;
        }
    )+ };
}

hourly_limits! {
    /// Messages to the devices of a user that strangers cause within an hour.
    StrangerPushes "notifications.stranger_pushes_per_hour" = 20;
    /// Mails to a user that strangers cause within an hour.
    StrangerMails "notifications.stranger_mails_per_hour" = 5;
    /// Text messages to a user that strangers cause within an hour.
    StrangerTexts "notifications.stranger_texts_per_hour" = 3;
}

/// The messages that a lane has sent for strangers within an hour.
#[data]
#[derive(Default)]
pub struct StrangerBudget {
    /// The start of the current hour of the limit.
    hour: Time,
    /// The stranger of each message: at most the hourly limit of the lane.
    senders: Vec<UserId>,
}

/// The latest actor of a notification, if that is a stranger.
fn stranger(line: &NotificationSummary, cx: &Cx<'_>) -> Option<UserId> {
    line.actors.first().copied().filter(|it| cx.get::<FollowedUsers>(it).is_none())
}

/// Reports to the inbox if a new notification is by a followed user. The first one starts a copy of all follows.
fn classify(line: &NotificationSummary, cx: &mut Cx<'_>) {
    if line.actors.is_empty() {
        return;
    }
    let user = cx.key().0;
    if stranger(line, cx).is_none() {
        cx.send(&InboxId(user), &KeepNotification { notification: line.notification });
    } else if cx.get::<FollowedUsers>(&user).is_none() {
        cx.put::<FollowedUsers>(&user, &());
        cx.send(&FollowerId(user), &CopyFollows { after: None });
    }
}

/// Until when a lane sends nothing for a stranger: all of them have its hourly limit together, and each half of it.
fn spent_until(lane: DeliveryLane, stranger: UserId, cx: &Cx<'_>) -> Option<Time> {
    let StrangerBudget { hour, senders } = cx.get::<StrangerBudgets>(&lane.number())?;
    let limit = match lane {
        DeliveryLane::Push => cx.setting::<StrangerPushes>(),
        DeliveryLane::Mail => cx.setting::<StrangerMails>(),
        DeliveryLane::Sms => cx.setting::<StrangerTexts>(),
        DeliveryLane::Digest => return None,
    };
    let own = senders.iter().filter(|it| **it == stranger).count();
    (senders.len() as u64 >= limit || own as u64 >= limit.div_ceil(2)).then(|| hour + HOUR)
}

/// Counts a message that a lane has sent for a stranger.
fn spend(lane: DeliveryLane, stranger: UserId, cx: &mut Cx<'_>) {
    let now = cx.now();
    let running = cx.get::<StrangerBudgets>(&lane.number()).filter(|it| now < it.hour + HOUR);
    let mut budget = running.unwrap_or(StrangerBudget { hour: now, senders: Vec::new() });
    budget.senders.push(stranger);
    cx.put::<StrangerBudgets>(&lane.number(), &budget);
}

/// Most notifications in one delivery. With the longest texts they fit into a job. Others are only counted.
pub const LINES_MAX: usize = 10;

/// What a worker sends to one device or address. It is the payload of a job.
///
/// The worker brings it up to date with [`sendable`](crate::notifications::api::sendable), looks up its
/// [templates](Delivery::templates), makes a message of it with
/// [`compose`](crate::notifications::api::compose), sends that, and reports with
/// [`NoteDelivery`].
#[data(json)]
pub struct Delivery {
    pub delivery: DeliveryId,
    pub user: UserId,
    /// To which device or address.
    pub target: TargetId,
    /// The destination address.
    pub address: Address,
    /// The notifications to send, the latest first and strangers last: 1 to [`LINES_MAX`].
    pub lines: Vec<NotificationSummary>,
    /// How many more notifications there are.
    pub more: u32,
    /// The user's language.
    pub language: Language,
    /// Whether the device may save energy first.
    pub urgency: Urgency,
    /// A device shows only the last message with the same text: at most 32 characters of base64url.
    pub collapse: String,
    /// When the delivery becomes too stale to send.
    pub expires_at: Time,
    /// The path that ends these mails, for `List-Unsubscribe`: at most 200 bytes. Only mails have one.
    pub unsubscribe: Option<String>,
}

impl Delivery {
    /// The purpose for which its payload is sealed. It may hold a reset link, a code, or the secret of a subscription.
    pub const PURPOSE: &str = "delivery";

    /// A mail with one notification to a made-up user, for previews and tests.
    pub fn example(line: NotificationSummary, language: Language) -> Self {
        Self {
            delivery: DeliveryId(Id(1)),
            user: UserId(Id(9)),
            target: TargetId(Id(1)),
            address: Address::Mail { address: "ann@example.org".to_owned() },
            lines: vec![line],
            more: 0,
            language,
            urgency: Urgency::Normal,
            collapse: String::new(),
            expires_at: Time::MAX,
            unsubscribe: None,
        }
    }

    /// Whether it comes too late. The worker then reports that it has failed.
    pub fn is_expired(&self, now: Time) -> bool {
        self.expires_at <= now
    }

    /// Its only notification; none if it has several.
    pub fn notification(&self) -> Option<NotificationId> {
        match &self.lines[..] {
            [only] if self.more == 0 => Some(only.notification),
            _ => None,
        }
    }
}
