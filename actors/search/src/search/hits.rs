//! Loads hits from the services that own them, as the caller and past the read cache. Hits that they do not show are dropped.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Account, ReadProfile, UserId};
use chat::chat::api::{Conversation, ConversationId, Seq, visible_messages};
use crawler::crawls::api::{CrawlId, HostFrontier, HostName, PageText, ReadPageText};
use drive::drive::api::{Drive, DriveId, EntryId, FindEntry, FoundEntry};
use entity::builtin::prelude::*;
use entity::{Key, Kind};
use files::media::api::{FileId, LibraryId, MediaLibrary, ReadFile};
use social::blocks::api::hidden;
use social::posts::api::{
    Attachment, Author, HashtagTimeline, PostCard, PostId, PostRef, TagName, TaggedPosts,
    current_cards, look_up,
};

use crate::search::index::query::IndexHit;
use crate::search::request::{FoundPage, SearchKind, SearchResult};

/// Most steps of [`load`].
pub(super) const LOAD_STEPS_MAX: usize = 17;

/// A hashtag with at most this many posts is shown only to readers of one of them.
const TAG_POSTS_CHECKED: u32 = 3;

/// A result without its snippet, and the text for that.
pub(super) type LoadedHit = (SearchResult, String);

/// The results of some hits, by their ids.
pub(super) async fn load(
    hits: &[IndexHit],
    cx: &RequestContext,
) -> Result<BTreeMap<u64, LoadedHit>, Problem> {
    let mut all = posts(&keys::<Author, _, _>(hits), cx).await?;
    all.extend(
        people_and_pages(&keys::<Account, _, _>(hits), &keys::<HostFrontier, _, _>(hits), cx)
            .await?,
    );
    all.extend(hashtags(&keys::<HashtagTimeline, _, _>(hits), cx).await?);
    all.extend(files(&keys::<MediaLibrary, _, _>(hits), &keys::<Drive, _, _>(hits), cx).await?);
    all.extend(messages(&keys::<Conversation, _, _>(hits), cx).await?);
    Ok(all.into_iter().collect())
}

/// The ids of the hits in one kind of entities, by the keys of entity and row.
type HitKeys<E, R> = BTreeMap<(E, R), u64>;

type LoadedHitsResult = Result<Vec<(u64, LoadedHit)>, Problem>;

pub(super) fn keys<K: Kind, E: Key, R: Key>(hits: &[IndexHit]) -> HitKeys<E, R> {
    let key =
        |it: &IndexHit| Some((E::from_bytes(&it.entity).zip(R::from_bytes(&it.row))?, it.place.id));
    hits.iter().filter(|it| it.kind == K::TAG).filter_map(key).collect()
}

fn result(kind: SearchKind) -> SearchResult {
    let (snippet, post, person, tag, file, drive, share, page, message, conversation) =
        Default::default();
    SearchResult {
        kind,
        snippet,
        post,
        person,
        tag,
        file,
        drive,
        share,
        page,
        message,
        conversation,
    }
}

fn lines<'a>(texts: impl IntoIterator<Item = Option<&'a String>>) -> String {
    let texts = texts.into_iter().flatten().map(String::as_str).filter(|it| !it.is_empty());
    texts.collect::<Vec<_>>().join("\n")
}

async fn posts(keys: &HitKeys<UserId, PostId>, cx: &RequestContext) -> LoadedHitsResult {
    let posts: Vec<_> = keys.keys().map(|&(author, post)| PostRef { author, post }).collect();
    let load = |card: PostCard| {
        let files = card.attachments.iter().flat_map(|it| match it {
            Attachment::Files(files) => &files[..],
            Attachment::Poll(_) => &[],
        });
        let kind = match card.reply_to {
            _ if files.clone().any(|it| it.duration_ms.is_some()) => SearchKind::Video,
            Some(_) => SearchKind::Comment,
            None => SearchKind::Post,
        };
        let texts = [Some(&card.body)].into_iter().chain(files.map(|it| it.description.as_ref()));
        let text = card.warning.clone().unwrap_or_else(|| lines(texts));
        (keys[&(card.author, card.post)], (SearchResult { post: Some(card), ..result(kind) }, text))
    };
    Ok(current_cards(&posts, cx).await?.into_iter().map(load).collect())
}

/// Loads both in one step, because the steps of a search are limited.
async fn people_and_pages(
    keys: &HitKeys<UserId, ()>,
    pages: &HitKeys<HostName, (CrawlId, Id)>,
    cx: &RequestContext,
) -> LoadedHitsResult {
    let users: BTreeSet<_> = keys.keys().map(|it| it.0).collect();
    let hidden = hidden(&users, cx).await?;
    let (profiles, texts) = join(
        cx.ask_many(users.difference(&hidden).map(|it| (*it, ReadProfile {}))),
        cx.ask_many(
            pages.keys().map(|(host, (crawl, page))| (host.clone(), ReadPageText(*crawl, *page))),
        ),
    )
    .await?;
    let pages = pages.values().zip(texts).filter_map(|(id, text)| {
        let PageText { url, title, text, at } = text.ok()?;
        let (text, page) =
            (lines([Some(&title), Some(&text)]), Some(FoundPage { url, title, fetched_at: at }));
        Some((*id, (SearchResult { page, ..result(SearchKind::Page) }, text)))
    });
    let loaded = profiles.into_iter().flatten().map(|it| {
        let text =
            lines([it.display_name.as_ref(), Some(&it.handle.to_string()), it.about.as_ref()]);
        (
            keys[&(it.user, ())],
            (SearchResult { person: Some(it), ..result(SearchKind::Person) }, text),
        )
    });
    Ok(loaded.chain(pages).collect())
}

/// Hashtags have no owner. One with few posts must not reveal those of blocked or suspended authors.
pub(super) async fn hashtags(keys: &HitKeys<TagName, ()>, cx: &RequestContext) -> LoadedHitsResult {
    let limit = TAG_POSTS_CHECKED.try_into().expect("it is a small page");
    let latest = keys.keys().map(|it| (it.0.clone(), TaggedPosts { before: None, limit }));
    let pages: Vec<_> = cx.ask_many(latest).await?.into_iter().map(|Ok(it)| it).collect();
    let few = pages.iter().filter(|it| it.next.is_none()).flat_map(|it| &it.posts);
    let readable = look_up(&few.copied().collect::<Vec<_>>(), cx).await?;
    let shown = keys.iter().zip(pages).filter(|(_, page)| {
        page.next.is_some() || page.posts.iter().any(|it| readable.contains_key(&it.post))
    });
    let loaded = shown.map(|(((tag, ()), id), _)| {
        (*id, (SearchResult { tag: Some(tag.clone()), ..result(SearchKind::Tag) }, tag.to_string()))
    });
    Ok(loaded.collect())
}

/// Uploaded files, which are for their owner alone, and entries of drives.
async fn files(
    files: &HitKeys<UserId, FileId>,
    entries: &HitKeys<DriveId, EntryId>,
    cx: &RequestContext,
) -> LoadedHitsResult {
    let own: Vec<_> = files.keys().filter(|it| cx.account() == Ok(it.0.0)).collect();
    let (found, in_drive) = join(
        cx.ask_many(own.into_iter().map(|&(owner, file)| (LibraryId(owner), ReadFile { file }))),
        cx.ask_many(entries.keys().map(|&(drive, entry)| (drive, FindEntry { entry }))),
    )
    .await?;
    let uploaded = found.into_iter().flatten().map(|it| {
        let text = lines([Some(&it.name), it.description.as_ref()]);
        (
            files[&(it.owner, it.file)],
            (SearchResult { file: Some(it), ..result(SearchKind::File) }, text),
        )
    });
    let in_drive = entries.values().zip(in_drive).filter_map(|(id, it)| {
        let FoundEntry { entry, share } = it.ok()?;
        let (text, drive) = (entry.name.clone(), Some(entry));
        Some((*id, (SearchResult { drive, share, ..result(SearchKind::Drive) }, text)))
    });
    Ok(uploaded.chain(in_drive).collect())
}

async fn messages(keys: &HitKeys<ConversationId, Seq>, cx: &RequestContext) -> LoadedHitsResult {
    let visible = visible_messages(&keys.keys().copied().collect(), cx).await?;
    let loaded = visible.into_iter().filter_map(|(key, it)| {
        let files = it.files.iter().flat_map(|it| [Some(&it.name), it.description.as_ref()]);
        let text = lines([Some(&it.body)].into_iter().chain(files));
        let (message, conversation) = (Some(it), Some(key.0));
        let result = SearchResult { message, conversation, ..result(SearchKind::Message) };
        Some((*keys.get(&key)?, (result, text)))
    });
    Ok(loaded.collect())
}
