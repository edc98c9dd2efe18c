//! Dispatcher entity: preferences of one user, devices and addresses, and what is sent there.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::notifications::api::{
    Amend, Category, Dispatch, Dispatchers, DropAll, Hide, InboxId, Line, Look, MailChoice,
    NotificationId, PreferencesError, ReadPreferences, SetPreferences, Urgency,
};
use crate::notifications::lanes::{DeliveryLane, LaneState};
use crate::notifications::mail_address::MailAddresses;
use crate::notifications::outcomes::{Awaited, Deliveries};
use crate::notifications::preferences::{CATEGORIES, CATEGORIES_MAX, CategoryPreference};
use crate::notifications::strangers::{FollowedUsers, StrangerBudgets, classify};
use crate::notifications::targets::{SentCodes, Targets};

pub(super) type Cx<'a> = Context<'a, Dispatcher>;

/// How a user is reached.
#[data]
#[derive(Default)]
pub struct Dispatcher {
    /// By [`DeliveryLane`].
    #[serde(rename = "mediums")]
    pub(super) lanes: [LaneState; 4],
    /// Rows of [`Awaited`].
    pub(super) awaited: u32,
    /// Rows of [`Deliveries`].
    pub(super) deliveries: u32,
    pub(super) codes: SentCodes,
    /// Times of its wake-ups, the next one last. Wake-ups are never cancelled, so each is worth remembering.
    looks: Vec<Time>,
}

impl Entity for Dispatcher {
    type Kind = Dispatchers;
    type Tables = (
        Rows<Preferences>,
        Rows<NotifiedCategories>,
        Rows<Targets>,
        Rows<Held>,
        Rows<Awaited>,
        Rows<Deliveries>,
        Rows<MailAddresses>,
        Rows<FollowedUsers>,
        Rows<StrangerBudgets>,
    );
}

/// The preferences, once the user has set them.
pub enum Preferences {}

impl Table for Preferences {
    const NAME: &'static str = "preferences";
    const TAG: u8 = 1;
    type Key = ();
    type Row = SetPreferences;
}

/// The categories that the user was told something of: they are among the preferences.
pub enum NotifiedCategories {}

impl Table for NotifiedCategories {
    const NAME: &'static str = "told_categories";
    const TAG: u8 = 2;
    type Key = Category;
    type Row = ();
}

/// Notifications that wait for their lane.
pub enum Held {}

impl Table for Held {
    const NAME: &'static str = "held";
    const TAG: u8 = 4;
    type Key = (u8, NotificationId);
    type Row = Line;
}

impl Handle<Dispatch> for Dispatcher {
    fn handle(&mut self, dispatch: Dispatch, cx: &mut Cx<'_>) -> Result<(), Never> {
        let Dispatch { line, urgency } = dispatch;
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
        Ok(())
    }
}

impl Handle<Amend> for Dispatcher {
    fn handle(&mut self, amend: Amend, cx: &mut Cx<'_>) -> Result<(), Never> {
        for lane in DeliveryLane::ALL {
            self.amend(lane, amend.notification, amend.line.as_ref(), cx);
        }
        match (cx.get::<Awaited>(&amend.notification), amend.line) {
            (Some(awaited), Some(line)) => awaited.with(line).keep(cx),
            (Some(_), None) => self.forget(amend.notification, cx),
            (None, _) => {}
        }
        Ok(())
    }
}

impl Handle<DropAll> for Dispatcher {
    fn handle(&mut self, _: DropAll, cx: &mut Cx<'_>) -> Result<(), Never> {
        for lane in DeliveryLane::ALL {
            self.take_held(lane, cx);
        }
        self.forget_all(cx);
        Ok(())
    }
}

impl Handle<SetPreferences> for Dispatcher {
    fn handle(
        &mut self,
        set: SetPreferences,
        cx: &mut Cx<'_>,
    ) -> Result<SetPreferences, PreferencesError> {
        set.check()?;

        cx.put::<Preferences>(&(), &set);
        // What is held goes out by the new hours.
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
}

impl Handle<Look> for Dispatcher {
    fn handle(&mut self, _: Look, cx: &mut Cx<'_>) -> Result<(), Never> {
        let now = cx.now();
        self.looks.retain(|it| *it > now);
        let preferences = preferences(cx);
        self.pass_on_unopened(&preferences, cx);
        self.send_due(&preferences, cx);
        self.schedule_wake_up(cx);
        Ok(())
    }
}

impl Answer<ReadPreferences> for Dispatcher {
    fn answer(&self, _: ReadPreferences, cx: &Cx<'_>) -> Result<SetPreferences, Never> {
        Ok(complete(preferences(cx), cx))
    }
}

impl Dispatcher {
    /// Looks when the next thing is due, unless it looks before that anyway.
    pub(super) fn schedule_wake_up(&mut self, cx: &mut Cx<'_>) {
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
