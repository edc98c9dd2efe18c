//! Operation that changes the profile of the caller. It is here because it checks its pictures, which are files.

use base::accounts::api::{
    PatchProfile, ProfileError, PutProfileError, ReadProfile, UserId, UserProfile,
};
use base::version::versioned;
use entity::builtin::prelude::*;
use entity::export::schemars::JsonSchema;

use crate::media::library::ReadFile;
use crate::media::types::{FileId, LibraryId, UnknownFileError};

/// [`PatchProfile`], after a check that avatar and banner are pictures of the caller.
#[json]
#[serde(transparent)]
struct AmendProfile(PatchProfile);

/// The route that clients know as `PatchProfile` of accounts.
pub(super) fn route() -> Route {
    let mut route = Route::operation::<AmendProfile>(Method::Patch, "/v2/me/profile");
    (route.service, route.fields) = ("accounts", PatchProfile::json_schema);
    versioned(route).named("PatchProfile")
}

#[operation(errors(PutProfileError, ProfileError, UnknownFileError))]
async fn amend_profile(
    request: &AmendProfile,
    cx: &RequestContext,
) -> Result<UserProfile, Problem> {
    let user = UserId(cx.account()?);
    check_picture(user, request.0.avatar.flatten(), |it| it.avatar, cx).await?;
    check_picture(user, request.0.banner.flatten(), |it| it.banner, cx).await?;
    cx.call(&user, &request.0).await
}

async fn check_picture(
    user: UserId,
    picture: Option<Id>,
    current: fn(&UserProfile) -> Option<Id>,
    cx: &RequestContext,
) -> Result<(), Problem> {
    // An unchanged picture is not checked: it may be deleted by now, which must not block a change of the name.
    if let Some(picture) = picture
        && current(&cx.ask(&user, &ReadProfile {}).await?) != Some(picture)
    {
        let file = cx.ask(&LibraryId(user), &ReadFile { file: FileId(picture) }).await?;
        if !file.is_shown() || file.picture.is_none() {
            return Err(PutProfileError::Avatar.into());
        }
    }
    Ok(())
}
