//! Uploaded files, opened for reading.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Seek;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use ffmpeg_next::ffi::AV_NOPTS_VALUE;
use ffmpeg_next::format::context::{Input, StreamIo};
use ffmpeg_next::format::stream::Disposition;
use ffmpeg_next::{Dictionary, Error, Packet, Rational, Rescale, format, media};

use crate::failure::{MediaRefusal, OrderFailure};
use crate::limits::{
    KEPT_BYTES_MAX, PROBED_BYTES, PROBED_MICROSECONDS, READ_ERRORS_MAX, STREAMS_MAX,
};
use crate::timeline::TimestampRepair;
use crate::{codecs, foreign};

/// Formats that are read, by the names of their readers. Playlists and series of pictures are never among them: they
/// name other files.
pub(crate) const FORMATS: &str =
    "mov,mp4,m4a,3gp,3g2,mj2,matroska,webm,mpegts,mpeg,avi,asf,flv,mxf,dv,rm,ogg";

/// Formats that are streams: they have no index, and their time stamps may begin anew anywhere.
const STREAMS: [&str; 3] = ["mpeg", "mpegts", "ogg"];

/// By how many bytes a file is recognised: a packet of MPEG-TS, and the first byte of the next.
const BEGINNING_BYTES: usize = 189;

/// An opened file.
pub(crate) struct MediaInput {
    file: Arc<File>,
    pub(crate) input: Input,
    /// The only track that is read, if not all are.
    only: Option<usize>,
    errors: u32,
    /// The time stamps of a stream.
    timeline: Option<TimestampRepair>,
    /// Packets that a seek in a stream has read ahead.
    ahead: VecDeque<Packet>,
}

/// A track of a file.
#[derive(Clone, Copy)]
pub(crate) struct InputTrack {
    /// Its number among the streams of the file.
    pub(crate) index: usize,
    /// Length of a tick of its time stamps, in seconds.
    pub(crate) time_base: Rational,
    /// Its first time stamp, in ticks.
    pub(crate) starts_at: i64,
}

impl MediaInput {
    /// Opens a file. Nothing but its bytes is read, whatever it refers to.
    pub(crate) fn open(file: Arc<File>) -> Result<Self, OrderFailure> {
        let mut options = Dictionary::new();
        options.set("format_whitelist", FORMATS);
        options.set("protocol_whitelist", "none");
        options.set("codec_whitelist", codecs::decoders());
        options.set("probesize", &PROBED_BYTES.to_string());
        options.set("analyzeduration", &PROBED_MICROSECONDS.to_string());
        // It may have been opened before.
        (&*file).rewind()?;
        let stream = StreamIo::from_read_seek(Arc::clone(&file))
            .map_err(|it| OrderFailure::Library("reading", it))?;
        let input = format::input_from_stream(stream, None, Some(options))
            .map_err(|it| OrderFailure::of_input(it, refusal(&file)))?;
        let count = input.streams().count();
        if count > STREAMS_MAX {
            return Err(MediaRefusal::StreamCount(count).into());
        }
        let timeline = STREAMS.contains(&input.format().name()).then(TimestampRepair::default);
        Ok(Self { file, input, only: None, errors: 0, timeline, ahead: VecDeque::new() })
    }

    /// Whether the file is a stream. Only reading it from its beginning tells when a packet is shown.
    pub(crate) fn is_stream(&self) -> bool {
        self.timeline.is_some()
    }

    /// Restarts at the first packet.
    pub(crate) fn reopen(&mut self) -> Result<(), OrderFailure> {
        let only = self.only;
        *self = Self::open(Arc::clone(&self.file))?;
        if let Some(index) = only {
            self.read_only(index);
        }
        Ok(())
    }

    /// Leaves all tracks out but one.
    pub(crate) fn read_only(&mut self, index: usize) {
        self.only = Some(index);
        // The timeline has to see the same packets for every track.
        if !self.is_stream() {
            foreign::read_only(&mut self.input, index);
        }
    }

    /// The track with the moving picture. Of several it is the default one, or else the largest.
    pub(crate) fn picture(&self) -> Result<InputTrack, OrderFailure> {
        let mut refusal = MediaRefusal::NoPicture;
        let mut best = None;
        for stream in self.input.streams() {
            let parameters = stream.parameters();
            if parameters.medium() != media::Type::Video
                || stream.disposition().contains(Disposition::ATTACHED_PIC)
            {
                continue;
            }
            if codecs::decoder_of(parameters.id()).is_none() {
                refusal = MediaRefusal::Codec;
                continue;
            }
            let (width, height) = foreign::size(&parameters);
            let is_default = stream.disposition().contains(Disposition::DEFAULT);
            let rank = (is_default, u64::from(width) * u64::from(height));
            if best.is_none_or(|(highest, _)| rank > highest) {
                best = Some((rank, stream.index()));
            }
        }
        let (_, index) = best.ok_or(refusal)?;
        self.track(index)
    }

    /// A track of a kind, by its number.
    pub(crate) fn track_of(
        &self,
        stream: u32,
        medium: media::Type,
    ) -> Result<InputTrack, OrderFailure> {
        let index = stream as usize;
        let is_right =
            self.input.stream(index).is_some_and(|it| it.parameters().medium() == medium);
        if is_right { self.track(index) } else { Err(MediaRefusal::NoTrack(stream).into()) }
    }

    fn track(&self, index: usize) -> Result<InputTrack, OrderFailure> {
        let number = u32::try_from(index).unwrap_or(u32::MAX);
        let stream = self.input.stream(index).ok_or(MediaRefusal::NoTrack(number))?;
        let (time_base, starts_at) = (stream.time_base(), stream.start_time());
        let starts_at = if starts_at == AV_NOPTS_VALUE { 0 } else { starts_at };
        Ok(InputTrack { index, time_base, starts_at })
    }

    /// Reads the next packet of a track. None at the end of the file.
    pub(crate) fn read(&mut self, track: &InputTrack) -> Result<Option<Packet>, OrderFailure> {
        loop {
            match self.read_any()? {
                Some(packet) if packet.stream() != track.index => {}
                packet => return Ok(packet),
            }
        }
    }

    /// Reads the next packet, of any track.
    pub(crate) fn read_any(&mut self) -> Result<Option<Packet>, OrderFailure> {
        if let Some(packet) = self.ahead.pop_front() {
            return Ok(Some(packet));
        }
        loop {
            // A new one each time: what it held would not be freed otherwise.
            let mut packet = Packet::empty();
            match packet.read(&mut self.input) {
                Ok(()) => {
                    if let Some(timeline) = &mut self.timeline
                        && let Some(stream) = self.input.stream(packet.stream())
                    {
                        timeline.place(&mut packet, &stream);
                    }
                    return Ok(Some(packet));
                }
                Err(Error::Eof) => return Ok(None),
                Err(it) => {
                    self.errors += 1;
                    let failure = OrderFailure::of_input(it, MediaRefusal::ReadErrors);
                    if self.errors > READ_ERRORS_MAX
                        || !matches!(failure, OrderFailure::Refused(MediaRefusal::ReadErrors))
                    {
                        return Err(failure);
                    }
                }
            }
        }
    }

    /// Moves to a key frame that is shown at `target` or before, so that all that is shown from `target` on can be decoded.
    ///
    /// Where a seek lands has to be looked at: indexes are sorted by when frames are decoded.
    pub(crate) fn seek(&mut self, track: &InputTrack, target: i64) -> Result<(), OrderFailure> {
        if self.is_stream() {
            if !self.read_up_to(track, target)? {
                self.reopen()?;
                if !self.read_up_to(track, target)? {
                    self.reopen()?;
                }
            }
            return Ok(());
        }
        let second = 1.rescale((1, 1), track.time_base).max(1);
        let beginning = track.starts_at.saturating_sub(second);
        let mut back = 0;
        loop {
            let to = target.saturating_sub(back).max(beginning);
            if foreign::seek(&mut self.input, track.index, to).is_err() {
                return self.reopen();
            }
            let key = self.next_key(track)?;
            if to == beginning && key.is_none_or(|it| it > target) {
                return self.reopen();
            }
            if key.is_some_and(|it| it <= target) {
                let again = foreign::seek(&mut self.input, track.index, to);
                return again.or_else(|_| self.reopen());
            }
            back = (back * 2).max(second);
        }
    }

    /// Reads on, and keeps the packets from the last key frame that is shown at `target` or before. False if there is none.
    fn read_up_to(&mut self, track: &InputTrack, target: i64) -> Result<bool, OrderFailure> {
        let (mut kept, mut bytes) = (VecDeque::new(), 0);
        while bytes < KEPT_BYTES_MAX
            && let Some(packet) = self.read(track)?
        {
            let is_behind = packet.dts().is_some_and(|it| it > target);
            let shown = packet.pts().or(packet.dts());
            let is_start = packet.is_key() && shown.is_some_and(|it| it <= target);
            if is_start {
                (kept, bytes) = (VecDeque::new(), 0);
            }
            if is_start || !kept.is_empty() {
                bytes += size_of::<Packet>() + packet.size();
                kept.push_back(packet);
            }
            if is_behind {
                break;
            }
        }
        let is_found = !kept.is_empty();
        kept.append(&mut self.ahead);
        self.ahead = kept;
        Ok(is_found)
    }

    /// When the next key frame is shown.
    fn next_key(&mut self, track: &InputTrack) -> Result<Option<i64>, OrderFailure> {
        while let Some(packet) = self.read(track)? {
            if packet.is_key() {
                return Ok(packet.pts().or(packet.dts()));
            }
        }
        Ok(None)
    }
}

/// Why a file cannot be opened: it is no video, unless it begins like one.
fn refusal(file: &File) -> MediaRefusal {
    let mut bytes = [0; BEGINNING_BYTES];
    let is_read = file.read_exact_at(&mut bytes, 0).is_ok();
    if is_read && is_video(&bytes) { MediaRefusal::Damaged } else { MediaRefusal::Format }
}

/// Whether a file that begins so is meant to be MP4, MOV, Matroska, AVI or MPEG-TS.
fn is_video(bytes: &[u8; BEGINNING_BYTES]) -> bool {
    let boxes = [b"ftyp", b"free", b"mdat", b"moov", b"skip", b"wide"];
    boxes.iter().any(|it| bytes[4..8] == **it)
        || bytes.starts_with(&[0x1a, 0x45, 0xdf, 0xa3])
        || bytes[8..12] == *b"AVI "
        || (bytes[0], bytes[BEGINNING_BYTES - 1]) == (0x47, 0x47)
}
