//! Loads hits from the services that own them, as the caller and past the read cache. What they do not show is no result.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{Accounts, ReadProfile, UserId};
use chat::chat::api::{ConversationId, Conversations, Seq, visible_messages};
use crawler::crawls::api::{CrawlId, HostName, PageText, ReadPageText, Sites};
use drive::drive::api::{DriveId, Drives, EntryId, FindEntry, FoundEntry};
use entity::{Id, Key, Kind, Operating, Stop};
use files::media::api::{FileId, Libraries, LibraryId, ReadFile};
use social::blocks::api::hidden;
use social::posts::api::{
    Attachment, Authors, PostCard, PostId, PostRef, TagName, TaggedPosts, Tags, current_cards,
    look_up,
};

use crate::search::index::Hit;
use crate::search::request::{FoundPage, SearchKind, SearchResult};

/// Most steps of [`load`].
pub(super) const LOAD_STEPS_MAX: usize = 17;

/// A hashtag with at most so many posts is shown only to readers of one of them.
const TAG_POSTS_CHECKED: u32 = 3;

/// A result without its snippet, and the text for that.
pub(super) type Loaded = (SearchResult, String);

/// The results of some hits, by their ids.
pub(super) fn load(hits: &[Hit], cx: &mut Operating<'_>) -> Result<BTreeMap<u64, Loaded>, Stop> {
    let mut all = posts(&keys::<Authors, _, _>(hits), cx)?;
    all.extend(people_and_pages(&keys::<Accounts, _, _>(hits), &keys::<Sites, _, _>(hits), cx)?);
    all.extend(hashtags(&keys::<Tags, _, _>(hits), cx)?);
    all.extend(files(&keys::<Libraries, _, _>(hits), &keys::<Drives, _, _>(hits), cx)?);
    all.extend(messages(&keys::<Conversations, _, _>(hits), cx)?);
    Ok(all.into_iter().collect())
}

/// The ids of the hits in one kind of entities, by the keys of entity and row.
type Keys<E, R> = BTreeMap<(E, R), u64>;

type Results = Result<Vec<(u64, Loaded)>, Stop>;

pub(super) fn keys<K: Kind, E: Key, R: Key>(hits: &[Hit]) -> Keys<E, R> {
    let key =
        |it: &Hit| Some((E::from_bytes(&it.entity).zip(R::from_bytes(&it.row))?, it.place.id));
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

fn posts(keys: &Keys<UserId, PostId>, cx: &mut Operating<'_>) -> Results {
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
    Ok(current_cards(&posts, cx)?.into_iter().map(load).collect())
}

/// Both in one step, of which a search has few.
fn people_and_pages(
    keys: &Keys<UserId, ()>,
    pages: &Keys<HostName, (CrawlId, Id)>,
    cx: &mut Operating<'_>,
) -> Results {
    let users: BTreeSet<_> = keys.keys().map(|it| it.0).collect();
    let hidden = hidden(&users, cx)?;
    let (profiles, texts) = cx.ask_both(
        users.difference(&hidden).map(|it| (*it, ReadProfile {})),
        pages.keys().map(|(host, (crawl, page))| (host.clone(), ReadPageText(*crawl, *page))),
    )?;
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

/// A hashtag belongs to nobody. One that few posts have must not give away those of blocked or suspended authors.
pub(super) fn hashtags(keys: &Keys<TagName, ()>, cx: &mut Operating<'_>) -> Results {
    let limit = TAG_POSTS_CHECKED.try_into().expect("it is a small page");
    let latest = keys.keys().map(|it| (it.0.clone(), TaggedPosts { before: None, limit }));
    let pages: Vec<_> = cx.ask_many(latest)?.into_iter().map(|Ok(it)| it).collect();
    let few = pages.iter().filter(|it| it.next.is_none()).flat_map(|it| &it.posts);
    let readable = look_up(&few.copied().collect::<Vec<_>>(), cx)?;
    let shown = keys.iter().zip(pages).filter(|(_, page)| {
        page.next.is_some() || page.posts.iter().any(|it| readable.contains_key(&it.post))
    });
    let loaded = shown.map(|(((tag, ()), id), _)| {
        (*id, (SearchResult { tag: Some(tag.clone()), ..result(SearchKind::Tag) }, tag.to_string()))
    });
    Ok(loaded.collect())
}

/// Uploaded files, which are for their owner alone, and entries of drives.
fn files(
    files: &Keys<UserId, FileId>,
    entries: &Keys<DriveId, EntryId>,
    cx: &mut Operating<'_>,
) -> Results {
    let own: Vec<_> = files.keys().filter(|it| cx.account() == Ok(it.0.0)).collect();
    let (found, in_drive) = cx.ask_both(
        own.into_iter().map(|&(owner, file)| (LibraryId(owner), ReadFile { file })),
        entries.keys().map(|&(drive, entry)| (drive, FindEntry { entry })),
    )?;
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

fn messages(keys: &Keys<ConversationId, Seq>, cx: &mut Operating<'_>) -> Results {
    let visible = visible_messages(&keys.keys().copied().collect(), cx)?;
    let loaded = visible.into_iter().filter_map(|(key, it)| {
        let files = it.files.iter().flat_map(|it| [Some(&it.name), it.description.as_ref()]);
        let text = lines([Some(&it.body)].into_iter().chain(files));
        let (message, conversation) = (Some(it), Some(key.0));
        let result = SearchResult { message, conversation, ..result(SearchKind::Message) };
        Some((*keys.get(&key)?, (result, text)))
    });
    Ok(loaded.collect())
}
