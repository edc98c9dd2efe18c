//! Write check: an operation shows a draft to the operator's function before it writes a post or a message.

use entity::builtin::prelude::*;
use entity::export::serde::Serialize;

/// The view of a node that checks drafts. Its refusal ends the operation.
pub const VIEW: &str = "write_check";

/// The view that answers `true` if a check may be set. It spares all other writes the encoding of their drafts.
pub const NEEDED_VIEW: &str = "write_check_needed";

/// The function has rejected the draft.
pub const REJECTED: ProblemClass = ProblemClass { status: 422, code: "content_rejected" };

/// The function has given no verdict, and the operator wants nothing written without one.
pub const FAILED: ProblemClass = ProblemClass { status: 503, code: "check_failed" };

/// The problems of an operation that calls [`check_write`].
pub const CHECK_PROBLEMS: &[ProblemClass] = &[REJECTED, FAILED];

/// A kind of write that can be checked.
#[data]
#[derive(Copy)]
pub enum WriteKind {
    /// A new post or comment.
    #[serde(rename = "posts.create")]
    NewPost,
    /// An edit of a post or comment.
    #[serde(rename = "posts.edit")]
    PostEdit,
    /// A new message.
    #[serde(rename = "messages.create")]
    NewMessage,
    /// An edit of a message.
    #[serde(rename = "messages.edit")]
    MessageEdit,
}

/// The request to [`VIEW`].
#[data]
pub struct WriteDraft {
    pub kind: WriteKind,
    /// The body of the request to the function.
    pub json: String,
}

/// Has a draft checked, if the operator has set a check. Call it before the first command of the operation.
/// Fails with one of [`CHECK_PROBLEMS`].
pub async fn check_write(
    kind: WriteKind,
    draft: &impl Serialize,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let author = cx.account()?;
    if cx.ask_view::<(), bool>(NEEDED_VIEW, &()).await? != Some(true) {
        return Ok(());
    }
    let [name, data] = [serde_json::to_string(&kind), serde_json::to_string(draft)]
        .map(|it| it.expect("plain data has a JSON form"));
    let json = format!(r#"{{"type":{name},"author":"{author}","data":{data}}}"#);
    cx.ask_view::<_, ()>(VIEW, &WriteDraft { kind, json }).await.map(drop)
}
