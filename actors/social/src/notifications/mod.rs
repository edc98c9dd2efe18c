//! Notifications: events that a user is told of in the app, on devices, by mail and by text message.

mod access;
#[cfg(feature = "simulated")]
mod access_workload;
mod all_topic;
pub mod api;
mod closing;
pub mod dispatcher;
mod inbox;
mod mail_address;
pub mod my_notifications;
pub mod notice;
mod old_layouts;
pub mod reset_by_mail;
mod service;
pub mod subscriber;
pub mod targets;
pub mod template;
pub mod topic;
pub mod unsubscribe;
#[cfg(feature = "simulated")]
pub mod workload;

pub use all_topic::LeftAllTopic;
pub use dispatcher::{
    Awaited, Deliveries, Dispatcher, FollowedUsers, Held, LaneState, NotifiedCategories,
    Preferences, SentDelivery, StrangerBudget, StrangerBudgets, StrangerItem, StrangerItems,
    Unopened,
};
pub use inbox::{
    Actor, Changes, HiddenActors, Inbox, InboxChange, Item, Items, KeyOrder, Keys, Places,
    QuotedComments, ToldKey, Unlisted, UnlistedItem,
};
pub use mail_address::{MailAddress, MailAddresses, MailIndex, ResetLink};
pub use my_notifications::{NotificationEvent, NotificationsChannel};
pub use old_layouts::TargetV1;
pub use service::service;
pub use subscriber::{Authors, JoinedTopics, Subscriber};
pub use targets::{Device, SentCode, SentCodes, Target, Targets};
pub use template::{TemplateBook, Templates};
pub use topic::{Announcement, Announcements, Members, Topic};
