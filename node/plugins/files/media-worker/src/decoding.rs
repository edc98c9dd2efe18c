//! Decoded frames of one track, in the order in which they are shown or heard.

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::{Error, Frame, decoder};

use crate::codecs;
use crate::failure::{MediaRefusal, OrderFailure};
use crate::source::{InputTrack, MediaInput};

/// A decoder with its track.
pub(crate) struct TrackDecoder {
    decoder: decoder::Opened,
    track: InputTrack,
    /// Whether the decoder has had a packet.
    is_fed: bool,
    /// Packets and frames that could not be decoded.
    pub(crate) damaged: u64,
}

impl TrackDecoder {
    /// Begins to decode a track wherever its file is read.
    pub(crate) fn begin(source: &MediaInput, track: InputTrack) -> Result<Self, OrderFailure> {
        Ok(Self { decoder: codecs::open(source, &track)?, track, is_fed: false, damaged: 0 })
    }

    /// Puts the next frame into `frame`. False at the end.
    pub(crate) fn next(
        &mut self,
        source: &mut MediaInput,
        frame: &mut Frame,
    ) -> Result<bool, OrderFailure> {
        loop {
            match self.decoder.receive_frame(frame) {
                Ok(()) => return Ok(true),
                Err(Error::Eof) => return Ok(false),
                Err(Error::Other { errno: EAGAIN }) => self.feed(source)?,
                Err(it) => self.note(it)?,
            }
        }
    }

    /// Goes on at a key frame that is shown at `target` or before.
    ///
    /// The first packet of the file is never skipped: it alone names the encoder, whose known defects the decoder makes
    /// up for.
    pub(crate) fn seek(
        &mut self,
        source: &mut MediaInput,
        target: i64,
    ) -> Result<(), OrderFailure> {
        if !self.is_fed {
            self.feed(source)?;
        }
        self.decoder.flush();
        source.seek(&self.track, target)
    }

    fn feed(&mut self, source: &mut MediaInput) -> Result<(), OrderFailure> {
        self.is_fed = true;
        let sent = match source.read(&self.track)? {
            Some(packet) => self.decoder.send_packet(&packet),
            None => self.decoder.send_eof(),
        };
        sent.or_else(|it| self.note(it))
    }

    /// Goes on behind damage, but not behind a failure of the machine.
    fn note(&mut self, error: Error) -> Result<(), OrderFailure> {
        self.damaged += 1;
        let failure = OrderFailure::of_input(error, MediaRefusal::Damaged);
        let is_damage = matches!(failure, OrderFailure::Refused(MediaRefusal::Damaged));
        if is_damage { Ok(()) } else { Err(failure) }
    }
}
