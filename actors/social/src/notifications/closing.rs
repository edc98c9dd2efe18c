//! Removal of all notifications of a deleted account. Nothing is sent to it any more.

use base::accounts::api::UserId;
use base::closing::go_on;
use entity::builtin::prelude::*;

use crate::notifications::dispatcher::{
    DeliveryLane, FollowedUsers, NotificationDispatcher, NotifiedCategories, Preferences,
    StrangerBudgets, remove_target, targets,
};
use crate::notifications::inbox::{
    Changes, HiddenActors, Items, KeyOrder, Keys, NotificationInbox, UNLISTED_MAX, Unlisted,
};
use crate::notifications::mail_address::remove_mail_address;
use crate::notifications::subscriber::{
    AUTHORS_MAX, Authors, IgnoreAuthor, JoinedTopics, LeftAllTopic, NotificationSubscriber,
    TOPICS_MAX,
};
use crate::notifications::topic::{Announcements, Leave, Members, NotificationTopic};
use crate::notifications::types::{CATEGORIES_MAX, SubscriberId, TopicName};

/// Most rows of each table removed by one command.
const PAGE: usize = 500;

#[handlers(closing)]
impl NotificationInbox {
    /// Empties the inbox, page by page, because the account was deleted.
    #[command(11, frees_space)]
    fn empty_inbox(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        let items = cx.scan_all::<Items>(PAGE);
        let keys = cx.scan_all::<KeyOrder>(PAGE);
        let hidden = cx.scan_all::<HiddenActors>(PAGE);
        for (place, item) in &items {
            self.remove(*place, item, cx);
        }
        for (number, key) in &keys {
            cx.remove::<KeyOrder>(number);
            cx.remove::<Keys>(key);
        }
        for (user, ()) in &hidden {
            cx.remove::<HiddenActors>(user);
        }
        for (number, _) in cx.scan_all::<Unlisted>(UNLISTED_MAX) {
            cx.remove::<Unlisted>(&number);
        }

        let changes = cx.forget::<Changes>(PAGE);

        let had_some = items.len() + keys.len() + hidden.len() + changes > 0;
        if !had_some {
            *self = Self::default();
        }
        go_on(had_some, is_last, |is_last| EmptyInbox { is_last }, cx);
    }
}

#[handlers(closing)]
impl NotificationDispatcher {
    /// Removes devices, addresses, preferences, and what waits to be sent, because the account was deleted.
    #[command(13, frees_space)]
    fn cease_to_send(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        for (target, _) in targets(cx) {
            remove_target(target, cx);
        }
        remove_mail_address(cx);
        self.drop_all(cx);
        self.cancel_deliveries(cx);
        for (category, ()) in cx.scan_all::<NotifiedCategories>(CATEGORIES_MAX) {
            cx.remove::<NotifiedCategories>(&category);
        }
        cx.remove::<Preferences>(&());
        for lane in DeliveryLane::CHAIN {
            cx.remove::<StrangerBudgets>(&lane.number());
        }
        let followed = cx.scan_all::<FollowedUsers>(PAGE);
        for (user, ()) in &followed {
            cx.remove::<FollowedUsers>(user);
        }
        *self = Self::default();

        go_on(followed.len() == PAGE, is_last, |is_last| CeaseToSend { is_last }, cx);
    }
}

#[handlers(closing)]
impl NotificationSubscriber {
    /// Leaves all authors and topics, because the account was deleted.
    #[command(5, frees_space)]
    fn leave_all(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
        for (user, ()) in cx.scan_all::<Authors>(AUTHORS_MAX) {
            self.ignore_author(cx, user);
        }
        for (topic, ()) in cx.scan_all::<JoinedTopics>(TOPICS_MAX) {
            cx.remove::<JoinedTopics>(&topic);
            cx.send(&topic.topic(), &Leave { user: cx.key().0 });
        }
        cx.send(&TopicName::all().topic(), &Leave { user: cx.key().0 });
        if cx.get::<LeftAllTopic>(&()).is_some() {
            cx.remove::<LeftAllTopic>(&());
        }

        go_on(false, is_last, |is_last| LeaveAll { is_last }, cx);
    }
}

#[handlers(closing)]
impl NotificationTopic {
    /// Ends the topic of a deleted author, after a delay in which its users receive the withdrawals of the posts.
    #[command(5, frees_space)]
    fn end_topic(
        &mut self,
        cx: &mut Context,
        /// Whether the delay has passed.
        is_last: bool,
    ) {
        let members = if is_last { cx.scan_all::<Members>(PAGE) } else { Vec::new() };
        for (user, ()) in &members {
            self.leave(cx, *user);
        }
        let author = UserId(cx.key().0);
        let subscribers = members.iter().map(|(user, ())| SubscriberId(*user));
        cx.send_many(subscribers, &IgnoreAuthor { user: author });

        if is_last && members.is_empty() {
            for (number, _) in cx.scan_all::<Announcements>(PAGE) {
                cx.remove::<Announcements>(&number);
            }
            *self = Self::default();
        }
        go_on(!members.is_empty(), is_last, |is_last| EndTopic { is_last }, cx);
    }
}
