//! Operation that changes the profile of the caller. It is here because it checks its pictures, which are files.

use base::accounts::api::{
    PatchProfile, ProfileError, PutProfileError, ReadProfile, UserId, UserProfile,
};
use base::version::versioned;
use entity::export::schemars::JsonSchema;
use entity::{Id, Method, Operating, Operation, ProblemClass, Refusal, Route, Stop, data};

use crate::media::api::{FileId, LibraryId, ReadFile, UnknownFileError};

/// [`PatchProfile`], after a check that avatar and banner are pictures of the caller.
#[data]
#[serde(transparent)]
struct AmendProfile(PatchProfile);

/// The route that clients know as `PatchProfile` of accounts.
pub(super) fn route() -> Route {
    let mut route = Route::operation::<AmendProfile>(Method::Patch, "/v2/me/profile");
    (route.service, route.fields) = ("accounts", PatchProfile::json_schema);
    versioned(route).named("PatchProfile")
}

impl Operation for AmendProfile {
    type Reply = UserProfile;

    fn problems() -> Vec<ProblemClass> {
        [PutProfileError::PROBLEMS, ProfileError::PROBLEMS, UnknownFileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<UserProfile, Stop> {
        let user = UserId(cx.account()?);
        check_picture(user, self.0.avatar.flatten(), |it| it.avatar, cx)?;
        check_picture(user, self.0.banner.flatten(), |it| it.banner, cx)?;
        Ok(cx.call(&user, &self.0)??)
    }
}

fn check_picture(
    user: UserId,
    picture: Option<Id>,
    current: fn(&UserProfile) -> Option<Id>,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    // One that stays may be deleted by now: that is no reason to refuse another name.
    if let Some(picture) = picture
        && current(&cx.ask(&user, &ReadProfile {})??) != Some(picture)
    {
        let file = cx.ask(&LibraryId(user), &ReadFile { file: FileId(picture) })??;
        if !file.is_shown() || file.picture.is_none() {
            return Err(PutProfileError::Avatar.into());
        }
    }
    Ok(())
}
