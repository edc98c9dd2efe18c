//! Pinned posts: a few that an author shows first.

use base::suspension::is_suspended;
use entity::builtin::prelude::*;

use crate::posts::author::{Archive, Author};
use crate::posts::types::{PINS_MAX, PinError, PostId, PostsPage};
use crate::posts::visibility::viewer;

/// Pins a post: the author's page shows it first. A repeat changes nothing.
#[data(json)]
pub struct Pin {
    /// Which post.
    pub post: PostId,
}

tables! {
    /// The pinned posts. One that is taken down keeps its row until a new pin needs the place.
    7: pub Pins "pins": PostId => ();
}

#[handlers(pins)]
impl Author {
    #[command(8)]
    fn pin(&mut self, pin: Pin, cx: &mut Context) -> Result<(), PinError> {
        if cx.get::<Archive>(&pin.post).is_none() {
            return Err(PinError::Unknown);
        }
        let pins = cx.scan_all::<Pins>(PINS_MAX);
        if pins.iter().any(|(post, ())| *post == pin.post) {
            return Ok(());
        }
        if pins.len() == PINS_MAX {
            let hidden = pins.iter().find(|it| cx.get::<Archive>(&it.0).is_none());
            cx.remove::<Pins>(&hidden.ok_or(PinError::Full)?.0);
        }

        cx.put::<Pins>(&pin.post, &());
        Ok(())
    }

    /// Unpins a post. A repeat changes nothing.
    #[command(9, frees_space, json)]
    fn unpin(
        &mut self,
        cx: &mut Context,
        /// Which post.
        post: PostId,
    ) {
        cx.remove::<Pins>(&post);
    }

    /// Asks for the author's pinned posts, newest first.
    #[query(8, json)]
    fn pinned(&self, cx: &Context) -> PostsPage {
        let pins = cx.scan_all::<Pins>(PINS_MAX).into_iter().rev().filter(|_| !is_suspended(cx));
        let posts = pins.filter_map(|(it, ())| Some((it, cx.get::<Archive>(&it)?)));
        PostsPage { posts: posts.map(viewer(cx)).collect(), next: None }
    }
}
