//! Fragmented MP4 as it comes from the muxer, taken apart: a header, then segments.

use std::io::{self, Write};

use transcode::{OutputFrameMessage, write_frame};

/// Collects the bytes of an MP4 and hands them on, box by box.
#[derive(Debug, Default)]
pub(crate) struct FragmentSplitter {
    rest: Vec<u8>,
    /// The boxes before the first segment.
    pub(crate) header: Vec<u8>,
    /// Lengths of the segments, in bytes.
    pub(crate) segments: Vec<u32>,
}

impl FragmentSplitter {
    /// Takes more bytes, and writes all boxes that are complete.
    pub(crate) fn take(&mut self, bytes: &[u8], out: &mut dyn Write) -> io::Result<()> {
        self.rest.extend_from_slice(bytes);
        let mut at = 0;
        while let Some((kind, length)) = next_box(&self.rest[at..])? {
            let content = &self.rest[at..at + length];
            at += length;
            match &kind {
                // A table of fragments for players that have the file as one. Ours is many.
                b"mfra" => continue,
                b"moof" => self.segments.push(0),
                _ => {}
            }
            match self.segments.last_mut() {
                Some(bytes) => *bytes += u32::try_from(length).map_err(io::Error::other)?,
                None => self.header.extend_from_slice(content),
            }
            write_frame(out, &OutputFrameMessage::Data(content.to_vec()))?;
        }
        self.rest.drain(..at);
        Ok(())
    }

    /// Whether no box has only begun.
    pub(crate) fn is_whole(&self) -> bool {
        self.rest.is_empty()
    }

    /// How players call this H.264: by the three bytes behind the version in its configuration.
    pub(crate) fn h264_codec(&self) -> Option<String> {
        let at = self.header.windows(4).position(|it| it == b"avcC")?;
        let [_, profile, compatible, level] = *self.header.get(at + 4..)?.first_chunk()?;
        Some(format!("avc1.{profile:02x}{compatible:02x}{level:02x}"))
    }
}

/// Kind and length of a box, if all of it is there.
fn next_box(bytes: &[u8]) -> io::Result<Option<([u8; 4], usize)>> {
    let Some([a, b, c, d, kind @ ..]) = bytes.first_chunk::<8>() else { return Ok(None) };
    let length = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
    if length < 8 {
        return Err(io::Error::other("a box of the MP4 has no length"));
    }
    Ok((length <= bytes.len()).then_some((*kind, length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn a_box(kind: &str, content: &[u8]) -> Vec<u8> {
        let length = u32::try_from(8 + content.len()).unwrap();
        [&length.to_be_bytes()[..], kind.as_bytes(), content].concat()
    }

    #[test]
    fn segments_are_counted_wherever_bytes_are_cut() {
        let header = [a_box("ftyp", b"iso6"), a_box("moov", b"..avcC\x01\x64\x00\x1f")].concat();
        let segments = [
            [a_box("moof", b"1"), a_box("mdat", b"123")].concat(),
            [a_box("moof", b""), a_box("mdat", b"45")].concat(),
        ];
        let all = [&header[..], &segments.concat(), &a_box("mfra", b"6")].concat();
        for cut in 0..all.len() {
            let (mut fragments, mut out) = (FragmentSplitter::default(), Vec::new());
            for part in [&all[..cut], &all[cut..]] {
                fragments.take(part, &mut out).unwrap();
            }
            assert!(fragments.is_whole());
            assert_eq!(fragments.header, header);
            assert_eq!(fragments.segments, [20, 18]);
            assert_eq!(fragments.h264_codec().unwrap(), "avc1.64001f");
        }
    }

    #[test]
    fn a_box_without_length_is_an_error() {
        assert!(FragmentSplitter::default().take(&[0; 8], &mut Vec::new()).is_err());
    }
}
