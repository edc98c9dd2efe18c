//! Service definition of moderation: entities, subscriptions and routes.

use base::accounts::api::{AccountClosed, AccountOpened, Register, StandingChanged};
use entity::{Method, Operation, Permission, Route, Service};

use crate::moderation::account_list::AccountList;
use crate::moderation::api::{
    AccountListId, AddAccounts, BarHashtag, DeskId, ForgetModerator, ListBarredHashtags,
    ListSiteInvitations, NoteStanding, RemoveAccount, RevokeSiteInvitation, UnbarHashtag,
};
use crate::moderation::cases::SendReport;
use crate::moderation::desk::Desk;
use crate::moderation::file_access::{picture_route, video_channel, video_route};
use crate::moderation::invitations::CreateSiteInvitation;
use crate::moderation::migration::Migration;
use crate::moderation::operations::{
    GrantModerator, ListAllAccounts, ListCases, ListModerationLog, ListModerators, Moderate,
    ReadOwnRole, ReviewAccount, ReviewPosts, RevokeModerator, erasure_route,
};

/// Entities, subscriptions and routes of moderation.
pub fn service() -> Service {
    let (role, invitations) = ("/v2/operator/moderators/{handle}", "/v2/moderation/invitations");
    let mut create_account = Route::operation::<Register>(Method::Post, "/v2/operator/accounts");
    create_account.name = "CreateAccount";
    let mut service = Service::new("moderation")
        .needs("accounts")
        .entity::<Desk>()
        .entity::<AccountList>()
        .entity::<Migration>()
        .on(|it: &AccountOpened| vec![(AccountListId::ONLY, AddAccounts { users: vec![it.user] })])
        .on(|it: &StandingChanged| {
            vec![(AccountListId::ONLY, NoteStanding { user: it.user, standing: it.standing })]
        })
        .on(|it: &AccountClosed| vec![(AccountListId::ONLY, RemoveAccount { user: it.user })])
        .on(|it: &AccountClosed| vec![(DeskId::ONLY, ForgetModerator { user: it.user })])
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
