//! Shares: posts of others that an author passes on to followers. Feeds hold the id of the share, and show the post.

use entity::{Context, Handle, Never, Table, data};

use crate::feeds::api::{DeliverShare, SpreadShare};
use crate::posts::api::{PostId, PostRef, PostView};
use crate::posts::author::Author;

/// Passes a post on to the author's followers, because the author shares it. A repeat changes nothing.
#[data]
pub struct AddShare {
    /// Which post.
    pub of: PostRef,
}

/// Takes a shared post back from the followers. A repeat changes nothing.
#[data]
pub struct RemoveShare {
    /// Which post.
    pub post: PostId,
}

/// The shared posts by the ids of the shares, which sort them among the author's own posts.
pub enum Shares {}

impl Table for Shares {
    const NAME: &'static str = "shares";
    const TAG: u8 = 8;
    type Key = PostId;
    type Row = PostRef;
}

/// The shares by the posts that they pass on.
pub enum SharedPosts {}

impl Table for SharedPosts {
    const NAME: &'static str = "shared_posts";
    const TAG: u8 = 9;
    type Key = PostId;
    type Row = PostId;
}

impl Handle<AddShare> for Author {
    fn handle(&mut self, add: AddShare, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let of = add.of;
        if cx.get::<SharedPosts>(&of.post).is_some() {
            return Ok(());
        }

        let (author, share) = (cx.key().0, PostId(cx.id()));
        cx.put::<Shares>(&share, &of);
        cx.put::<SharedPosts>(&of.post, &share);

        let deliver = DeliverShare { author, post: share, of: of.author };
        self.bring(share, &deliver, &SpreadShare { post: share, of: of.author }, cx);
        Ok(())
    }
}

impl Handle<RemoveShare> for Author {
    fn handle(&mut self, remove: RemoveShare, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        let Some(share) = cx.get::<SharedPosts>(&remove.post) else { return Ok(()) };

        cx.remove::<SharedPosts>(&remove.post);
        cx.remove::<Shares>(&share);

        self.withdraw_for_good(share, cx);
        Ok(())
    }
}

/// A share as feeds get it: it says which post to show.
pub(super) fn read_share(share: PostId, view: &Context<'_, Author>) -> Option<PostView> {
    let share_of = view.get::<Shares>(&share);
    share_of.map(|it| PostView { share_of: Some(it), ..PostView::new(share, String::new()) })
}
