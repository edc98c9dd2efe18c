//! Tag entity: the posts with one hashtag.

use base::accounts::api::UserId;
use base::page::page;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::posts::api::{AddToTag, PostId, PostRef, RemoveFromTag, TaggedPage, TaggedPosts, Tags};

/// A hashtag. All of it is in its table.
#[data]
#[derive(Default)]
pub struct Tag {}

impl Entity for Tag {
    type Kind = Tags;
    type Tables = (Rows<Tagged>,);
}

/// Posts with the tag, and their authors.
pub enum Tagged {}

impl Table for Tagged {
    const NAME: &'static str = "tagged";
    const TAG: u8 = 1;
    type Key = PostId;
    type Row = UserId;
}

impl Handle<AddToTag> for Tag {
    fn handle(&mut self, add: AddToTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Tagged>(&add.of.post, &add.of.author);
        Ok(())
    }
}

impl Handle<RemoveFromTag> for Tag {
    fn handle(&mut self, remove: RemoveFromTag, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.remove::<Tagged>(&remove.post);
        Ok(())
    }
}

impl Answer<TaggedPosts> for Tag {
    fn answer(&self, tagged: TaggedPosts, view: &Context<'_, Self>) -> Result<TaggedPage, Never> {
        let before = tagged.before.unwrap_or(PostId::MAX);
        let items_max = tagged.limit.items();
        let (rows, next) = page(view.scan_back::<Tagged>(&before, items_max + 1), items_max);
        let posts = rows.into_iter().map(|(post, author)| PostRef { author, post }).collect();
        Ok(TaggedPage { posts, next })
    }
}
