//! Notifications: events that a user is told of in the app, on devices, by mail and by text message.
//!
//! - [`api`]: contract of notifications, with all `refusals` and the `views` of lists
//! - [`notice`]: what services tell; [`names`]: categories, languages, topics
//! - `inbox`: what one user was told, as `item`s of a list, without `hidden_actors`; `channel`: its live channel
//! - `copies`: notifications follow edits and deletions; `access`: which texts a user may read now
//! - `absent_actors`: suspended and deleted accounts leave the list and the counts
//! - `strangers`: limits for accounts that the user does not follow
//! - `dispatcher`: what is sent to one user, with its `lanes`, `outcomes` and `targets`; [`preferences`], `address`
//! - [`delivery`]: payload of a job; [`compose`]: the message that a worker makes of it
//! - [`template`]: texts of operators, in a `template_book`; `texts`: built-in ones
//! - `topic`: users who hear of an author or of broadcasts; `subscriber`: what one user hears of; `all_topic`: the topic of all accounts
//! - `device`: the account of a device
//! - [`my_notifications`], [`add_address`], [`hear_of`], [`unsubscribe`], [`broadcast`], [`preview`]: operations
//! - `mail_address`: the address of an account, and its reset links; [`reset_by_mail`]: their operations
//! - `closing`: removal of all that with the account
//! - [`service`]: service definition; `old_layouts`: stored layouts of earlier releases
//! - `workload`, `access_workload`: simulation workloads

mod absent_actors;
mod access;
#[cfg(feature = "simulated")]
mod access_workload;
pub mod add_address;
pub mod address;
mod all_topic;
pub mod api;
pub mod broadcast;
mod channel;
mod closing;
pub mod compose;
mod copies;
pub mod delivery;
mod device;
mod dispatcher;
pub mod hear_of;
mod hidden_actors;
mod inbox;
mod item;
mod lanes;
mod mail_address;
pub mod my_notifications;
pub mod names;
pub mod notice;
mod old_layouts;
mod outcomes;
pub mod preferences;
pub mod preview;
mod refusals;
pub mod reset_by_mail;
mod service;
mod strangers;
mod subscriber;
mod targets;
pub mod template;
mod template_book;
mod texts;
mod topic;
pub mod unsubscribe;
mod views;
#[cfg(feature = "simulated")]
pub mod workload;

pub use all_topic::LeftAllTopic;
pub use channel::{NotificationEvent, NotificationsChannel};
pub use copies::{QuotedComments, Unlisted, UnlistedItem};
pub use device::Device;
pub use dispatcher::{Dispatcher, Held, NotifiedCategories, Preferences};
pub use hidden_actors::HiddenActors;
pub use inbox::{Changes, Inbox, InboxChange, Items, KeyOrder, Keys, Places, ToldKey};
pub use item::{Actor, Item};
pub use lanes::LaneState;
pub use mail_address::{MailAddress, MailAddresses, MailIndex, ResetLink};
pub use old_layouts::TargetV1;
pub use outcomes::{Awaited, Deliveries, SentDelivery, Unopened};
pub use service::service;
pub use strangers::{FollowedUsers, StrangerBudget, StrangerBudgets, StrangerItem, StrangerItems};
pub use subscriber::{Authors, JoinedTopics, Subscriber};
pub use targets::{SentCode, SentCodes, Target, Targets};
pub use template_book::{TemplateBook, Templates};
pub use topic::{Announcement, Announcements, Members, Topic};
