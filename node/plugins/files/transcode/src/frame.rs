//! Frames of standard output: a byte that says what it is, the length in 4 bytes (big endian), then the content.

use std::io::{self, Read, Write};

use crate::report::TranscodeReport;

/// Most bytes in one frame.
pub const FRAME_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum OutputFrameMessage {
    /// Bytes of what is made, in order.
    Data(Vec<u8>),
    /// Progress, in thousandths.
    Progress(u16),
    /// The last frame.
    Report(TranscodeReport),
}

const DATA: u8 = 1;
const PROGRESS: u8 = 2;
const REPORT: u8 = 3;

/// Writes a frame. Longer data is written as several.
pub fn write_frame(to: &mut (impl Write + ?Sized), frame: &OutputFrameMessage) -> io::Result<()> {
    match frame {
        OutputFrameMessage::Data(bytes) => {
            bytes.chunks(FRAME_BYTES_MAX).try_for_each(|it| put(to, DATA, it))
        }
        OutputFrameMessage::Progress(thousandths) => put(to, PROGRESS, &thousandths.to_be_bytes()),
        OutputFrameMessage::Report(report) => put(to, REPORT, &serde_json::to_vec(report)?),
    }
}

fn put(to: &mut (impl Write + ?Sized), kind: u8, content: &[u8]) -> io::Result<()> {
    let length = u32::try_from(content.len()).map_err(io::Error::other)?;
    to.write_all(&[kind])?;
    to.write_all(&length.to_be_bytes())?;
    to.write_all(content)
}

/// Reads a frame. None at the end, if that is where a frame would begin.
pub fn read_frame(from: &mut impl Read) -> io::Result<Option<OutputFrameMessage>> {
    let mut kind = [0];
    if from.read(&mut kind)? == 0 {
        return Ok(None);
    }
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(invalid("a frame is too long"));
    }
    let mut content = vec![0; length];
    from.read_exact(&mut content)?;
    decode(kind[0], content).map(Some)
}

/// Reads the content of a frame.
pub fn decode(kind: u8, content: Vec<u8>) -> io::Result<OutputFrameMessage> {
    match kind {
        DATA => Ok(OutputFrameMessage::Data(content)),
        PROGRESS => {
            let bytes = content.as_array().ok_or_else(|| invalid("progress has two bytes"))?;
            Ok(OutputFrameMessage::Progress(u16::from_be_bytes(*bytes)))
        }
        REPORT => Ok(OutputFrameMessage::Report(serde_json::from_slice(&content)?)),
        _ => Err(invalid("a frame of no kind")),
    }
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::FileRefusal;

    #[test]
    fn frames_come_back() {
        let refused =
            TranscodeReport::Refused(FileRefusal { reason: "It is no video.".to_owned() });
        let frames = [
            OutputFrameMessage::Data(vec![7; 3]),
            OutputFrameMessage::Progress(999),
            OutputFrameMessage::Report(refused),
        ];
        let mut written = Vec::new();
        for frame in &frames {
            write_frame(&mut written, frame).unwrap();
        }
        let mut from = &written[..];
        for frame in &frames {
            assert_eq!(read_frame(&mut from).unwrap().as_ref(), Some(frame));
        }
        assert_eq!(read_frame(&mut from).unwrap(), None);
        assert!(read_frame(&mut &written[..3]).is_err());
        assert!(read_frame(&mut &[9, 0, 0, 0, 0][..]).is_err());
        assert!(read_frame(&mut &[1, 255, 0, 0, 0][..]).is_err());
    }
}
