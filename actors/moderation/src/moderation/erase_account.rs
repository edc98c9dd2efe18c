//! Erasure of an account by the operator. It is here because it includes the evidence of reports.

use base::accounts::api::{
    Close, Credentials, FindHolder, FindOwner, FindOwnerError, ForceClose, HandleName,
    ReadStanding, UserId,
};
use base::outcome::{PARTLY_DONE, partly_done};
use entity::{Method, Operating, Operation, Permission, ProblemClass, Refusal, Route, Stop, data};

use crate::moderation::api::{DeskId, EraseEvidence, EraseOwner};

/// Deletes an account with all its data, also a suspended or pending one. There is no way back.
///
/// It erases the evidence of reports too, also after the user has deleted the account. The handle stays taken for 30 days.
#[data]
struct EraseAccount {
    /// The handle of the account.
    handle: HandleName,
}

/// The route, which clients find among those of accounts.
pub(super) fn erasure_route() -> Route {
    let mut route =
        Route::operation::<EraseAccount>(Method::Delete, "/v2/operator/accounts/{handle}");
    route.service = "accounts";
    route.scope(Permission::of("accounts"))
}

impl Operation for EraseAccount {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        if let Ok(owner) = cx.ask(&self.handle, &FindOwner {})?
            && let Ok(password_hash) = cx.ask(&owner.user, &Credentials {})?
        {
            let erase = EraseOwner { owner: owner.user };
            if cx.if_supported(|cx| cx.call(&DeskId::ONLY, &erase))?.is_some() {
                // The desk sends this too, but the next request may come sooner.
                return Ok(cx.call(&owner.user, &ForceClose {})??);
            }
            erase_evidence(owner.user, cx)?;
            return cx.call(&owner.user, &Close { password_hash })?.map_err(partly_done);
        }
        // The last holder may have deleted the account, or only changed its handle.
        if let Ok(last) = cx.ask(&self.handle, &FindHolder {})?
            && cx.ask(&last.user, &ReadStanding {})?.is_err()
            && erase_evidence(last.user, cx)?
        {
            return Ok(());
        }
        Err(FindOwnerError::Unknown.into())
    }
}

/// Returns whether there was any.
fn erase_evidence(owner: UserId, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.call(&DeskId::ONLY, &EraseEvidence { owner, is_last: false })??)
}
