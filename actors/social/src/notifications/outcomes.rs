//! Outcomes of deliveries: states that users see, and the fallback to the next lane.
//!
//! A notification tries devices, then mail, then text messages, as far as the user wants them. It goes on when every
//! delivery of a lane has failed for good, or was not opened for [`FALLBACK_AFTER`].

use std::time::Duration;

use base::jobs::api::{CancelJob, JobId};
use entity::{Answer, Handle, Key, Never, Table, Time, data};

use crate::notifications::api::{
    Channel, DELIVERIES_MAX, Delivery, DeliveryId, DeliveryList, DeliveryState, DeliveryView, Line,
    ListDeliveries, Look, NoteDelivery, NoteOpened, NotificationId, SetPreferences, TargetId,
    Urgency,
};
use crate::notifications::dispatcher::{Cx, Dispatcher, preferences};
use crate::notifications::lanes::{DeliveryBatch, DeliveryLane, next_lane};
use crate::notifications::strangers::stranger;
use crate::notifications::targets::remove_target;

/// How long a notification may stay unopened before the next lane sends it.
pub(super) const FALLBACK_AFTER: Duration = Duration::from_mins(30);

/// Most notifications of which a dispatcher awaits that they are opened; strangers fill half. Others stay where they were sent.
pub(super) const AWAITED_MAX: u32 = 100;

/// Longest reason of a failure that is kept, in characters.
const REASON_CHARS_MAX: usize = 200;

/// What became of a delivery.
#[data]
pub enum Outcome {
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

/// The latest deliveries.
pub enum Deliveries {}

impl Table for Deliveries {
    const NAME: &'static str = "deliveries";
    const TAG: u8 = 6;
    type Key = DeliveryId;
    type Row = SentDelivery;
}

/// A delivery that was enqueued.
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

/// Notifications that go to the next lane unless they are opened.
pub enum Awaited {}

impl Table for Awaited {
    const NAME: &'static str = "awaited";
    const TAG: u8 = 5;
    type Key = NotificationId;
    type Row = Unopened;
}

/// A notification that was sent and not opened.
#[data]
pub struct Unopened {
    line: Line,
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

impl Unopened {
    pub(super) fn with(self, line: Line) -> Self {
        Self { line, ..self }
    }

    pub(super) fn keep(&self, cx: &mut Cx<'_>) {
        cx.put::<Awaited>(&self.line.notification, self);
    }
}

impl Handle<NoteDelivery> for Dispatcher {
    fn handle(&mut self, note: NoteDelivery, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Some(sent) = cx.get::<Deliveries>(&note.delivery) else { return Ok(()) };
        if !matches!(sent.state, DeliveryState::Queued | DeliveryState::Opened) {
            return Ok(());
        }

        let failure = match note.outcome {
            Outcome::Sent => None,
            Outcome::TargetGone => {
                remove_target(sent.target, cx);
                Some("the device or address is gone".to_owned())
            }
            Outcome::Failed { reason } => Some(reason.chars().take(REASON_CHARS_MAX).collect()),
        };
        let is_opened = sent.state == DeliveryState::Opened;
        let state = match &failure {
            _ if is_opened => DeliveryState::Opened,
            Some(reason) => DeliveryState::Failed(reason.clone()),
            None => DeliveryState::Sent,
        };
        cx.put::<Deliveries>(&note.delivery, &SentDelivery { state, ..sent.clone() });

        if failure.is_some() {
            self.note_failed(&sent, cx);
        }
        Ok(())
    }
}

impl Handle<NoteOpened> for Dispatcher {
    fn handle(&mut self, opened: NoteOpened, cx: &mut Cx<'_>) -> Result<(), Never> {
        for (id, sent) in cx.scan_all::<Deliveries>(DELIVERIES_MAX) {
            let has_failed = matches!(sent.state, DeliveryState::Failed(_));
            if sent.notifications.contains(&opened.notification) && !has_failed {
                cx.put::<Deliveries>(&id, &SentDelivery { state: DeliveryState::Opened, ..sent });
            }
        }
        for lane in DeliveryLane::ALL {
            self.amend(lane, opened.notification, None, cx);
        }
        self.forget(opened.notification, cx);
        Ok(())
    }
}

impl Answer<ListDeliveries> for Dispatcher {
    fn answer(&self, _: ListDeliveries, cx: &Cx<'_>) -> Result<DeliveryList, Never> {
        let rows = cx.scan_all::<Deliveries>(DELIVERIES_MAX).into_iter().rev();
        Ok(DeliveryList { items: rows.map(|(id, sent)| sent.view(id)).collect() })
    }
}

impl Dispatcher {
    /// Keeps a delivery for the user to look up. The oldest one is forgotten if there are too many.
    pub(super) fn note_sent(&mut self, delivery: &Delivery, lane: DeliveryLane, cx: &mut Cx<'_>) {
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
                // The queue does not know one that has just been done.
                cx.send_or(&partition, &CancelJob { job }, &Look {});
            }
        }
        self.deliveries = 0;
    }

    /// Awaits that what a lane has sent is opened, if another lane could send it.
    pub(super) fn await_opening(
        &mut self,
        parcel: &DeliveryBatch,
        living: u32,
        preferences: &SetPreferences,
        cx: &mut Cx<'_>,
    ) {
        if parcel.urgency == Urgency::Urgent {
            return;
        }
        for line in &parcel.lines {
            let is_new = cx.get::<Awaited>(&line.notification).is_none();
            let room = if stranger(line, cx).is_some() { AWAITED_MAX / 2 } else { AWAITED_MAX };
            let has_room = !is_new || self.awaited < room;
            if has_room && next_lane(Some(parcel.lane), line, preferences, cx).is_some() {
                let due = cx.now() + FALLBACK_AFTER;
                Unopened { line: line.clone(), lane: parcel.lane.number(), living, due }.keep(cx);
                self.awaited += u32::from(is_new);
            }
        }
    }

    /// When the next notification has been unopened for too long.
    pub(super) fn next_unopened(&self, cx: &Cx<'_>) -> Option<Time> {
        if self.awaited == 0 {
            return None;
        }
        cx.scan_all::<Awaited>(AWAITED_MAX as usize).iter().map(|(_, it)| it.due).min()
    }

    /// Gives what has been unopened for too long to the next lane.
    pub(super) fn pass_on_unopened(&mut self, preferences: &SetPreferences, cx: &mut Cx<'_>) {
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
    pub(super) fn forget(&mut self, notification: NotificationId, cx: &mut Cx<'_>) {
        if cx.get::<Awaited>(&notification).is_some() {
            cx.remove::<Awaited>(&notification);
            self.awaited -= 1;
        }
    }

    /// No longer awaits that anything is opened.
    pub(super) fn forget_all(&mut self, cx: &mut Cx<'_>) {
        if self.awaited > 0 {
            for (id, _) in cx.scan_all::<Awaited>(AWAITED_MAX as usize) {
                cx.remove::<Awaited>(&id);
            }
            self.awaited = 0;
        }
    }
}
