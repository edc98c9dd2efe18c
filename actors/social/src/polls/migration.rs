//! Migration of polls that were opened before their origin was recorded.

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::polls::access::{Origin, POSTS_MAX, PollOrigin, ReadOrigin};
use crate::polls::poll::Poll;
use crate::posts::api::{PostId, PostRef};

/// Tells a poll of an earlier release its owner, and adds posts that show it. A repeat changes nothing.
#[data(json)]
pub struct BackfillOrigin {
    /// Who has opened it.
    pub owner: UserId,
    /// Posts of the owner, at most [`POSTS_MAX`].
    pub posts: Vec<PostId>,
}

#[handlers(migration)]
impl Poll {
    #[command(8)]
    fn backfill_origin(&mut self, found: BackfillOrigin, cx: &mut Context) -> Result<(), Never> {
        // It was erased with its owner's account.
        if self.choices.is_empty() {
            return Ok(());
        }

        let mut posts = self.answer(ReadOrigin {}, cx)?.posts;
        posts.extend(found.posts.into_iter().map(|post| PostRef { author: found.owner, post }));
        posts.sort_unstable_by_key(|it| it.post);
        posts.dedup();
        posts.drain(..posts.len().saturating_sub(POSTS_MAX));
        cx.put::<Origin>(&(), &PollOrigin { owner: Some(found.owner), posts });
        Ok(())
    }
}
