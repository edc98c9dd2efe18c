//! Posts and hashtags in the search index.

use base::suspension::Suspension;
use entity::Table;
use entity::search::{Document, RelatedRows, Searchable};

use crate::posts::author::{Author, Locked};
use crate::posts::markup::{TagName, tags};
use crate::posts::tag::{Barred, HashtagTimeline, Tagged};
use crate::posts::types::{Attachment, AuthorId, Post, PostId};

/// The posts of a table, unless their author is suspended.
pub(super) fn posts<T: Table<Key = PostId, Row = Post>>() -> Searchable {
    Searchable::rows::<Author, T>(post).reads::<Suspension>().reads::<Locked>()
}

/// The hashtags of public posts, each dated by its latest one.
pub(super) fn hashtags() -> Searchable {
    Searchable::entities(hashtag).reads::<Tagged>().reads::<Barred>()
}

fn post(
    AuthorId(author): AuthorId,
    id: PostId,
    row: Post,
    related: &RelatedRows,
) -> Option<Document> {
    if related.last::<Suspension>().is_some() {
        return None;
    }
    let row = row.under_lock(related.last::<Locked>().is_some());
    let details = row.details.unwrap_or_default();
    let files = details.attachments.iter().flat_map(|it| match it {
        Attachment::Files(files) => &files[..],
        Attachment::Poll(_) => &[],
    });
    let has_poll = details.attachments.iter().any(|it| matches!(it, Attachment::Poll(_)));
    let media = files.clone().map(|it| if it.duration_ms.is_some() { "video" } else { "image" });
    let attached: Vec<_> = media.chain(has_poll.then_some("poll")).collect();
    let kind = if details.reply_to.is_some() { "comment" } else { "post" };
    let descriptions = files.filter_map(|it| it.description.as_deref());
    let texts = details.warning.as_deref().into_iter().chain([&*row.body]).chain(descriptions);
    Some(Document {
        kind: if attached.contains(&"video") { "video" } else { kind },
        at: id.0.time(),
        author: Some(author.0),
        audience: details.visibility.audience(author, &details.mentions),
        text: texts.collect::<Vec<_>>().join("\n"),
        names: Vec::new(),
        tags: tags(&row.body).into_iter().map(String::from).collect(),
        attached,
    })
}

fn hashtag(name: TagName, _: HashtagTimeline, related: &RelatedRows) -> Option<Document> {
    let (latest, _) = related.last::<Tagged>().filter(|_| related.last::<Barred>().is_none())?;
    let name = String::from(name);
    let (kind, at, names) = ("tag", latest.0.time(), vec![name.clone()]);
    Some(Document { kind, at, tags: names.clone(), names, text: name, ..Document::default() })
}
