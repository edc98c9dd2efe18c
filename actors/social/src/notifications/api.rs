//! Contract of notifications: commands, queries, and limits.
//!
//! Any service tells a user of something with [`Notify`], mostly by a subscription to an event in its own folder. The
//! inbox groups it, and decides which channels get it and when. Workers send what it enqueues: a [`Delivery`] per job.

use std::time::Duration;

use base::accounts::api::{PasswordHash, Secret, UserId};
use entity::{Id, contract, data};

pub use crate::notifications::absent_actors::{
    ActorList, ActorLists, ListActors, MarkActor, mark_actor,
};
pub use crate::notifications::access::{MENTION, NamedUser, People, Sendable, sendable};
pub use crate::notifications::address::{Address, Channel, TargetId};
pub use crate::notifications::all_topic::{JoinAllTopic, NoteLeftAllTopic};
pub use crate::notifications::closing::{CeaseToSend, EmptyInbox, EndTopic, LeaveAll};
pub use crate::notifications::compose::{Message, MessageContext, compose};
pub use crate::notifications::copies::{
    COMMENT, FindNotifications, FoundLine, FoundNotifications, Reword, WithdrawGroups,
};
pub use crate::notifications::delivery::{Delivery, DeliveryId, Line, NotificationId};
pub use crate::notifications::hidden_actors::{HideActor, ShowActor};
pub use crate::notifications::mail_address::{
    CheckMailRelay, ForwardResetLink, IndexAccount, MailAddressError, MailAddressView, MailIndexes,
    MailRelayError, ReadMailAddress, RemoveMailAddress, ResetByMail, ResetLinkError, ResetToken,
    SendResetLink, SetMailAddress, SpendResetLink, UnindexAccount, UseResetLink, VoidResetLinks,
};
pub use crate::notifications::names::{Category, Language, NoName, TopicName};
pub use crate::notifications::notice::{Notice, Subject, Urgency, excerpt};
pub use crate::notifications::outcomes::Outcome;
pub use crate::notifications::preferences::{
    CategoryPreference, MailChoice, Quiet, SetPreferences,
};
pub use crate::notifications::refusals::{
    AnnounceError, AuthorError, CodeError, NoticeError, NotificationError, PreferencesError,
    TargetError, TemplateError, TopicError, UnknownTargetError, UnsubscribeError,
};
pub(crate) use crate::notifications::service::{announce_post, follow as follow_notice};
pub use crate::notifications::strangers::{
    KeepNotification, NoteFollows, STRANGER_ITEMS_MAX, STRANGERS_ITEMS_MAX, StrangerMails,
    StrangerPushes, StrangerTexts,
};
pub use crate::notifications::targets::{AddSessionDevice, EndDevices};
pub use crate::notifications::template::{
    DeleteTemplate, FindTemplates, ListTemplates, SetTemplate, TemplateList,
};
pub use crate::notifications::topic::{Announce, GoOn, Join, Leave, Told};
pub use crate::notifications::views::{
    AnnouncementView, AuthorList, DeliveryList, DeliveryState, DeliveryView, InboxCounts,
    ListAuthors, ListDeliveries, ListNotifications, ListTargets, ListTopics, ListedLine,
    MailTarget, NotificationList, ReadMailTarget, ReadPreferences, ReadTopic, TargetList,
    TargetView, TopicList, TopicView,
};

contract! {
    /// The family of inboxes, one per user: what the user was told.
    pub Inboxes(InboxId) "notifications.inbox" {
        commands {
            1: Notify -> () | NoticeError,
            #[frees_space]
            2: Withdraw -> (),
            #[frees_space]
            3: MarkSeen -> () | NotificationError,
            #[frees_space]
            4: MarkRead -> () | NotificationError,
            #[frees_space]
            5: MarkAllRead -> (),
            #[frees_space]
            6: ArchiveNotification -> () | NotificationError,
            #[frees_space]
            7: MarkOpened -> (),
            #[frees_space]
            8: Hide -> (),
            #[frees_space]
            9: HideActor -> (),
            #[frees_space]
            10: ShowActor -> (),
            #[frees_space]
            11: EmptyInbox -> (),
            #[frees_space]
            12: Reword -> (),
            #[frees_space]
            13: WithdrawGroups -> (),
            #[frees_space]
            14: KeepNotification -> (),
            20: MarkActor -> (),
        }
        queries {
            1: ListNotifications -> NotificationList,
            2: FindNotifications -> FoundNotifications,
            15: ListActors -> ActorLists,
        }
    }

    /// The family of dispatchers, one per user: preferences, devices and addresses, and what is sent there.
    pub Dispatchers(DispatcherId) "notifications.dispatcher" {
        commands {
            1: Dispatch -> (),
            #[frees_space]
            2: Amend -> (),
            #[frees_space]
            3: DropAll -> (),
            #[frees_space]
            4: NoteOpened -> (),
            5: SetPreferences -> SetPreferences | PreferencesError,
            6: AddTarget -> TargetView | TargetError,
            7: TryCode -> CodeOutcome,
            #[frees_space]
            8: RemoveTarget -> () | UnknownTargetError,
            #[frees_space]
            9: TargetMoved -> (),
            #[frees_space]
            10: StopMail -> () | UnsubscribeError,
            #[frees_space]
            11: NoteDelivery -> (),
            #[frees_space]
            12: Look -> (),
            #[frees_space]
            13: CeaseToSend -> (),
            20: SetMailAddress -> () | MailAddressError,
            #[frees_space]
            21: RemoveMailAddress -> (),
            #[frees_space]
            22: SendResetLink -> (),
            #[frees_space]
            23: UseResetLink -> () | ResetLinkError,
            24: VoidResetLinks -> (),
            25: NoteFollows -> (),
            #[frees_space]
            26: SpendResetLink -> PasswordHash | ResetLinkError,
            30: AddSessionDevice -> TargetView | TargetError,
            #[frees_space]
            31: EndDevices -> (),
        }
        queries {
            1: ReadPreferences -> SetPreferences,
            2: ListTargets -> TargetList,
            3: ListDeliveries -> DeliveryList,
            4: ReadMailTarget -> MailTarget | UnsubscribeError,
            10: ReadMailAddress -> MailAddressView,
        }
    }

    /// The family of users as those who hear of authors and topics, one per user.
    pub Subscribers(SubscriberId) "notifications.subscriber" {
        commands {
            1: HearAuthor -> () | AuthorError,
            #[frees_space]
            2: IgnoreAuthor -> (),
            3: JoinTopic -> () | TopicError,
            #[frees_space]
            4: LeaveTopic -> (),
            #[frees_space]
            5: LeaveAll -> (),
            6: JoinAllTopic -> (),
            #[frees_space]
            7: NoteLeftAllTopic -> (),
        }
        queries {
            1: ListAuthors -> AuthorList,
            2: ListTopics -> TopicList,
        }
    }

    /// The family of devices, by their addresses: each belongs to the account that has registered it last.
    pub Devices(TargetId) "notifications.device" {
        commands {
            1: Claim -> (),
            #[frees_space]
            2: GiveUp -> (),
        }
    }

    /// The family of topics: users who hear of the same things at once. Every author is one.
    pub Topics(TopicId) "notifications.topic" {
        commands {
            1: Join -> (),
            #[frees_space]
            2: Leave -> (),
            3: Announce -> () | AnnounceError,
            #[frees_space]
            4: GoOn -> (),
            #[frees_space]
            5: EndTopic -> (),
        }
        queries {
            1: ReadTopic -> TopicView,
        }
    }

    /// The family of the one entity that has the templates of operators.
    pub TemplateBooks(TemplateBookId) "notifications.templates" {
        commands {
            1: SetTemplate -> () | TemplateError,
            #[frees_space]
            2: DeleteTemplate -> () | TemplateError,
        }
        queries {
            1: FindTemplates -> TemplateList,
            2: ListTemplates -> TemplateList,
        }
    }
}

/// Names a user as the owner of notifications. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct InboxId(pub UserId);

/// Names a user as one who is sent something. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct DispatcherId(pub UserId);

/// Names a user as one who hears of authors and topics. Lives where the user's account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct SubscriberId(pub UserId);

/// Names a topic: the id of an author, or a digest of a [`TopicName`].
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct TopicId(pub Id);

/// Names an entity of which there is one.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct TemplateBookId(pub u8);

entity::key! { InboxId(UserId) DispatcherId(UserId) SubscriberId(UserId) TopicId(Id) TemplateBookId(u8) }

impl TemplateBookId {
    /// The only one.
    pub const ONLY: Self = Self(0);
}

/// Most notifications in an inbox. The oldest fall out, first those of strangers above their share.
pub const ITEMS_MAX: usize = 500;

/// Most actors of a notification that are told apart. One who comes back after so many others counts again.
pub const ACTORS_MAX: usize = 64;

/// Most deduplication keys that an inbox remembers. The oldest are forgotten.
pub const KEYS_MAX: u64 = 2_000;

/// Most changes of an inbox that are kept for clients that come back. Clients that missed more read the list.
pub const CHANGES_MAX: u64 = 256;

/// Most devices and addresses of a user.
pub const TARGETS_MAX: usize = 20;

/// Most deliveries that a user can look up. The oldest are forgotten.
pub const DELIVERIES_MAX: usize = 100;

/// Most authors that a user hears of at once.
pub const AUTHORS_MAX: usize = 500;

/// Most topics of a user.
pub const TOPICS_MAX: usize = 100;

/// Most announcements that a topic has before it.
pub const ANNOUNCEMENTS_MAX: u64 = 1_000;

/// Latest announcements of a topic that operators can look up.
pub const ANNOUNCEMENTS_KEPT: u64 = 20;

/// Most templates of operators.
pub const TEMPLATES_MAX: usize = 500;

/// How long the code that confirms an address is good for.
pub const CODE_TTL: Duration = Duration::from_hours(1);

/// Tells the user of something. What has a key that was told before is not told again.
#[data]
pub struct Notify {
    /// Of what.
    pub notice: Notice,
}

/// Takes back what was told: its actor leaves the notification, which goes when nothing is left of it.
#[data]
pub struct Withdraw {
    /// The category of the notice.
    pub category: Category,
    /// Its key: at most [`KEY_BYTES_MAX`](crate::notifications::notice::KEY_BYTES_MAX).
    pub key: String,
    /// Its group: at most [`KEY_BYTES_MAX`](crate::notifications::notice::KEY_BYTES_MAX).
    pub group: String,
    /// Its actor.
    pub actor: Option<UserId>,
}

/// Marks notifications as seen: one, and all before it.
#[data]
pub struct MarkSeen {
    /// The latest one that was seen.
    pub until: NotificationId,
}

/// Marks a notification as read. It is not sent any more.
#[data]
pub struct MarkRead {
    /// Which one.
    pub notification: NotificationId,
}

/// Marks all notifications as read. None of them is sent any more.
#[data]
pub struct MarkAllRead {}

/// Removes a notification from the inbox. Something new in its group brings it back.
#[data]
pub struct ArchiveNotification {
    /// Which one.
    pub notification: NotificationId,
}

/// Tells that the user has opened a notification on a device, or from a mail: it is read.
#[data]
pub struct MarkOpened {
    /// Which one. It need not be in the inbox.
    pub notification: NotificationId,
}

/// Tells which categories the user does not want in the inbox.
#[data]
pub struct Hide {
    /// All of them, at most 64.
    pub categories: Vec<Category>,
}

/// Sends a notification on the channels that the user wants, now or later.
#[data]
pub struct Dispatch {
    /// What it says.
    pub line: Line,
    /// Whether it may wait.
    pub urgency: Urgency,
}

/// Changes a notification that waits to be sent.
#[data]
pub struct Amend {
    /// Which one.
    pub notification: NotificationId,
    /// What it says from now on. It is not sent any more when there is nothing: the user knows it, or it was taken back.
    pub line: Option<Line>,
}

/// Drops all notifications that wait to be sent: the user knows them.
#[data]
pub struct DropAll {}

/// Tells that the user has opened a notification, which need not be sent any more.
#[data]
pub struct NoteOpened {
    /// Which one.
    pub notification: NotificationId,
}

/// Registers a device or an address. A repeat replaces its label.
#[data]
pub struct AddTarget {
    /// Where it is reached.
    pub address: Address,
    /// What the user knows it by: at most 100 characters.
    pub label: String,
    /// What the code and the token for unsubscribing are made of.
    pub secret: Secret,
}

/// Tries the code that confirms an address.
#[data]
pub struct TryCode {
    /// Which address.
    pub target: TargetId,
    /// The code: at most 6 digits.
    pub code: String,
}

/// Whether a code was right. A wrong one is counted, so it is no refusal.
#[data]
#[derive(Copy)]
pub enum CodeOutcome {
    /// The address is confirmed.
    Confirmed,
    /// It was another one.
    Wrong,
    /// There is no code to try, or too many were wrong, or it is too old.
    Over,
    /// There is no such address.
    Unknown,
}

/// Removes a device or an address: nothing is sent there any more.
#[data]
pub struct RemoveTarget {
    /// Which one.
    pub target: TargetId,
}

/// Tells that another account has registered a device. Changes nothing if this one has done so again since.
#[data]
pub struct TargetMoved {
    /// Which device.
    pub target: TargetId,
    /// By which registration this account had it.
    pub registration: Id,
}

/// Ends all notifications to a mail address, for the reader of such a mail.
#[data]
pub struct StopMail {
    /// Which address.
    pub target: TargetId,
    /// What the mail has told.
    pub secret: Secret,
}

/// Reports what became of a delivery. Only the first report of each counts.
#[data]
pub struct NoteDelivery {
    /// Which one.
    pub delivery: DeliveryId,
    /// What became of it.
    pub outcome: Outcome,
}

/// Timer tick of a dispatcher: sends the held notifications, digests and fallbacks that are due.
#[data]
pub struct Look {}

/// Asks to hear of each post of an author at once. A repeat changes nothing.
#[data]
pub struct HearAuthor {
    /// Which author.
    pub user: UserId,
}

/// Ends a [`HearAuthor`]. A repeat changes nothing.
#[data]
pub struct IgnoreAuthor {
    /// Which author.
    pub user: UserId,
}

/// Joins a topic: the user hears of its broadcasts. A repeat changes nothing.
#[data]
pub struct JoinTopic {
    /// Which one.
    pub topic: TopicName,
}

/// Leaves a topic. A repeat changes nothing.
#[data]
pub struct LeaveTopic {
    /// Which one.
    pub topic: TopicName,
}

/// Tells that an account has registered a device. The one that had it before loses it.
#[data]
pub struct Claim {
    /// Which account.
    pub user: UserId,
    /// By which registration.
    pub registration: Id,
}

/// Tells that an account has removed a device. Changes nothing if another one has it since.
#[data]
pub struct GiveUp {
    /// By which registration it had it.
    pub registration: Id,
}
