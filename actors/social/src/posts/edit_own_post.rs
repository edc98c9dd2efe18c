//! Operation that edits a post.

use base::accounts::api::UserId;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::blocks::api::BlockedError;
use crate::posts::api::{
    AuthorId, BODY_CHARS_MAX, EditPost, PostId, PostRef, PostView, PublishError, Reader,
    WARNING_CHARS_MAX, read_post,
};
use crate::posts::new_post::mentioned;
use crate::reactions::api::check_root;

/// Replaces the text of a post, and its content warning. Readers see that it was edited, and what it was before.
#[data]
pub struct EditOwnPost {
    /// Which post.
    pub post: PostId,
    /// The new text, at most 4096 characters, one of them visible at least.
    #[schemars(length(min = 1, max = BODY_CHARS_MAX))]
    pub body: String,
    /// What readers are told before they see the text: 1 to 200 characters. Nothing removes it.
    #[schemars(length(min = 1, max = WARNING_CHARS_MAX))]
    pub warning: Option<String>,
}

impl Operation for EditOwnPost {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PublishError::PROBLEMS, BlockedError::PROBLEMS, CHECK_PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let author = AuthorId(UserId(cx.account()?));
        let Self { post, body, warning } = self.clone();
        check_editable(PostRef { author: author.0, post }, cx)?;
        check_write(WriteKind::PostEdit, self, cx)?;
        let mentions = mentioned(&body, cx)?;
        Ok(cx.call(&author, &EditPost { post, body, warning, mentions })??)
    }
}

/// Refuses to edit what could not be published now: a block or a removal may have come since. Returns the post.
pub(super) fn check_editable(own: PostRef, cx: &mut Operating<'_>) -> Result<PostView, Stop> {
    let own = read_post(own, cx)?;
    for of in own.reply_to.into_iter().chain(own.quote) {
        let mut reader = Reader::of(cx);
        if reader.is_gone(of, cx)? {
            reader.check_blocked(of.author, cx)?;
        } else {
            reader.read(of, cx)?;
        }
    }
    if let Some(answered) = own.reply_to {
        check_root(answered, cx)?;
    }
    Ok(own)
}
