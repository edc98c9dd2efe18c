//! Notifications: in the app, on devices, by mail and by text message.

mod access;
#[cfg(feature = "simulated")]
mod access_workload;
mod address;
mod closing;
mod dispatcher;
mod inbox;
mod mail_address;
mod my_notifications;
mod old_layouts;
mod subscriber;
mod targets;
mod template;
mod topic;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{
    AccountClosed, AccountOpened, PasswordChanged, SessionsEnded, StandingChanged,
};
use entity::builtin::prelude::*;
use files::videos::api::{VideoEnded, VideoState};

use crate::blocks::api::{UserBlocked, UserHidden, UserShown};
use crate::follows::api::{UserFollowed, UserUnfollowed};
use crate::notifications::address::{DeviceOwner, UNSUBSCRIBE_PATH};
use crate::notifications::closing::{CeaseToSend, EmptyInbox, EndTopic, LeaveAll};
use crate::notifications::dispatcher::{
    ListDeliveries, NoteFollows, NotificationDispatcher, ReadPreferences, StrangerMails,
    StrangerPushes, StrangerTexts,
};
use crate::notifications::inbox::{
    ArchiveNotification, HideActor, MarkAllRead, MarkOpened, MarkRead, MarkSeen, NotificationInbox,
    Notify, ShowActor, WithdrawGroups,
};
use crate::notifications::mail_address::{MailIndex, ResetByMail, VoidResetLinks};
use crate::notifications::my_notifications::{MyNotifications, NotificationsChannel};
use crate::notifications::subscriber::{
    HearOf, IgnoreAuthor, JoinAllTopic, JoinTopic, LeaveTopic, ListAuthors, ListTopics,
    NotificationSubscriber,
};
use crate::notifications::targets::{
    AddAddress, AskToUnsubscribe, ConfirmAddress, EndDevices, ListTargets, RemoveTarget,
    Unsubscribe,
};
use crate::notifications::template::{
    DeleteTemplate, ListTemplates, PreviewTemplate, SetTemplate, TemplateBook,
};
use crate::notifications::topic::{
    Broadcast, NotificationTopic, ReadBroadcasts, announce_post, withdraw_post,
};
use crate::notifications::types::{
    COMMENT, Category, DispatcherId, InboxId, Notice, NotificationId, SetPreferences, SubscriberId,
    TopicId, follow_notice,
};
use crate::posts::api::{PostDeleted, PostTakenDown};

pub mod api {
    pub use super::access::*;
    pub use super::address::*;
    pub use super::closing::*;
    pub use super::dispatcher::*;
    pub use super::inbox::*;
    pub use super::mail_address::*;
    pub use super::my_notifications::*;
    pub use super::old_layouts::*;
    pub use super::subscriber::*;
    pub use super::targets::*;
    pub use super::template::*;
    pub use super::topic::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    let service = Service::new("notifications")
        .entity::<NotificationInbox>()
        .entity::<NotificationDispatcher>()
        .entity::<NotificationSubscriber>()
        .entity::<NotificationTopic>()
        .entity::<DeviceOwner>()
        .entity::<TemplateBook>()
        .entity::<MailIndex>()
        .setting::<ResetByMail>()
        .setting::<StrangerPushes>()
        .setting::<StrangerMails>()
        .setting::<StrangerTexts>()
        .on(|it: &AccountOpened| vec![(SubscriberId(it.user), JoinAllTopic {})])
        .on(|it: &SessionsEnded| vec![(DispatcherId(it.user), EndDevices { ended: *it })])
        .on(|it: &PasswordChanged| vec![(DispatcherId(it.user), VoidResetLinks {})])
        .on(|it: &StandingChanged| vec![(DispatcherId(it.user), VoidResetLinks {})])
        .on(|it: &UserFollowed| {
            vec![(InboxId(it.user), Notify { notice: follow_notice(it.follower) })]
        })
        .on(|it: &UserUnfollowed| vec![(InboxId(it.user), follow_notice(it.follower).withdrawn())])
        .on(|it: &UserFollowed| {
            vec![(
                DispatcherId(it.follower),
                NoteFollows { users: vec![it.user], is_followed: true },
            )]
        })
        .on(|it: &UserUnfollowed| {
            vec![(
                DispatcherId(it.follower),
                NoteFollows { users: vec![it.user], is_followed: false },
            )]
        })
        .on(|it: &UserBlocked| {
            it.sides().map(|(reader, user)| (SubscriberId(reader), IgnoreAuthor { user })).into()
        })
        .on(|it: &UserHidden| vec![(InboxId(it.reader), HideActor { user: it.user })])
        .on(|it: &UserShown| vec![(InboxId(it.reader), ShowActor { user: it.user })])
        .on(|it: &VideoEnded| {
            let told = video(it).map(|notice| (InboxId(it.owner), Notify { notice }));
            told.into_iter().collect()
        })
        .on(|it: &AccountClosed| vec![(DispatcherId(it.user), CeaseToSend { is_last: false })])
        .on(|it: &AccountClosed| vec![(InboxId(it.user), EmptyInbox { is_last: false })])
        .on(|it: &AccountClosed| vec![(SubscriberId(it.user), LeaveAll { is_last: false })])
        .on(|it: &AccountClosed| vec![(TopicId::of_author(it.user), EndTopic { is_last: false })])
        .on(announce_post)
        .on(|it: &PostDeleted| withdraw_post(it.author, it.post))
        .on(|it: &PostTakenDown| withdraw_post(it.author, it.post))
        .on(|it: &PostDeleted| {
            let group =
                |category| NotificationId::of(&Category::new(category), &it.post.to_string());
            let groups = [COMMENT, "like", "share"].map(group).into();
            vec![(InboxId(it.author), WithdrawGroups { groups })]
        })
        .channel::<NotificationsChannel>();
    for_operators(for_users(mail_address::with_routes(service)))
}

fn for_users(service: Service) -> Service {
    let (one, target) =
        ("/v2/me/notifications/{notification}", "/v2/me/notifications/targets/{target}");
    let (topic, author) =
        ("/v2/me/notifications/topics/{topic}", "/v2/me/notifications/authors/{user}");
    let (preferences, me) = ("/v2/me/notifications/preferences", Of::Caller);
    let read = "/v2/me/notifications/{notification}/read";
    let opened = "/v2/me/notifications/{notification}/opened";
    let code = "/v2/me/notifications/targets/{target}/code";
    service
        .route(Route::operation::<MyNotifications>(Method::Get, "/v2/me/notifications"))
        .route(Route::command::<MarkSeen>(Method::Put, "/v2/me/notifications/seen", me))
        .route(Route::command::<MarkAllRead>(Method::Put, "/v2/me/notifications/read", me))
        .route(Route::command::<MarkRead>(Method::Put, read, me))
        .route(Route::command::<MarkOpened>(Method::Post, opened, me))
        .route(Route::command::<ArchiveNotification>(Method::Delete, one, me))
        .route(Route::query::<ReadPreferences>(preferences, me))
        .route(Route::command::<SetPreferences>(Method::Put, preferences, me))
        .route(Route::query::<ListTargets>("/v2/me/notifications/targets", me))
        .route(
            Route::operation::<AddAddress>(Method::Post, "/v2/me/notifications/targets").creates(),
        )
        .route(Route::operation::<ConfirmAddress>(Method::Post, code))
        .route(Route::command::<RemoveTarget>(Method::Delete, target, me))
        .route(Route::query::<ListDeliveries>("/v2/me/notifications/deliveries", me))
        .route(Route::query::<ListAuthors>("/v2/me/notifications/authors", me))
        .route(Route::operation::<HearOf>(Method::Put, author))
        .route(Route::command::<IgnoreAuthor>(Method::Delete, author, me))
        .route(Route::query::<ListTopics>("/v2/me/notifications/topics", me))
        .route(Route::command::<JoinTopic>(Method::Put, topic, me))
        .route(Route::command::<LeaveTopic>(Method::Delete, topic, me))
        .route(
            Route::operation::<Unsubscribe>(Method::Post, UNSUBSCRIBE_PATH).anyone().ignores_body(),
        )
        .route(Route::content::<AskToUnsubscribe>(UNSUBSCRIBE_PATH, "text/html").anyone())
}

fn for_operators(service: Service) -> Service {
    let own = Permission::of("notifications").read_only();
    let (templates, book) = ("/v2/operator/notifications/templates", Of::Only("0"));
    let template = "/v2/operator/notifications/templates/{category}/{language}";
    let preview = "/v2/operator/notifications/templates/preview";
    let broadcasts = "/v2/operator/notifications/topics/{topic}/broadcasts";
    service
        .route(Route::query::<ListTemplates>(templates, book).scope(own))
        .route(Route::command::<SetTemplate>(Method::Put, template, book).scope(own))
        .route(Route::command::<DeleteTemplate>(Method::Delete, template, book).scope(own))
        .route(Route::operation::<PreviewTemplate>(Method::Post, preview).scope(own.unaudited()))
        .route(Route::operation::<Broadcast>(Method::Post, broadcasts).scope(own).creates())
        .route(Route::operation::<ReadBroadcasts>(Method::Get, broadcasts).scope(own))
}

/// The notice of a finished or failed video. Owners are not notified of their own cancellation.
fn video(ended: &VideoEnded) -> Option<Notice> {
    let category = match ended.state {
        VideoState::Ready => "video_ready",
        VideoState::Failed => "video_failed",
        VideoState::Waiting | VideoState::Processing | VideoState::Cancelled => return None,
    };
    Some(Notice::new(category, ended.video.to_string()))
}
