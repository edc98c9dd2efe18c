//! Errors of lists: HTTP status, stable code, and message.

use entity::refusals;

use crate::lists::api::{LISTS_MAX, MEMBERS_MAX, NAME_CHARS_MAX};

refusals! {
    /// Why a list is not created, or not given another name.
    pub SaveListError {
        NameSize { chars: u64 } => 422 "list_name_size" "The name has {chars} characters; use 1 to {NAME_CHARS_MAX}.",
        NameBlank => 422 "list_name_blank" "The name has no visible character; write something.",
        Full => 409 "lists_full" "You have {LISTS_MAX} lists, which is the limit; delete one first.",
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
    }

    /// Why a user is not added to a list.
    pub AddMemberError {
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
        Full => 409 "list_full" "The list has {MEMBERS_MAX} members, which is the limit; remove one first.",
    }

    /// Why there is nothing to say of a list.
    pub UnknownListError {
        Unknown => 404 "list_unknown" "You have no such list; `GET /v2/me/lists` has them all.",
    }
}
