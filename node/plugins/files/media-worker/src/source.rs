//! Uploaded files: opens them, decodes their tracks and repairs their timestamps.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::Seek;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use ffmpeg_next::error::EAGAIN;
use ffmpeg_next::ffi::AV_NOPTS_VALUE;
use ffmpeg_next::format::context::{Input, StreamIo};
use ffmpeg_next::format::stream::{Disposition, Stream};
use ffmpeg_next::rescale::TIME_BASE;
use ffmpeg_next::{
    Dictionary, Error, Frame, Packet, Rational, Rescale, codec, decoder, format, media,
};

use crate::failure::{
    KEPT_BYTES_MAX, MediaRefusal, OrderFailure, PIXELS_MAX, PROBED_BYTES, PROBED_MICROSECONDS,
    READ_ERRORS_MAX, STREAMS_MAX,
};
use crate::{codecs, foreign};

/// Formats that are read, by the names of their readers. Playlists and series of pictures are never among them: they
/// name other files.
const FORMATS: &str = "mov,mp4,m4a,3gp,3g2,mj2,matroska,webm,mpegts,mpeg,avi,asf,flv,mxf,dv,rm,ogg";

/// Formats that are streams: they have no index, and their time stamps may begin anew anywhere.
const STREAMS: [&str; 3] = ["mpeg", "mpegts", "ogg"];

/// By how many bytes a file is recognised: a packet of MPEG-TS, and the first byte of the next.
const BEGINNING_BYTES: usize = 189;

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
        options.set("codec_whitelist", codecs::DECODERS);
        options.set("probesize", &PROBED_BYTES.to_string());
        options.set("analyzeduration", &PROBED_MICROSECONDS.to_string());
        // Rewind, because the file may have been read before.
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

    /// Whether the file is a stream. The time of a packet is then known only by reading from the beginning.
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
            // A new packet each time: the data of a reused one would leak.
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
    /// The position after a seek must be checked: indexes are sorted by decoding time.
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

    /// Opens the decoder for a track.
    pub(crate) fn decoder(&self, track: &InputTrack) -> Result<decoder::Opened, OrderFailure> {
        let stream = self.input.stream(track.index).expect("a track is a stream of its file");
        let unusual = match stream.parameters().medium() {
            media::Type::Audio => MediaRefusal::SoundCodec,
            media::Type::Subtitle => MediaRefusal::CaptionsCodec,
            media::Type::Video
            | media::Type::Data
            | media::Type::Attachment
            | media::Type::Unknown => MediaRefusal::Codec,
        };
        let codec = codecs::decoder_of(stream.parameters().id()).ok_or(unusual)?;
        let context = codec::Context::from_parameters(stream.parameters());
        let mut decoder = context.map_err(|it| OrderFailure::of_input(it, unusual))?.decoder();
        decoder.set_packet_time_base(track.time_base);
        let mut options = Dictionary::new();
        options.set("threads", "1");
        options.set("max_pixels", &PIXELS_MAX.to_string());
        decoder.open_as_with(codec, options).map_err(|it| OrderFailure::of_input(it, unusual))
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
        Ok(Self { decoder: source.decoder(&track)?, track, is_fed: false, damaged: 0 })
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

    /// Seeks to a key frame that is shown at `target` or before.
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

    /// Counts damaged input and continues. A failure of the machine is an error.
    fn note(&mut self, error: Error) -> Result<(), OrderFailure> {
        self.damaged += 1;
        let failure = OrderFailure::of_input(error, MediaRefusal::Damaged);
        let is_damage = matches!(failure, OrderFailure::Refused(MediaRefusal::Damaged));
        if is_damage { Ok(()) } else { Err(failure) }
    }
}

// Time stamps of MPEG streams, made continuous where they restart: recordings are joined, and clocks are reset.
//
// All tracks of a part are moved by the same offset, so that sound stays in step.

/// Largest step from one packet of a track to the next that is no jump, in microseconds.
const STEP_MAX: u64 = 500_000;

/// Longest pause of all tracks that is kept, in microseconds. Source: the command `ffmpeg` has the same.
const PAUSE_MAX: i64 = 10_000_000;

/// How far a track may lag behind another in the file, in microseconds.
const LAG_MAX: i64 = 1_000_000;

/// The state of the repair so far. All times are in microseconds, with the offset applied.
#[derive(Default)]
pub(crate) struct TimestampRepair {
    /// The offset of the latest part.
    offset: i64,
    /// The latest time at which a packet is decoded.
    now: Option<i64>,
    tracks: BTreeMap<usize, TrackPosition>,
}

/// The position of a track in the stream.
struct TrackPosition {
    /// The offset of the part that it is in.
    offset: i64,
    /// When its last packet is decoded.
    decoded_at: i64,
    /// Until when its packets are shown.
    until: i64,
}

/// The times of a packet as the file has them, in microseconds.
#[derive(Clone, Copy)]
struct PacketTimes {
    decoded_at: i64,
    shown_at: i64,
    lasts: i64,
}

impl TimestampRepair {
    /// Moves the time stamps of the next packet of the file.
    pub(crate) fn place(&mut self, packet: &mut Packet, stream: &Stream<'_>) {
        let is_steady =
            matches!(stream.parameters().medium(), media::Type::Video | media::Type::Audio);
        let Some(decoded_at) = packet.dts().or(packet.pts()) else { return };
        let [decoded_at, shown_at, lasts] =
            [decoded_at, packet.pts().unwrap_or(decoded_at), packet.duration()]
                .map(|it| it.rescale(stream.time_base(), TIME_BASE));
        let times = PacketTimes { decoded_at, shown_at, lasts };
        let offset = if is_steady { self.offset_of(stream.index(), times) } else { self.offset };
        let offset = offset.rescale(TIME_BASE, stream.time_base());
        packet.set_pts(packet.pts().map(|it| it.saturating_add(offset)));
        packet.set_dts(packet.dts().map(|it| it.saturating_add(offset)));
    }

    /// The file's time stamps have 33 bits, so no sum overflows.
    fn offset_of(&mut self, track: usize, times: PacketTimes) -> i64 {
        let PacketTimes { decoded_at, shown_at, lasts } = times;
        let in_latest = decoded_at + self.offset;
        let now = self.now.unwrap_or(in_latest);
        let first = TrackPosition { offset: self.offset, decoded_at: in_latest, until: in_latest };
        let own = self.tracks.entry(track).or_insert(first);
        let in_own = decoded_at + own.offset;
        if in_own.abs_diff(own.decoded_at) > STEP_MAX {
            if in_latest.abs_diff(now) < in_own.abs_diff(now) {
                // Another track has already entered the new part.
                own.offset = self.offset;
            } else if in_own < own.decoded_at || in_own > now + PAUSE_MAX {
                self.offset = own.until.max(now - LAG_MAX) - shown_at;
                own.offset = self.offset;
            }
        }
        own.decoded_at = decoded_at + own.offset;
        own.until = own.until.max(shown_at + own.offset + lasts);
        self.now = Some(now.max(own.decoded_at));
        own.offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Packets of a tenth of a second: the track, when the file has it, and when it is shown, in tenths.
    fn check(packets: &[(usize, i64, i64)]) {
        const TENTH: i64 = 100_000;
        let mut timeline = TimestampRepair::default();
        for &(track, at, expected) in packets {
            let times = PacketTimes { decoded_at: at * TENTH, shown_at: at * TENTH, lasts: TENTH };
            assert_eq!(at + timeline.offset_of(track, times) / TENTH, expected, "{track} at {at}");
        }
    }

    #[test]
    fn parts_follow_each_other() {
        // Back, with a late packet of the part before; then far ahead.
        check(&[(0, 50, 50), (1, 49, 49), (0, 10, 51), (1, 50, 50), (1, 11, 52), (0, 11, 52)]);
        check(&[(0, 50, 50), (1, 50, 50), (0, 900, 51), (1, 902, 53)]);
    }

    #[test]
    fn pauses_are_kept() {
        // Of all tracks, and a long one of a single track.
        check(&[(0, 0, 0), (1, 0, 0), (0, 50, 50), (1, 50, 50)]);
        check(&[(1, 0, 0), (0, 0, 0), (0, 90, 90), (0, 180, 180), (1, 181, 181)]);
    }
}
