//! DASH manifest (ISO 23009-1): the same segments as in the HLS playlists.

use std::fmt::Write;

use files::videos::api::{SegmentedTrack, TrackList};

use crate::streaming::figures::{end_microseconds, peak_bits_per_second, seconds, zero};
use crate::streaming::labels::{TrackLabel, labels};

const BEGUN: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
    <MPD xmlns=\"urn:mpeg:dash:schema:mpd:2011\" type=\"static\" profiles=\"urn:mpeg:dash:profile:isoff-live:2011\" \
    minBufferTime=\"PT4S\"";

/// The manifest of a video.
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

/// Where the segments are, and when each begins.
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
}
