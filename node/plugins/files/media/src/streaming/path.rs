//! Paths under the address of a video.

use std::fmt::Display;
use std::str::FromStr;

use entity::Time;
use files::videos::api::{VideoId, VideoPart, signed_text};
use gateway::signer::ClusterSigner;

/// A path as players request it: `/video/{video}/{until}-{signature}/{rest}`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct SignedPath<'a> {
    pub(crate) video: VideoId,
    /// The part with the signature. It is a viewer key if the video is not public.
    pub(crate) key: &'a str,
    /// When it ends, in seconds since 1970.
    until: u64,
    signature: &'a str,
    /// The path of the requested resource.
    pub(crate) rest: &'a str,
}

/// Something that players load.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum VideoResource {
    /// The HLS master playlist.
    Master,
    /// The DASH manifest.
    Manifest,
    /// The HLS playlist of a rendition.
    Rendition(u8),
    /// The HLS playlist of a sound track.
    Sound(u8),
    /// The HLS playlist of captions.
    Captions(u8),
    /// Times of the pictures for the time line.
    Previews,
    /// Bytes that are stored.
    Stored(VideoPart),
}

impl<'a> SignedPath<'a> {
    /// Reads a path. None if it is no address of a video.
    pub(crate) fn read(path: &'a str) -> Option<Self> {
        let mut parts = path.strip_prefix("/video/")?.splitn(3, '/');
        let (video, key, rest) = (parts.next()?, parts.next()?, parts.next()?);
        let (until, signature) = key.split_once('-')?;
        let video = VideoId(video.parse().ok()?);
        Some(Self { video, key, until: number(until)?, signature, rest })
    }

    /// Whether this cluster has signed it, and it has not ended yet.
    pub(crate) fn is_valid(&self, signer: &ClusterSigner, now: Time) -> bool {
        signer.is_signed(&signed_text(self.video, self.until), self.signature)
            && now.since(Time::default()).as_secs() < self.until
    }

    /// The path by which it is cached: the same for all who have an address of the video.
    pub(crate) fn cached(&self) -> String {
        format!("/video/{}/{}", self.video, self.rest)
    }
}

impl VideoResource {
    /// Reads the path under the address. Every resource has one path only, or caches would keep it more than once.
    pub(crate) fn read(path: &str) -> Option<Self> {
        Some(match path {
            "master.m3u8" => Self::Master,
            "manifest.mpd" => Self::Manifest,
            "previews.vtt" => Self::Previews,
            "previews.jpg" => Self::Stored(VideoPart::Previews),
            "poster.jpg" => Self::Stored(VideoPart::Poster),
            _ => match path.split_once('/') {
                Some((track, file)) => Self::of_track(track, file)?,
                None => Self::of_captions(path.strip_prefix("captions-")?)?,
            },
        })
    }

    fn of_captions(file: &str) -> Option<Self> {
        let (track, extension) = file.split_once('.')?;
        match extension {
            "m3u8" => Some(Self::Captions(number(track)?)),
            "vtt" => Some(Self::Stored(VideoPart::Captions(number(track)?))),
            _ => None,
        }
    }

    fn of_track(track: &str, file: &str) -> Option<Self> {
        let (kind, track) = (track.get(..1)?, number(track.get(1..)?)?);
        let segment = || number(file.strip_suffix(".m4s")?);
        Some(match (kind, file) {
            ("v", "media.m3u8") => Self::Rendition(track),
            ("s", "media.m3u8") => Self::Sound(track),
            ("v", "header.mp4") => Self::Stored(VideoPart::VideoHeader(track)),
            ("s", "header.mp4") => Self::Stored(VideoPart::SoundHeader(track)),
            ("v", _) => Self::Stored(VideoPart::VideoSegment(track, segment()?)),
            ("s", _) => Self::Stored(VideoPart::SoundSegment(track, segment()?)),
            _ => return None,
        })
    }

    /// How it is served.
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::Master | Self::Rendition(_) | Self::Sound(_) | Self::Captions(_) => {
                "application/vnd.apple.mpegurl"
            }
            Self::Manifest => "application/dash+xml",
            Self::Previews | Self::Stored(VideoPart::Captions(_)) => "text/vtt; charset=utf-8",
            Self::Stored(VideoPart::VideoHeader(_) | VideoPart::VideoSegment(..)) => "video/mp4",
            Self::Stored(VideoPart::SoundHeader(_) | VideoPart::SoundSegment(..)) => "audio/mp4",
            Self::Stored(VideoPart::Poster | VideoPart::Previews) => "image/jpeg",
        }
    }
}

/// A number in its only form: without a sign, and without zeros before it.
fn number<T: FromStr + Display>(text: &str) -> Option<T> {
    text.parse().ok().filter(|it: &T| it.to_string() == text)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use files::media::api::address_until;
    use files::videos::api::address;

    use super::*;
    use boot::secret::ClusterSecret;

    #[test]
    fn every_resource_has_one_path() {
        let cases = [
            ("master.m3u8", Some(VideoResource::Master)),
            ("manifest.mpd", Some(VideoResource::Manifest)),
            ("poster.jpg", Some(VideoResource::Stored(VideoPart::Poster))),
            ("previews.jpg", Some(VideoResource::Stored(VideoPart::Previews))),
            ("previews.vtt", Some(VideoResource::Previews)),
            ("captions-0.vtt", Some(VideoResource::Stored(VideoPart::Captions(0)))),
            ("captions-7.m3u8", Some(VideoResource::Captions(7))),
            ("v0/media.m3u8", Some(VideoResource::Rendition(0))),
            ("s1/media.m3u8", Some(VideoResource::Sound(1))),
            ("v3/header.mp4", Some(VideoResource::Stored(VideoPart::VideoHeader(3)))),
            ("s0/header.mp4", Some(VideoResource::Stored(VideoPart::SoundHeader(0)))),
            ("v0/0.m4s", Some(VideoResource::Stored(VideoPart::VideoSegment(0, 0)))),
            ("s255/3599.m4s", Some(VideoResource::Stored(VideoPart::SoundSegment(255, 3_599)))),
            ("", None),
            ("master.m3u8/", None),
            ("captions-.vtt", None),
            ("captions-0.srt", None),
            ("v0/", None),
            ("v0/+1.m4s", None),
            ("v0/01.m4s", None),
            ("v256/0.m4s", None),
            ("v/0.m4s", None),
            ("é0/0.m4s", None),
            ("x0/0.m4s", None),
            ("v0/0.m4s/0", None),
            ("v0/4294967296.m4s", None),
        ];
        for (path, expected) in cases {
            assert_eq!(VideoResource::read(path), expected, "{path}");
        }
    }

    #[test]
    fn addresses_are_valid_until_they_end() {
        let signer = ClusterSigner::of(&ClusterSecret::random());
        let id = |digit: &str| VideoId(format!("{digit:0>26}").parse().expect("an id"));
        let (video, now) = (id("a"), Time(1_800_000_000_000_000));
        let until = address_until(now);
        let valid = address(video, until, &signer.sign(&signed_text(video, until)));
        let later = |seconds| now + Duration::from_secs(seconds);
        let cases = [
            (valid.clone(), now, true),
            (valid.clone(), later(23 * 3_600), true),
            (valid.clone(), later(25 * 3_600), false),
            (valid.replace(&until.to_string(), &(until + 1).to_string()), now, false),
            (valid.replace(&video.to_string(), &id("b").to_string()), now, false),
            (address(video, until, &"0".repeat(32)), now, false),
            (address(video, until, ""), now, false),
        ];
        for (address, at, expected) in cases {
            let path = format!("{address}v0/0.m4s");
            let read = SignedPath::read(&path).expect("an address");
            assert_eq!(read.is_valid(&signer, at), expected, "{path}");
            assert_eq!(read.cached(), format!("/video/{}/v0/0.m4s", read.video));
        }
        for path in ["/video/", "/video/a/1-b/c", &valid.replace('-', "")] {
            assert_eq!(SignedPath::read(path), None, "{path}");
        }
    }
}
