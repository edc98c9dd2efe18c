//! Identities: accounts at `OpenID` Connect providers, by which users log in.

mod identity;
mod operations;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::{AccountClosed, PasswordChanged};
use entity::builtin::prelude::*;

use crate::identities::identity::{
    IdentityList, IdentityOwnerId, ListIdentities, ProviderIdentity, UnlinkAllIdentities,
};
use crate::identities::operations::{
    IssueTemporaryPassword, LinkIdentity, LogInByIdentity, ReadPasswordStatus, Unlink,
};

pub mod api {
    pub use super::identity::*;
    pub use super::operations::*;
}

/// Entities, subscriptions and routes of identities.
pub fn service() -> Service {
    let (all, one) = ("/v2/me/identities", "/v2/me/identities/{identity}");
    let log_in = Route::operation::<LogInByIdentity>(Method::Post, "/v2/identity-sessions");
    let temporary =
        Route::operation::<IssueTemporaryPassword>(Method::Post, "/v2/me/temporary-password");
    Service::new("identities")
        .needs("accounts")
        .entity::<ProviderIdentity>()
        .entity::<IdentityList>()
        .on(|it: &AccountClosed| vec![(IdentityOwnerId(it.user), UnlinkAllIdentities {})])
        // An intruder who knew the password may have linked an identity.
        .on(|it: &PasswordChanged| {
            let unlink = (IdentityOwnerId(it.user), UnlinkAllIdentities {});
            Vec::from_iter((!it.keep_access_keys).then_some(unlink))
        })
        .route(log_in.anyone().creates().header("Cookie", "cookie"))
        .route(
            Route::operation::<LinkIdentity>(Method::Post, all)
                .creates()
                .header("Cookie", "cookie"),
        )
        .route(Route::query::<ListIdentities>(all, Of::Caller))
        .route(Route::operation::<Unlink>(Method::Delete, one).named("UnlinkIdentity"))
        .route(Route::operation::<ReadPasswordStatus>(Method::Get, "/v2/me/password"))
        .route(temporary.creates().header("Cookie", "cookie"))
}
