//! Writes captions as `WebVTT`.

use std::fmt::Write as _;
use std::io::Write;

use ffmpeg_next::{Rescale, media};
use transcode::{OutputFrameMessage, write_frame};

use crate::failure::{CAPTIONS_BYTES_MAX, MediaRefusal, OrderFailure};
use crate::foreign;
use crate::source::MediaInput;

/// The file header. Its second line maps time 0 to the timeline of picture and sound, which are a
/// second late, in ticks of 1/90,000 s.
const HEADER: &str = "WEBVTT\nX-TIMESTAMP-MAP=LOCAL:00:00:00.000,MPEGTS:90000\n";

/// How long a caption is shown if the file does not say it, in milliseconds.
const SHOWN_MS: i64 = 3_000;

/// The number of comma-separated fields before the text in a line of ASS.
const FIELDS: usize = 8;

/// Writes the captions of a track.
pub(crate) fn captions(
    mut source: MediaInput,
    stream: u32,
    out: &mut dyn Write,
) -> Result<(), OrderFailure> {
    let picture = source.picture()?;
    let track = source.track_of(stream, media::Type::Subtitle)?;
    let begins_at = picture.starts_at.rescale(picture.time_base, (1, 1_000));
    source.read_only(track.index);
    let mut decoder = source.decoder(&track)?;
    let mut text = HEADER.to_owned();
    while let Some(packet) = source.read(&track)? {
        // A caption that cannot be decoded is skipped.
        let lines = foreign::caption_lines(&mut decoder, &packet).unwrap_or_default();
        let lines: Vec<String> = lines.iter().flat_map(|it| readable(it)).collect();
        let Some(at) = packet.pts().filter(|_| !lines.is_empty()) else { continue };
        let at = at.rescale(track.time_base, (1, 1_000)).saturating_sub(begins_at);
        let lasts = packet.duration().rescale(track.time_base, (1, 1_000));
        let until = at.saturating_add(if lasts > 0 { lasts } else { SHOWN_MS });
        if until > 0 {
            let (at, until) = (time(at.max(0)), time(until));
            write!(text, "\n{at} --> {until}\n{}\n", lines.join("\n")).expect("a string takes all");
        }
        if text.len() > CAPTIONS_BYTES_MAX {
            return Err(MediaRefusal::CaptionsSize.into());
        }
    }
    write_frame(out, &OutputFrameMessage::Data(text.into_bytes()))?;
    Ok(())
}

/// The lines that people read of a line of ASS, with what `WebVTT` takes for markup escaped.
fn readable(line: &str) -> Vec<String> {
    let text = line.splitn(FIELDS + 1, ',').nth(FIELDS).unwrap_or_default();
    let (mut plain, mut is_style) = (String::new(), false);
    for letter in text.replace("\\N", "\n").replace("\\n", "\n").replace("\\h", " ").chars() {
        match letter {
            '{' => is_style = true,
            '}' => is_style = false,
            _ if is_style => {}
            '&' => plain.push_str("&amp;"),
            '<' => plain.push_str("&lt;"),
            '>' => plain.push_str("&gt;"),
            _ => plain.push(letter),
        }
    }
    // An empty line would end the caption.
    plain.lines().map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

fn time(milliseconds: i64) -> String {
    let (seconds, milliseconds) = (milliseconds / 1_000, milliseconds % 1_000);
    let (minutes, seconds) = (seconds / 60, seconds % 60);
    format!("{:02}:{:02}:{seconds:02}.{milliseconds:03}", minutes / 60, minutes % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_what_people_read() {
        let cases: [(&str, &[&str]); 5] = [
            ("0,0,Default,,0,0,0,,Hello, world", &["Hello, world"]),
            ("0,0,Default,,0,0,0,,{\\i1}One{\\i0}\\Ntwo\\N\\N", &["One", "two"]),
            ("0,0,Default,,0,0,0,,a < b & c --> d", &["a &lt; b &amp; c --&gt; d"]),
            ("0,0,Default,,0,0,0,,", &[]),
            ("no event", &[]),
        ];
        for (line, expected) in cases {
            assert_eq!(readable(line), expected, "{line}");
        }
    }

    #[test]
    fn times_have_hours() {
        assert_eq!(time(3_723_004), "01:02:03.004");
    }
}
