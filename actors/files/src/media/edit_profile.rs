//! Operation that replaces the profile of the caller. It is here because it checks the avatar, a file.

use base::accounts::api::{ProfileError, PutProfile, PutProfileError, ReadProfile, UserId};
use entity::export::schemars::JsonSchema;
use entity::{Method, Operating, Operation, ProblemClass, Refusal, Route, Stop, data};

use crate::media::api::{FileId, LibraryId, ReadFile, UnknownFileError};

/// [`PutProfile`], after a check that the avatar is a picture of the caller.
#[data]
#[serde(transparent)]
struct EditProfile(PutProfile);

/// The route, which clients know as `PutProfile` of accounts.
pub(super) fn route() -> Route {
    let mut route = Route::operation::<EditProfile>(Method::Put, "/v1/me/profile");
    (route.name, route.service, route.fields) = ("PutProfile", "accounts", PutProfile::json_schema);
    route
}

impl Operation for EditProfile {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PutProfileError::PROBLEMS, ProfileError::PROBLEMS, UnknownFileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        if let Some(avatar) = self.0.avatar {
            // One that stays may be deleted by now: that is no reason to refuse another name.
            let before = cx.ask(&user, &ReadProfile {})??.avatar;
            if before != Some(avatar) {
                let file = cx.ask(&LibraryId(user), &ReadFile { file: FileId(avatar) })??;
                if !file.is_shown() || file.picture.is_none() {
                    return Err(PutProfileError::Avatar.into());
                }
            }
        }
        Ok(cx.call(&user, &self.0)??)
    }
}
