//! Pinned posts: a few that an author shows first.

use base::suspension::is_suspended;
use entity::{Answer, Context, Handle, Never, Table, data};

use crate::posts::api::{PINS_MAX, PinError, PostId, PostsPage};
use crate::posts::author::{Archive, Author};
use crate::posts::visibility::viewer;

/// Pins a post: the author's page shows it first. A repeat changes nothing.
#[data]
pub struct Pin {
    /// Which post.
    pub post: PostId,
}

/// Unpins a post. A repeat changes nothing.
#[data]
pub struct Unpin {
    /// Which post.
    pub post: PostId,
}

/// Asks for the author's pinned posts, newest first.
#[data]
pub struct Pinned {}

/// The pinned posts. One that is taken down keeps its row until a new pin needs the place.
pub enum Pins {}

impl Table for Pins {
    const NAME: &'static str = "pins";
    const TAG: u8 = 7;
    type Key = PostId;
    type Row = ();
}

impl Handle<Pin> for Author {
    fn handle(&mut self, pin: Pin, cx: &mut Context<'_, Self>) -> Result<(), PinError> {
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
}

impl Handle<Unpin> for Author {
    fn handle(&mut self, unpin: Unpin, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<Pins>(&unpin.post);
        Ok(())
    }
}

impl Answer<Pinned> for Author {
    fn answer(&self, _: Pinned, view: &Context<'_, Self>) -> Result<PostsPage, Never> {
        let pins =
            view.scan_all::<Pins>(PINS_MAX).into_iter().rev().filter(|_| !is_suspended(view));
        let posts = pins.filter_map(|(it, ())| Some((it, view.get::<Archive>(&it)?)));
        Ok(PostsPage { posts: posts.map(viewer(view)).collect(), next: None })
    }
}
