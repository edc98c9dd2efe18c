//! Accounts: registration, log-in, sessions, changes of handle and password, deletion.
//!
//! An account gets its first handle by messages of two entities: the account reserves the handle, then
//! confirms it; a second claim is refused. Later it changes the handle by a saga. Sessions belong to the account and are proved by a
//! [token](api::Token), of which only a digest is stored.

mod account;
pub mod external;
pub mod handle;
pub mod handle_name;
pub mod log_in;
pub mod old_layouts;
pub mod password;
pub mod profile;
pub mod register;
mod reserved;
pub mod second_factor;
pub mod token;
mod types;
pub mod users;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::accounts::account::{
    EndSession, FindOwner, LockChanged, PasswordChanged, ReadProfile, ReadSecondFactor,
    SessionsEnded, StandingChanged, people,
};
use crate::accounts::external::{
    DeleteExternalUser, ExternalLink, IssueUserToken, PutExternalUser, ReadExternalId,
    ReadExternalUser, RevokeUserTokens, USERS_SCOPE,
};
use crate::accounts::handle::PutHandle;
use crate::accounts::log_in::{ListOwnSessions, LogIn, LogOut, RefreshSession, SESSION_PATHS};
use crate::accounts::password::{
    ClearSecondFactor, ConfirmSecondFactor, DeleteAccount, MakeResetCode, PutPassword,
    RenewRecoveryCodes, ResetPassword, SetUpSecondFactor, TurnOffSecondFactor,
};
use crate::accounts::register::Register;
use crate::accounts::reserved::{
    AddReservedHandle, ListReservedHandles, RemoveReservedHandle, ReservedList,
};
use crate::accounts::types::{
    AccountClosed, AccountCustomChanged, AccountNameChanged, AccountOpened, HandleChanged,
};
use crate::accounts::users::{Me, Users};

pub use account::{Account, HandleHolder, Sessions};
pub use profile::{Names, ProfileRow};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::account::*;
    pub use super::external::*;
    pub use super::handle::*;
    pub use super::handle_name::*;
    pub use super::log_in::*;
    pub use super::password::*;
    pub use super::profile::*;
    pub use super::register::*;
    pub use super::reserved::*;
    pub use super::second_factor::*;
    pub use super::token::*;
    pub use super::types::*;
    pub use super::users::*;
}

// Inline, so that its generic code is compiled only for applications that add this service.
#[inline]
pub fn service() -> Service {
    let handles = Permission::of("moderation").read_only();
    // Over a socket, its name is the one that it was released under.
    let mut profile = Route::query::<ReadProfile>("/v2/users/{user}", Of::Path("user")).anyone();
    profile.name = "Profile";
    let (reserved, list) = ("/v2/operator/reserved-handles/{handle}", Of::Only("0"));
    let [current, refresh, sessions, _] = SESSION_PATHS;
    with_external_users(with_second_factor(Service::new("accounts")))
        .entity::<Account>()
        .entity::<HandleHolder>()
        .entity::<ReservedList>()
        .entity::<ExternalLink>()
        .searchable(people())
        .publishes::<AccountOpened>()
        .publishes::<HandleChanged>()
        .publishes::<AccountClosed>()
        .publishes::<PasswordChanged>()
        .publishes::<SessionsEnded>()
        .publishes::<LockChanged>()
        .publishes::<StandingChanged>()
        .publishes::<AccountCustomChanged>()
        .publishes::<AccountNameChanged>()
        .route(Route::operation::<Register>(Method::Post, "/v2/accounts").anyone().creates())
        .route(Route::operation::<LogIn>(Method::Post, "/v2/sessions").anyone().creates())
        .route(Route::operation::<ResetPassword>(Method::Post, "/v2/password-resets").anyone())
        .route(Route::operation::<Me>(Method::Get, "/v2/me"))
        .route(Route::query::<ReadProfile>("/v2/me/profile", Of::Caller))
        .route(Route::operation::<PutHandle>(Method::Put, "/v2/me/handle"))
        .route(Route::operation::<PutPassword>(Method::Put, "/v2/me/password"))
        .route(Route::operation::<DeleteAccount>(Method::Post, "/v2/me/deletion"))
        .route(Route::operation::<LogOut>(Method::Delete, current))
        .route(Route::operation::<RefreshSession>(Method::Post, refresh))
        .route(Route::operation::<ListOwnSessions>(Method::Get, sessions).named("ListSessions"))
        .route(Route::command::<EndSession>(
            Method::Delete,
            "/v2/me/sessions/{session}",
            Of::Caller,
        ))
        .route(profile)
        .route(Route::operation::<Users>(Method::Get, "/v2/users"))
        .route(Route::query::<FindOwner>("/v2/handles/{handle}", Of::Path("handle")).anyone())
        .route(
            Route::operation::<MakeResetCode>(
                Method::Post,
                "/v2/operator/accounts/{handle}/reset-code",
            )
            .scope(Permission::of("accounts"))
            .creates(),
        )
        .route(
            Route::query::<ListReservedHandles>("/v2/operator/reserved-handles", list)
                .scope(handles),
        )
        .route(Route::command::<AddReservedHandle>(Method::Put, reserved, list).scope(handles))
        .route(
            Route::command::<RemoveReservedHandle>(Method::Delete, reserved, list).scope(handles),
        )
}

#[inline]
fn with_external_users(service: Service) -> Service {
    let (one, tokens) =
        ("/v2/operator/users/{external_id}", "/v2/operator/users/{external_id}/tokens");
    let (rare, by_user) = (Permission::of(USERS_SCOPE), "/v2/operator/external-ids/{user}");
    let (frequent, access) = (rare.sampled(), rare.auditing_access());
    service
        .route(Route::operation::<PutExternalUser>(Method::Put, one).scope(frequent))
        .route(Route::operation::<ReadExternalUser>(Method::Get, one).scope(rare))
        .route(Route::operation::<DeleteExternalUser>(Method::Delete, one).scope(rare))
        .route(Route::operation::<IssueUserToken>(Method::Post, tokens).scope(access).creates())
        .route(Route::operation::<RevokeUserTokens>(Method::Delete, tokens).scope(access))
        .route(Route::query::<ReadExternalId>(by_user, Of::Path("user")).scope(rare))
}

#[inline]
fn with_second_factor(service: Service) -> Service {
    let (own, of_user) = ("/v2/me/second-factor", "/v2/operator/accounts/{handle}/second-factor");
    let confirmation = "/v2/me/second-factor/confirmation";
    let recovery_codes = "/v2/me/second-factor/recovery-codes";
    service
        .route(Route::query::<ReadSecondFactor>(own, Of::Caller))
        .route(Route::operation::<SetUpSecondFactor>(Method::Post, own).creates())
        .route(Route::operation::<ConfirmSecondFactor>(Method::Post, confirmation))
        .route(Route::operation::<RenewRecoveryCodes>(Method::Post, recovery_codes))
        .route(Route::operation::<TurnOffSecondFactor>(
            Method::Post,
            "/v2/me/second-factor/removal",
        ))
        .route(
            Route::operation::<ClearSecondFactor>(Method::Delete, of_user)
                .scope(Permission::of("accounts")),
        )
}
