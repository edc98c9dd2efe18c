//! Moderation: users report content, moderators take it down and suspend accounts, and registration is restricted.
//!
//! One entity has moderators, reports, invitations and the log. It logs an action in the same transaction
//! that sends its commands, so no action takes effect without a log entry. An open case keeps a copy of its subject as it
//! was reported; the queue also reads the current one from its service.

mod account_list;
mod actions;
mod cases;
mod file_access;
mod inspect;
mod invitations;
mod migration;
mod moderators;
mod operations;
pub mod registration;
mod types;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, AccountOpened, Register, StandingChanged};
use entity::builtin::prelude::*;

use crate::moderation::account_list::{AccountList, AddAccounts, NoteStanding, RemoveAccount};
use crate::moderation::actions::{BarHashtag, ListBarredHashtags, UnbarHashtag};
use crate::moderation::cases::SendReport;
use crate::moderation::file_access::{picture_route, video_channel, video_route};
use crate::moderation::invitations::{
    CreateSiteInvitation, ListSiteInvitations, RevokeSiteInvitation,
};
use crate::moderation::migration::AccountListMigration;
use crate::moderation::moderators::{ForgetModerator, Moderation};
use crate::moderation::operations::{
    GrantModerator, ListAllAccounts, ListCases, ListModerationLog, ListModerators, Moderate,
    ReadOwnRole, ReviewAccount, ReviewPosts, RevokeModerator, erasure_route,
};
use crate::moderation::types::{AccountListId, ModerationId};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::account_list::*;
    pub use super::actions::*;
    pub use super::cases::*;
    pub use super::file_access::*;
    pub use super::inspect::*;
    pub use super::invitations::*;
    pub use super::migration::*;
    pub use super::moderators::*;
    pub use super::operations::*;
    pub use super::registration::*;
    pub use super::types::*;
}

pub fn service() -> Service {
    let (role, invitations) = ("/v2/operator/moderators/{handle}", "/v2/moderation/invitations");
    let mut create_account = Route::operation::<Register>(Method::Post, "/v2/operator/accounts");
    create_account.name = "CreateAccount";
    let mut service = Service::new("moderation")
        .needs("accounts")
        .entity::<Moderation>()
        .entity::<AccountList>()
        .entity::<AccountListMigration>()
        .on(|it: &AccountOpened| vec![(AccountListId::ONLY, AddAccounts { users: vec![it.user] })])
        .on(|it: &StandingChanged| {
            vec![(AccountListId::ONLY, NoteStanding { user: it.user, standing: it.standing })]
        })
        .on(|it: &AccountClosed| vec![(AccountListId::ONLY, RemoveAccount { user: it.user })])
        .on(|it: &AccountClosed| vec![(ModerationId::ONLY, ForgetModerator { user: it.user })])
        .route(Route::operation::<SendReport>(Method::Post, "/v2/reports"))
        .route(Route::operation::<ReadOwnRole>(Method::Get, "/v2/me/role"))
        .route(moderated::<ListCases>(Method::Get, "/v2/moderation/cases"))
        .route(moderated::<Moderate>(Method::Post, "/v2/moderation/actions"))
        .route(moderated::<ListAllAccounts>(Method::Get, "/v2/moderation/accounts"))
        .route(moderated::<ReviewAccount>(Method::Get, "/v2/moderation/accounts/{user}"))
        .route(moderated::<ReviewPosts>(Method::Get, "/v2/moderation/accounts/{user}/posts"))
        .route(moderated::<ListBarredHashtags>(Method::Get, "/v2/moderation/tags"))
        .route(moderated::<BarHashtag>(Method::Put, "/v2/moderation/tags/{tag}"))
        .route(moderated::<UnbarHashtag>(Method::Delete, "/v2/moderation/tags/{tag}"))
        .route(moderated::<ListModerators>(Method::Get, "/v2/moderation/moderators"))
        .route(moderated::<ListModerationLog>(Method::Get, "/v2/moderation/log"))
        .route(moderated::<ListSiteInvitations>(Method::Get, invitations))
        .route(moderated::<CreateSiteInvitation>(Method::Post, invitations).creates())
        .route(moderated::<RevokeSiteInvitation>(
            Method::Delete,
            "/v2/moderation/invitations/{code}",
        ))
        .route(Route::operation::<GrantModerator>(Method::Put, role).scope(Permission::ALL))
        .route(Route::operation::<RevokeModerator>(Method::Delete, role).scope(Permission::ALL))
        .route(erasure_route())
        .route(picture_route())
        .route(video_route())
        .route(
            create_account.scope(Permission::of("import").sampled().naming(&["handle"])).creates(),
        );
    service.channels.push(video_channel());
    service
}

/// A route for accounts and for the operator. The gateway passes every caller on: the operation authorizes it.
fn moderated<O: Operation>(method: Method, path: &'static str) -> Route {
    // The code of an invitation is a secret.
    let permission = Permission::of("moderation").hiding_path().naming(&["action", "subject"]);
    let mut route = Route::operation::<O>(method, path).anyone().scope(permission);
    route.needs_token = true;
    route
}
