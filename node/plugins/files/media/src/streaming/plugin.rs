//! HLS and DASH: manifests, playlists and segments under `GET /video/{video}/{until}-{signature}/…`, for callers with a
//! valid signed URL who may fetch the video.

use std::fmt::Write;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Uri, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use blobs::{FileStorage, ObjectClient};
use config::{Config, SettingError};
use entity::reply::Content;
use entity::{Method, Problem, ProblemClass, RequestContext};
use files::media::api::cache_tag;
use files::videos::api::{
    LocatePart, Previews, ReadTracks, ReadVideo, SegmentedTrack, TrackList, VideoId, VideoPart,
    VideoState, VideoTrack, VideoView, key_subject, without_coordinates,
};
use gateway::Plugin;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Pass;
use gateway::answer::content;
use gateway::authentication::NOTHING;
use gateway::openapi::OpenApiBuilder;
use gateway::outline::Outline;
use gateway::part::{self, Mount, OpenError};
use gateway::problem::{INTERNAL, NOT_FOUND, RANGE_NOT_SATISFIABLE, respond};
use moderation::moderation::api::video_audience;
use proxy::EdgeCache;

use crate::streaming::path::{SignedPath, VideoResource};
use crate::streaming::tracks::{
    TrackLabel, average_bits_per_second, end_microseconds, labels, microseconds,
    peak_bits_per_second, seconds, zero,
};
use crate::uploads::access::{authorize, enter, restrict, viewer_key};
use crate::uploads::{CACHE_TAG, FOR_EVER, ObjectBytes, ascii, read};

/// Adds videos, with HLS and DASH.
pub fn plugin() -> Plugin {
    Plugin::new("streaming")
        .with(crate::video::plugin())
        .with(crate::uploads::plugin())
        .part::<Streaming>()
}

pub(crate) const SHOW: Adapter =
    Adapter { name: "ShowVideo", method: MethodFilter::GET, path: "/video/{video}/{key}/{*part}" };

/// The address of a video was altered, or has ended.
const ADDRESS_INVALID: ProblemClass = ProblemClass { status: 403, code: "video_address_invalid" };

/// No rendition is whole yet, or none will ever be.
const NOT_PLAYABLE: ProblemClass = ProblemClass { status: 404, code: "video_not_playable" };

/// Caching of track lists while more tracks are being made: short, so that later viewers get them.
const FOR_SECONDS: HeaderValue = HeaderValue::from_static("public, max-age=5");

/// The resource that a request is for.
#[derive(Clone, Copy)]
struct PlaybackRequest {
    video: VideoId,
    resource: VideoResource,
}

/// HLS and DASH. It needs the [`ObjectClient`] and the [`EdgeCache`].
#[derive(Debug)]
pub struct Streaming;

/// State shared by all playback requests.
struct StreamingState {
    storage: FileStorage,
    cache: Arc<EdgeCache>,
}

impl part::Part for Streaming {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let storage = FileStorage::new(node.need::<ObjectClient>());
        node.adapter(SHOW, &Arc::new(StreamingState { storage, cache: node.need() }), serve);
        describe(&mut node.description);
        Ok(())
    }
}

async fn serve(
    videos: Arc<StreamingState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let AdapterRequest { gateway, head, .. } = &request;
    let path = SignedPath::read(head.uri.path());
    let key = path.and_then(|it| viewer_key(&request, it.key, &key_subject(it.video)));
    let now = gateway.driver.ports.clock.now();
    let path = path.filter(|it| key.is_some() || it.is_valid(&gateway.driver.signer, now));
    let mut pass = enter(&request, key).await?;
    let (wanted, cached) = admit(path, head)?;
    let rule = async |cx: RequestContext| {
        let view = cx.ask_many_recent([(wanted.video, ReadVideo {})]).await?.remove(0)?;
        video_audience(&view, &cx).await
    };
    let audience = authorize(&mut pass, &head.headers, rule).await?;

    let origin = Arc::new((Arc::clone(&videos), pass));
    let fetch = move |request: Request| {
        let origin = Arc::clone(&origin);
        async move {
            let ((videos, pass), (head, _)) = (&*origin, request.into_parts());
            let shown = attempt(&videos.storage, pass, wanted, &head.headers).await;
            shown.unwrap_or_else(|problem| respond(&problem, pass.trace()))
        }
    };
    let served = videos.cache.serve(cached, fetch).await;
    let served =
        served.map_err(|error| INTERNAL.because(format!("The video was not read: {error}")));
    Ok(restrict(served?, audience, &head.headers))
}

/// Reads a valid address, and returns the request as the cache sees it: without what differs between viewers.
fn admit(
    path: Option<SignedPath<'_>>,
    head: &Parts,
) -> Result<(PlaybackRequest, Request), Problem> {
    let path = path.ok_or_else(|| {
        ADDRESS_INVALID.because(
            "The address of the video is wrong or no longer valid; ask GET /v2/videos/{video} for a new one.",
        )
    })?;
    let resource = VideoResource::read(path.rest).ok_or_else(|| NOT_FOUND.because(NOTHING))?;
    let mut request = Request::new(Body::empty());
    request.method_mut().clone_from(&head.method);
    *request.uri_mut() = Uri::try_from(path.cached()).expect("it is a part of a path");
    for name in [header::IF_NONE_MATCH, header::IF_RANGE, header::RANGE] {
        request.headers_mut().extend(head.headers.get(&name).map(|it| (name, it.clone())));
    }
    Ok((PlaybackRequest { video: path.video, resource }, request))
}

async fn attempt(
    storage: &FileStorage,
    pass: &Pass,
    PlaybackRequest { video, resource }: PlaybackRequest,
    asked: &HeaderMap,
) -> Result<Response, Problem> {
    let mut described = HeaderMap::new();
    // The cache drops it when the file is deleted.
    described.insert(CACHE_TAG, ascii(&cache_tag(video.0)));
    described.insert(header::CONTENT_TYPE, HeaderValue::from_static(resource.media_type()));
    if let VideoResource::Stored(part) = resource {
        described.insert(header::CACHE_CONTROL, FOR_EVER);
        return stored(storage, pass, (video, part), asked, described).await;
    }
    let known = pass.run(async |cx| {
        // In this order: the tracks are complete if the video was ready before.
        let view = cx.ask(&video, &ReadVideo {}).await?;
        Ok((view, cx.ask(&video, &ReadTracks {}).await?))
    });
    let (view, tracks) = known.await?;
    let text = text(resource, &view, &tracks)?;
    let cache_control = match view.state {
        VideoState::Ready => FOR_EVER,
        // A missing track may still be made.
        VideoState::Waiting
        | VideoState::Processing
        | VideoState::Failed
        | VideoState::Cancelled => FOR_SECONDS,
    };
    described.insert(header::CACHE_CONTROL, cache_control);
    let mut response = content(asked, Content { bytes: text.into() }, resource.media_type())?;
    response.headers_mut().extend(described);
    Ok(response)
}

/// Renders a text resource from the tracks of a video.
fn text(resource: VideoResource, view: &VideoView, tracks: &TrackList) -> Result<String, Problem> {
    let nothing = || NOT_FOUND.because(NOTHING);
    if tracks.renditions.is_empty() {
        let detail = "The video cannot be watched yet; GET /v2/videos/{video} says how far it is.";
        return Err(NOT_PLAYABLE.because(detail));
    }
    Ok(match resource {
        VideoResource::Master => master(tracks),
        VideoResource::Manifest => manifest(tracks),
        VideoResource::Rendition(number) => {
            let found = tracks.renditions.iter().find(|it| it.number == number);
            playlist(&found.ok_or_else(nothing)?.track)
        }
        VideoResource::Sound(number) => {
            let found = tracks.sounds.iter().find(|it| it.number == number);
            playlist(&found.ok_or_else(nothing)?.track)
        }
        VideoResource::Captions(number) => {
            let is_there = tracks.captions.iter().any(|it| it.0 == number);
            is_there.then(|| captions_playlist(number, tracks.duration_ms)).ok_or_else(nothing)?
        }
        VideoResource::Previews => {
            cues(view.previews.as_ref().ok_or_else(nothing)?, tracks.duration_ms)
        }
        VideoResource::Stored(_) => return Err(nothing()),
    })
}

/// A range of an object.
async fn stored(
    storage: &FileStorage,
    pass: &Pass,
    (video, part): (VideoId, VideoPart),
    asked: &HeaderMap,
    described: HeaderMap,
) -> Result<Response, Problem> {
    let located = pass.run(async |cx| cx.ask(&video, &LocatePart { part }).await).await?;
    let found =
        storage.find(located.owner, located.task.object_key(video, located.attempt)).await?;
    let range = located.from..located.from + located.bytes;
    let found = found.filter(|it| range.end <= it.size());
    let found = found.ok_or_else(|| NOT_FOUND.because("This part of the video was deleted."))?;
    let bytes = if matches!(part, VideoPart::Captions(_)) {
        // Filtered here and not when they are made, so that it holds for videos of every release.
        let captions = read(storage, &found, range).await?;
        let captions = without_coordinates(&String::from_utf8_lossy(&captions));
        ObjectBytes::made(captions.into(), found.version(), described)
    } else {
        ObjectBytes::of(storage.clone(), found, range, described)
    };
    bytes.respond(asked, pass.trace()).await
}

pub(crate) fn describe(description: &mut OpenApiBuilder) {
    let text = "Loads a manifest or a part of a video, as HLS or DASH.\n\n\
        `GET /v2/videos/{video}` answers with the address. `Range` and `If-None-Match` work.";
    Outline::new(SHOW.name, "videos", text)
        .required("path", "video", "Its id.")
        .required("path", "key", "The signature in its address.")
        .required("path", "part", "`master.m3u8`, `manifest.mpd`, or a path that these name.")
        .reply(200, "All of it.", &["*/*"])
        .reply(206, "A range of it.", &["*/*"])
        .reply(304, "It is as the client has it.", &[])
        .problems(Method::Get, &[ADDRESS_INVALID, NOT_PLAYABLE, RANGE_NOT_SATISFIABLE])
        .add(description, "get", SHOW.path);
}

// DASH manifest (ISO 23009-1): the same segments as in the HLS playlists.

const BEGUN: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
    <MPD xmlns=\"urn:mpeg:dash:schema:mpd:2011\" type=\"static\" profiles=\"urn:mpeg:dash:profile:isoff-live:2011\" \
    minBufferTime=\"PT4S\"";

pub(crate) fn manifest(tracks: &TrackList) -> String {
    let renditions = tracks.renditions.iter().map(|it| &it.track);
    let played = renditions.chain(tracks.sounds.iter().map(|it| &it.track));
    let end = seconds(played.map(end_microseconds).max().unwrap_or(0));
    let mut sets = videos(tracks);
    let sounds = labels("Sound", tracks.sounds.iter().map(|it| &it.source));
    for (sound, label) in tracks.sounds.iter().zip(&sounds) {
        let is_main = sound.number == tracks.sounds[0].number;
        let role = if is_main { "main" } else { "alternate" };
        let (id, template) = (format!("s{}", sound.number), template(&sound.track));
        let of = described(&sound.track);
        let shown = format!("<Representation id=\"{id}\"{of}>{template}</Representation>\n");
        sets += &set("audio", "audio/mp4", label, role, &shown);
    }
    let captions = labels("Captions", tracks.captions.iter().map(|(_, it)| it));
    for ((number, _), label) in tracks.captions.iter().zip(&captions) {
        let shown = format!(
            "<Representation id=\"captions-{number}\" bandwidth=\"1000\"><BaseURL>captions-{number}.vtt</BaseURL>\
             </Representation>\n"
        );
        sets += &set("text", "text/vtt", label, "subtitle", &shown);
    }
    format!(
        "{BEGUN} mediaPresentationDuration=\"PT{end}S\">\n<Period id=\"0\" start=\"PT0S\">\n{sets}</Period>\n</MPD>\n"
    )
}

/// All renditions: players switch between them.
fn videos(tracks: &TrackList) -> String {
    let mut text =
        "<AdaptationSet contentType=\"video\" mimeType=\"video/mp4\" segmentAlignment=\"true\" \
                    startWithSAP=\"1\">\n"
            .to_owned();
    for it in &tracks.renditions {
        let (number, of, template) = (it.number, described(&it.track), template(&it.track));
        let (width, height) = (it.rendition.width, it.rendition.height);
        let (frames, in_seconds) = (it.rate.frames, it.rate.seconds);
        writeln!(
            text,
            "<Representation id=\"v{number}\"{of} width=\"{width}\" height=\"{height}\" \
             frameRate=\"{frames}/{in_seconds}\">{template}</Representation>"
        )
        .expect("memory takes all");
    }
    text + "</AdaptationSet>\n"
}

/// A sound track, or captions, with its label.
fn set(content: &str, of_type: &str, label: &TrackLabel, role: &str, shown: &str) -> String {
    let language = label.language.as_ref().map_or(String::new(), |it| format!(" lang=\"{it}\""));
    let name = escaped(&label.name);
    format!(
        "<AdaptationSet contentType=\"{content}\" mimeType=\"{of_type}\" startWithSAP=\"1\"{language}>\n\
         <Label>{name}</Label><Role schemeIdUri=\"urn:mpeg:dash:role:2011\" value=\"{role}\"/>\n{shown}</AdaptationSet>\n"
    )
}

fn described(track: &SegmentedTrack) -> String {
    let bits_per_second = peak_bits_per_second(track);
    format!(" codecs=\"{}\" bandwidth=\"{bits_per_second}\"", escaped(&track.codec))
}

/// The URL template of the segments, and their start times.
fn template(track: &SegmentedTrack) -> String {
    let (timescale, zero) = (track.timescale, zero(track));
    let mut text = format!(
        "<SegmentTemplate timescale=\"{timescale}\" presentationTimeOffset=\"{zero}\" \
         initialization=\"$RepresentationID$/header.mp4\" media=\"$RepresentationID$/$Number$.m4s\" startNumber=\"0\">\
         <SegmentTimeline>"
    );
    let mut begins = format!(" t=\"{}\"", track.starts_at);
    for same in track.segments.chunk_by(|one, next| one.ticks == next.ticks) {
        let (ticks, repeats) = (same[0].ticks, same.len() - 1);
        let repeated = if repeats > 0 { format!(" r=\"{repeats}\"") } else { String::new() };
        write!(text, "<S{begins} d=\"{ticks}\"{repeated}/>").expect("memory takes all");
        begins.clear();
    }
    text + "</SegmentTimeline></SegmentTemplate>"
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

/// Groups of sound tracks and of captions, as renditions name them.
const SOUNDS: &str = "sounds";
const CAPTIONS: &str = "captions";

/// The playlist that players load first.
pub(crate) fn master(tracks: &TrackList) -> String {
    let mut text = "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-INDEPENDENT-SEGMENTS\n".to_owned();
    let sounds = labels("Sound", tracks.sounds.iter().map(|it| &it.source));
    for (sound, label) in tracks.sounds.iter().zip(&sounds) {
        // The first sound track is played unless the viewer chooses another.
        let is_default = sound.number == tracks.sounds[0].number;
        let default = if is_default { "YES" } else { "NO" };
        let more = format!("DEFAULT={default},AUTOSELECT=YES");
        text += &media("AUDIO", SOUNDS, label, &more, &format!("s{}/media.m3u8", sound.number));
    }
    let captions = labels("Captions", tracks.captions.iter().map(|(_, it)| it));
    for ((number, _), label) in tracks.captions.iter().zip(&captions) {
        let more = "DEFAULT=NO,AUTOSELECT=YES";
        text += &media("SUBTITLES", CAPTIONS, label, more, &format!("captions-{number}.m3u8"));
    }
    for rendition in &tracks.renditions {
        text += &stream(rendition, tracks);
    }
    text
}

/// A sound track, or captions.
fn media(kind: &str, group: &str, label: &TrackLabel, more: &str, uri: &str) -> String {
    let TrackLabel { name, language } = label;
    let language = language.as_ref().map_or(String::new(), |it| format!("LANGUAGE=\"{it}\","));
    format!(
        "#EXT-X-MEDIA:TYPE={kind},GROUP-ID=\"{group}\",NAME=\"{name}\",{language}{more},URI=\"{uri}\"\n"
    )
}

/// A rendition, with the sound that needs most.
fn stream(VideoTrack { number, rendition, rate, track }: &VideoTrack, all: &TrackList) -> String {
    let mut codecs = vec![&*track.codec];
    codecs.extend(all.sounds.iter().map(|it| &*it.track.codec));
    codecs.dedup();
    let sound = |of: fn(&_) -> u64| all.sounds.iter().map(|it| of(&it.track)).max().unwrap_or(0);
    let peak = peak_bits_per_second(track) + sound(peak_bits_per_second);
    let average = average_bits_per_second(track) + sound(average_bits_per_second);
    let (width, height) = (rendition.width, rendition.height);
    let frames = f64::from(rate.frames) / f64::from(rate.seconds.max(1));
    let codecs = codecs.join(",");
    let mut text = format!(
        "#EXT-X-STREAM-INF:BANDWIDTH={peak},AVERAGE-BANDWIDTH={average},RESOLUTION={width}x{height},\
         FRAME-RATE={frames:.3},CODECS=\"{codecs}\""
    );
    let groups = [("AUDIO", SOUNDS, all.sounds.len()), ("SUBTITLES", CAPTIONS, all.captions.len())];
    for (name, group, _) in groups.into_iter().filter(|it| it.2 > 0) {
        write!(text, ",{name}=\"{group}\"").expect("memory takes all");
    }
    text + &format!("\nv{number}/media.m3u8\n")
}

// HLS media playlists (RFC 8216): the segments of a track, or captions.

/// The playlist of a rendition or of a sound track.
pub(crate) fn playlist(track: &SegmentedTrack) -> String {
    let lengths = track.segments.iter().map(|it| microseconds(it.ticks.into(), track.timescale));
    let mut text = begun(lengths.clone().max().unwrap_or(0));
    text += "#EXT-X-INDEPENDENT-SEGMENTS\n#EXT-X-MAP:URI=\"header.mp4\"\n";
    for (number, length) in lengths.enumerate() {
        let length = seconds(length);
        writeln!(text, "#EXTINF:{length},\n{number}.m4s").expect("memory takes all");
    }
    text + "#EXT-X-ENDLIST\n"
}

/// The playlist of captions, which are one segment.
fn captions_playlist(number: u8, duration_ms: u64) -> String {
    let length = microseconds(duration_ms, 1_000);
    let begun = begun(length);
    format!("{begun}#EXTINF:{},\ncaptions-{number}.vtt\n#EXT-X-ENDLIST\n", seconds(length))
}

/// How both begin. No segment may be longer than the target, when it is rounded to seconds.
fn begun(longest_microseconds: u64) -> String {
    let target = ((longest_microseconds + 500_000) / 1_000_000).max(1);
    format!(
        "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{target}\n#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:VOD\n"
    )
}

// Pictures for the time line of a player, as `WebVTT`: each cue names a part of `previews.jpg`.

/// The cues of a video of this length. The last picture lasts until its end.
fn cues(previews: &Previews, duration_ms: u64) -> String {
    let mut text = "WEBVTT\n".to_owned();
    let Previews { count, columns, width, height, period_ms, .. } = *previews;
    for at in 0..count {
        let from = u64::from(at) * u64::from(period_ms);
        let next = from + u64::from(period_ms);
        let to = if at + 1 == count { duration_ms.max(from + 1) } else { next };
        let (column, row) = (at % columns.max(1), at / columns.max(1));
        let (x, y) = (u32::from(column) * u32::from(width), u32::from(row) * u32::from(height));
        let (from, to) = (time(from), time(to));
        writeln!(text, "\n{from} --> {to}\npreviews.jpg#xywh={x},{y},{width},{height}")
            .expect("memory takes all");
    }
    text
}

/// Formats milliseconds as the timestamp of a cue.
fn time(ms: u64) -> String {
    let (hours, minutes) = (ms / 3_600_000, ms / 60_000 % 60);
    format!("{hours:02}:{minutes:02}:{:02}.{:03}", ms / 1_000 % 60, ms % 1_000)
}

#[cfg(test)]
mod tests {
    use super::super::samples::{full, silent, source, track};
    use super::*;

    #[test]
    fn a_video_without_sound_has_one_set() {
        let expected = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
            <MPD xmlns=\"urn:mpeg:dash:schema:mpd:2011\" type=\"static\" \
            profiles=\"urn:mpeg:dash:profile:isoff-live:2011\" minBufferTime=\"PT4S\" \
            mediaPresentationDuration=\"PT10.000000S\">\n<Period id=\"0\" start=\"PT0S\">\n\
            <AdaptationSet contentType=\"video\" mimeType=\"video/mp4\" segmentAlignment=\"true\" startWithSAP=\"1\">\n\
            <Representation id=\"v0\" codecs=\"avc1.64001e\" bandwidth=\"120000\" width=\"640\" height=\"360\" \
            frameRate=\"30/1\">\
            <SegmentTemplate timescale=\"30000\" presentationTimeOffset=\"30000\" \
            initialization=\"$RepresentationID$/header.mp4\" media=\"$RepresentationID$/$Number$.m4s\" \
            startNumber=\"0\">\
            <SegmentTimeline><S t=\"30000\" d=\"120000\" r=\"1\"/><S d=\"60000\"/></SegmentTimeline></SegmentTemplate>\
            </Representation>\n</AdaptationSet>\n</Period>\n</MPD>\n";
        assert_eq!(manifest(&silent()), expected);
    }

    #[test]
    fn sounds_and_captions_have_sets_of_their_own() {
        let found = manifest(&full());
        let sets = [
            "<AdaptationSet contentType=\"audio\" mimeType=\"audio/mp4\" startWithSAP=\"1\" lang=\"eng\">\n\
             <Label>eng</Label><Role schemeIdUri=\"urn:mpeg:dash:role:2011\" value=\"main\"/>\n\
             <Representation id=\"s0\" codecs=\"mp4a.40.2\" bandwidth=\"128228\">",
            "<AdaptationSet contentType=\"text\" mimeType=\"text/vtt\" startWithSAP=\"1\" lang=\"deu\">\n\
             <Label>'Du &amp; ich'</Label><Role schemeIdUri=\"urn:mpeg:dash:role:2011\" value=\"subtitle\"/>\n\
             <Representation id=\"captions-0\" bandwidth=\"1000\"><BaseURL>captions-0.vtt</BaseURL>",
            // The longest track counts.
            " mediaPresentationDuration=\"PT10.010000S\"",
        ];
        for set in sets {
            assert!(found.contains(set), "{set}\n\n{found}");
        }
    }

    #[test]
    fn texts_of_users_stay_texts() {
        let mut tracks = full();
        tracks.sounds[0].source = source(Some("e\"/><x"), Some("</Label><Period a=\"&\"/>\u{0}"));
        let found = manifest(&tracks);
        let name = "<Label>&lt;/Label&gt;&lt;Period a='&amp;'/&gt;</Label>";
        assert!(found.contains(name) && !found.contains("<x"), "{found}");
    }

    #[test]
    fn equal_segments_are_listed_once() {
        let cases: [(&[u32], &str); 3] = [
            (&[2, 2, 2, 1, 2, 2], "<S t=\"7\" d=\"2\" r=\"2\"/><S d=\"1\"/><S d=\"2\" r=\"1\"/>"),
            (&[5], "<S t=\"7\" d=\"5\"/>"),
            (&[], ""),
        ];
        for (ticks, expected) in cases {
            let segments: Vec<_> = ticks.iter().map(|it| (1, *it)).collect();
            let found = template(&track("", 1, 7, &segments));
            let timeline = format!("<SegmentTimeline>{expected}</SegmentTimeline>");
            assert!(found.contains(&timeline), "{found}");
        }
    }

    #[test]
    fn a_video_without_sound_names_none() {
        let expected = "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-INDEPENDENT-SEGMENTS\n\
            #EXT-X-STREAM-INF:BANDWIDTH=120000,AVERAGE-BANDWIDTH=96000,RESOLUTION=640x360,FRAME-RATE=30.000,\
            CODECS=\"avc1.64001e\"\nv0/media.m3u8\n";
        assert_eq!(master(&silent()), expected);
    }

    #[test]
    fn renditions_share_sounds_and_captions() {
        let expected = "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-INDEPENDENT-SEGMENTS\n\
            #EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"sounds\",NAME=\"eng\",LANGUAGE=\"eng\",DEFAULT=YES,AUTOSELECT=YES,\
            URI=\"s0/media.m3u8\"\n\
            #EXT-X-MEDIA:TYPE=SUBTITLES,GROUP-ID=\"captions\",NAME=\"'Du & ich'\",LANGUAGE=\"deu\",DEFAULT=NO,\
            AUTOSELECT=YES,URI=\"captions-0.m3u8\"\n\
            #EXT-X-STREAM-INF:BANDWIDTH=248228,AVERAGE-BANDWIDTH=223728,RESOLUTION=640x360,FRAME-RATE=30.000,\
            CODECS=\"avc1.64001e,mp4a.40.2\",AUDIO=\"sounds\",SUBTITLES=\"captions\"\nv0/media.m3u8\n\
            #EXT-X-STREAM-INF:BANDWIDTH=447909,AVERAGE-BANDWIDTH=399457,RESOLUTION=852x480,FRAME-RATE=29.970,\
            CODECS=\"avc1.64001f,mp4a.40.2\",AUDIO=\"sounds\",SUBTITLES=\"captions\"\nv1/media.m3u8\n";
        assert_eq!(master(&full()), expected);
    }

    #[test]
    fn the_first_sound_is_played() {
        let mut tracks = full();
        let mut second = tracks.sounds[0].clone();
        (second.number, second.source) = (3, source(None, Some("Director")));
        tracks.sounds.push(second);
        let playlist = master(&tracks);
        let line = "NAME=\"Director\",DEFAULT=NO,AUTOSELECT=YES,URI=\"s3/media.m3u8\"\n";
        assert!(
            playlist.contains(line) && playlist.matches("DEFAULT=YES").count() == 1,
            "{playlist}"
        );
        assert!(playlist.contains("CODECS=\"avc1.64001e,mp4a.40.2\""), "{playlist}");
    }

    const BEGUN: &str = "#EXT-X-MEDIA-SEQUENCE:0\n#EXT-X-PLAYLIST-TYPE:VOD\n";

    #[test]
    fn segments_are_as_long_as_they_are() {
        // Ticks of segments; the target, and the lengths.
        let cases: [(u32, &[u32], u64, &[&str]); 4] = [
            (30_000, &[120_000, 60_000], 4, &["4.000000", "2.000000"]),
            (30_000, &[120_120, 1_001], 4, &["4.004000", "0.033367"]),
            (48_000, &[96_256, 215_999], 4, &["2.005333", "4.499979"]),
            (48_000, &[1_024], 1, &["0.021333"]),
        ];
        for (timescale, ticks, target, lengths) in cases {
            let segments: Vec<_> = ticks.iter().map(|it| (1, *it)).collect();
            let found = playlist(&track("", timescale, 0, &segments));
            let mut expected = format!(
                "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{target}\n{BEGUN}\
                 #EXT-X-INDEPENDENT-SEGMENTS\n#EXT-X-MAP:URI=\"header.mp4\"\n"
            );
            for (number, length) in lengths.iter().enumerate() {
                expected.extend(["#EXTINF:", length, ",\n", &number.to_string(), ".m4s\n"]);
            }
            assert_eq!(found, expected + "#EXT-X-ENDLIST\n", "{ticks:?}");
        }
    }

    #[test]
    fn captions_are_one_segment() {
        let expected = format!(
            "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:13\n{BEGUN}#EXTINF:12.500000,\ncaptions-2.vtt\n\
             #EXT-X-ENDLIST\n"
        );
        assert_eq!(captions_playlist(2, 12_500), expected);
    }

    #[test]
    fn pictures_stand_in_rows() {
        let previews = Previews {
            bytes: 1,
            count: 3,
            columns: 2,
            width: 160,
            height: 90,
            period_ms: 1_500_500,
        };
        let expected = "WEBVTT\n\
            \n00:00:00.000 --> 00:25:00.500\npreviews.jpg#xywh=0,0,160,90\n\
            \n00:25:00.500 --> 00:50:01.000\npreviews.jpg#xywh=160,0,160,90\n\
            \n00:50:01.000 --> 01:00:00.007\npreviews.jpg#xywh=0,90,160,90\n";
        assert_eq!(cues(&previews, 3_600_007), expected);
        // A cue that would end before it begins is omitted.
        assert!(
            cues(&previews, 5)
                .ends_with("00:50:01.000 --> 00:50:01.001\npreviews.jpg#xywh=0,90,160,90\n")
        );
        assert_eq!(cues(&Previews { count: 0, columns: 0, ..previews }, 5), "WEBVTT\n");
    }
}
