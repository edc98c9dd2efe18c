//! Access rule for uploaded files, and the routes that depend on it.
//!
//! A file follows the posts and messages that show it. The rule is here because no lower crate sees these and
//! the moderators.

use base::accounts::api::{InspectAccount, Profile, ReadProfile, UserId};
use base::outcome::poll;
use base::page::PageLimit;
use chat::chat::api::{ConversationId, ConversationPicture, PageMessages, ReadDetails, Seq};
use entity::ChannelType;
use entity::builtin::prelude::*;
use entity::export::schemars::JsonSchema;
use files::media::api::{
    FileAudience, FileId, FileUse, FileUses, FindFileError, LibraryId, PictureAddress, ReadUses,
    SignPicture, SignPictureError,
};
use files::videos::api::{
    Changes, ReadVideo, UnknownVideoError, Video, VideoId, VideoProgress, VideoView, WatchVideo,
    WatchedVideo,
};
use social::blocks::api::check_blocked;
use social::posts::api::{AuthorId, InspectPost, PostId, PostRef, Visibility, look_up};

use crate::moderation::migration::{IsMigrated, MigrationId};
use crate::moderation::moderators::{IsFileReported, may_moderate};
use crate::moderation::types::ModerationId;

/// Decides whether the caller may fetch a file now, in any size or form. Every route to its bytes calls this.
///
/// For a public file and a caller without an account, all answers come from the read cache. The inner error is the
/// refusal: a file that the caller may not fetch is unknown.
pub async fn file_audience(
    owner: UserId,
    file: FileId,
    cx: &RequestContext,
) -> Result<Result<FileAudience, FindFileError>, Problem> {
    let (uses, profile) = ([(LibraryId(owner), ReadUses { file })], [(owner, Profile {})]);
    let (mut uses, profile) = join(cx.ask_many_recent(uses), cx.ask_many_recent(profile)).await?;
    let uses = match uses.remove(0) {
        Ok(uses) => uses,
        // A file that is deleted or taken down may be retained as evidence.
        Err(_) if is_reviewer(owner, cx).await? && is_reported(file, cx).await? => {
            return Ok(Ok(FileAudience::Readers));
        }
        Err(refusal) => return Ok(Err(refusal)),
    };
    // A suspended account has no profile, and shows nothing.
    if let Some(Ok(profile)) = profile.first() {
        let audience = match &uses {
            _ if profile.avatar == Some(file.0) => Some(FileAudience::Public),
            FileUses::Untracked => audience_of_backfilled(owner, file, &[], cx).await?,
            FileUses::Unattached if is_banner(owner, file, cx).await? => Some(FileAudience::Public),
            FileUses::Unattached => audience_of_unattached(owner, file, cx).await?,
            FileUses::Attached(uses) => audience_of_uses(owner, file, uses, cx).await?,
            FileUses::Backfilled(uses) => audience_of_backfilled(owner, file, uses, cx).await?,
        };
        if audience != Some(FileAudience::Public) && is_banner(owner, file, cx).await? {
            return Ok(Ok(FileAudience::Public));
        }
        if let Some(audience) = audience {
            return Ok(Ok(audience));
        }
    }
    let is_allowed = *cx.caller() == Caller::Operator
        || (is_reviewer(owner, cx).await?
            && (is_reported(file, cx).await? || is_published(owner, file, &uses, cx).await?));
    Ok(is_allowed.then_some(FileAudience::Readers).ok_or(FindFileError::Unknown))
}

async fn is_banner(owner: UserId, file: FileId, cx: &RequestContext) -> Result<bool, Problem> {
    let profile = cx.ask_many_recent([(owner, ReadProfile {})]).await?.remove(0);
    Ok(profile.is_ok_and(|it| it.banner == Some(file.0)))
}

/// The audience of a file without a known use: its owner. The read cache may lack its first use.
async fn audience_of_unattached(
    owner: UserId,
    file: FileId,
    cx: &RequestContext,
) -> Result<Option<FileAudience>, Problem> {
    if *cx.caller() == Caller::Account(owner.0) {
        return Ok(Some(FileAudience::Readers));
    }
    let profile = cx.try_ask(&owner, &ReadProfile {}).await?;
    if profile.is_ok_and(|it| [it.avatar, it.banner].contains(&Some(file.0))) {
        return Ok(Some(FileAudience::Public));
    }
    let first_uses = async || {
        let Ok(FileUses::Attached(uses)) =
            cx.try_ask(&LibraryId(owner), &ReadUses { file }).await?
        else {
            return Ok(None);
        };
        Ok(Some(uses))
    };
    // A chat message may reach its readers before the library, which is on another shard, has been notified of it.
    let uses =
        if cx.account().is_ok() { poll(cx, first_uses).await? } else { first_uses().await? };
    let Some(uses) = uses else { return Ok(None) };
    audience_of_uses(owner, file, &uses, cx).await
}

/// The audience of an attached file. None if the caller is not its owner, and reads nothing that shows it.
async fn audience_of_uses(
    owner: UserId,
    file: FileId,
    uses: &[FileUse],
    cx: &RequestContext,
) -> Result<Option<FileAudience>, Problem> {
    let posts = uses.iter().filter_map(|it| match *it {
        FileUse::Post(post) => Some(PostRef { author: owner, post: PostId(post) }),
        FileUse::Message { .. } => None,
    });
    let posts = look_up(&posts.collect::<Vec<_>>(), cx).await?;
    if posts.values().any(|it| it.visibility == Visibility::Public) {
        return Ok(Some(FileAudience::Public));
    }
    let Caller::Account(account) = *cx.caller() else { return Ok(None) };
    let is_reader = account == owner.0
        || !posts.is_empty()
        || probe::mutant!(FileUnchecked)
        || sees_a_conversation(file, uses, cx).await?
        // A block hides messages in groups too.
|| (reads_a_message(file, uses, cx).await? && check_blocked(owner, cx).await.is_ok());
    Ok(is_reader.then_some(FileAudience::Readers))
}

/// As [`audience_of_uses`], for a file of an earlier release. It stays open until all its uses are known.
async fn audience_of_backfilled(
    owner: UserId,
    file: FileId,
    uses: &[FileUse],
    cx: &RequestContext,
) -> Result<Option<FileAudience>, Problem> {
    let mut audience = audience_of_uses(owner, file, uses, cx).await?;
    if audience != Some(FileAudience::Public) {
        let asked = [(MigrationId::ATTACHMENTS, IsMigrated {})];
        if !cx.ask_many_recent(asked).await?.remove(0)? {
            return Ok(Some(FileAudience::Untracked));
        }
    }
    // `uses` came from the read cache, and may lack what the backfill has found last.
    if audience.is_none()
        && let Ok(FileUses::Backfilled(latest)) =
            cx.try_ask(&LibraryId(owner), &ReadUses { file }).await?
        && latest != uses
    {
        audience = audience_of_uses(owner, file, &latest, cx).await?;
    }
    let is_public = audience == Some(FileAudience::Public);
    Ok(if is_public { Some(FileAudience::PublicBackfilled) } else { audience })
}

/// Applies [`file_audience`] to a video. One that the caller may not fetch is unknown.
pub async fn video_audience(
    video: &VideoView,
    cx: &RequestContext,
) -> Result<FileAudience, Problem> {
    Ok(file_audience(video.owner, video.video.0, cx).await?.or(Err(UnknownVideoError::Unknown))?)
}

/// Whether the file is the picture of a conversation whose name the caller sees.
async fn sees_a_conversation(
    file: FileId,
    uses: &[FileUse],
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let asked = uses.iter().filter_map(|it| {
        let FileUse::Message { conversation, seq } = *it else { return None };
        (seq == ConversationPicture::SEQ).then_some((ConversationId(conversation), ReadDetails {}))
    });
    let mut pictures = cx.ask_many(asked).await?.into_iter().flatten().filter_map(|it| it.picture);
    Ok(pictures.any(|it| it.file == file))
}

/// Whether the history of a conversation shows the caller one of these messages with the file.
async fn reads_a_message(
    file: FileId,
    uses: &[FileUse],
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let limit = PageLimit::try_from(1).expect("a page may have one item");
    let pages = uses.iter().filter_map(|it| {
        let FileUse::Message { conversation, seq } = *it else { return None };
        let page =
            PageMessages { cursor: Some(Seq(seq + 1)), is_forward: false, thread: None, limit };
        Some((ConversationId(conversation), page))
    });
    let mut messages = cx.ask_many(pages).await?.into_iter().flatten().flat_map(|it| it.messages);
    Ok(messages.any(|it| it.message.files.iter().any(|it| it.file == file)))
}

/// Whether the caller is the operator, or a moderator other than the owner.
async fn is_reviewer(owner: UserId, cx: &RequestContext) -> Result<bool, Problem> {
    Ok(match *cx.caller() {
        Caller::Account(account) => account != owner.0 && may_moderate(UserId(account), cx).await?,
        Caller::Operator => true,
        Caller::Anyone | Caller::Entity(_) | Caller::Itself => false,
    })
}

async fn is_reported(file: FileId, cx: &RequestContext) -> Result<bool, Problem> {
    cx.ask(&ModerationId::ONLY, &IsFileReported { file }).await
}

/// Whether the profile or a public post of an account shows the file, or would if the account were not suspended.
async fn is_published(
    owner: UserId,
    file: FileId,
    uses: &FileUses,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let Ok(account) = cx.try_ask(&owner, &InspectAccount {}).await? else { return Ok(false) };
    if [account.profile.avatar, account.profile.banner].contains(&Some(file.0)) {
        return Ok(true);
    }
    let (FileUses::Attached(uses) | FileUses::Backfilled(uses)) = uses else { return Ok(false) };
    let asked = uses.iter().filter_map(|it| {
        let FileUse::Post(post) = *it else { return None };
        Some((AuthorId(owner), InspectPost { post: PostId(post) }))
    });
    let mut posts = cx.ask_many(asked).await?.into_iter().flatten();
    Ok(posts.any(|it| it.post.visibility == Visibility::Public && !it.is_taken_down))
}

/// [`SignPicture`] behind the access rule.
#[json]
#[serde(transparent)]
struct SignAllowedPicture(SignPicture);

/// [`WatchVideo`] behind the access rule.
#[json]
#[serde(transparent)]
struct WatchAllowedVideo(WatchVideo);

/// The route that clients know as `SignPicture` of media.
pub(super) fn picture_route() -> Route {
    let path = "/v2/users/{user}/files/{file}/address";
    let mut route = Route::operation::<SignAllowedPicture>(Method::Get, path);
    (route.name, route.service, route.fields) = ("SignPicture", "media", SignPicture::json_schema);
    route
}

/// The route that clients know as `WatchVideo` of videos.
pub(super) fn video_route() -> Route {
    let mut route = Route::operation::<WatchAllowedVideo>(Method::Get, "/v2/videos/{video}");
    (route.name, route.service, route.fields) = ("WatchVideo", "videos", WatchVideo::json_schema);
    route.anyone()
}

#[operation(errors(SignPictureError, FindFileError))]
async fn sign_allowed_picture(
    request: &SignAllowedPicture,
    cx: &RequestContext,
) -> Result<PictureAddress, Problem> {
    let audience = file_audience(request.0.user, request.0.file, cx).await??;
    request.0.sign(audience, cx).await
}

#[operation(errors(UnknownVideoError))]
async fn watch_allowed_video(
    request: &WatchAllowedVideo,
    cx: &RequestContext,
) -> Result<WatchedVideo, Problem> {
    let view = cx.ask(&request.0.video, &ReadVideo {}).await?;
    let audience = video_audience(&view, cx).await?;
    WatchedVideo::for_caller(view, audience, cx).await
}

// Live channel of a video's progress. It is here because it uses the access rule for files.

/// The channel `video:VIDEO`.
#[derive(Debug)]
enum VideoChannel {}

/// The channel, which clients know as one of videos.
pub(super) fn video_channel() -> ChannelType {
    let mut channel = ChannelType::of::<VideoChannel>();
    channel.service = "videos";
    channel
}

impl Channel for VideoChannel {
    const NAME: &'static str = "video";
    const KEY: &'static str = "video";
    const ABOUT: &'static str = "How far a video is, each time that one of its tasks has ended.";
    const AUDIENCE: Audience = Audience::Authorized;
    const VIEW: View = View::Shared;
    type Kind = Video;
    type Stream = Changes;
    type Shown = VideoProgress;

    async fn show(
        items: &[VideoProgress],
        _: &RequestContext,
    ) -> Result<Vec<VideoProgress>, Problem> {
        Ok(items.to_vec())
    }

    async fn authorizes(video: &VideoId, cx: &RequestContext) -> Result<bool, Problem> {
        // Clients subscribe right after the upload, before there is a video.
        let Ok(view) = cx.ask_many_recent([(*video, ReadVideo {})]).await?.remove(0) else {
            return Ok(true);
        };
        Ok(file_audience(view.owner, video.0, cx).await?.is_ok())
    }
}
