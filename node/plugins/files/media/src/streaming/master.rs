//! HLS master playlist (RFC 8216): all renditions, sound tracks and captions of a video.

use std::fmt::Write;

use files::videos::api::{TrackList, VideoTrack};

use crate::streaming::figures::{average_bits_per_second, peak_bits_per_second};
use crate::streaming::labels::{TrackLabel, labels};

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

#[cfg(test)]
mod tests {
    use super::super::samples::{full, silent, source};
    use super::*;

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
}
