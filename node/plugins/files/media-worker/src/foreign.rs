//! Calls of C that no crate wraps: of `FFmpeg`, and of the system. All `unsafe` code of the program is here.
#![expect(unsafe_code, reason = "the wrappers lack what is here")]

use std::ffi::CStr;
use std::{io, mem, ptr};

use ffmpeg_next::ffi::{AVColorTransferCharacteristic, AVDiscard, AVDurationEstimationMethod};
use ffmpeg_next::format::Pixel;
use ffmpeg_next::format::context::{Input, Output};
use ffmpeg_next::format::stream::Stream;
use ffmpeg_next::packet::Ref;
use ffmpeg_next::{Error, Packet, Rational, codec, decoder, ffi, filter, frame};

/// Moves to the key frame of a track at or before a time of its own, as far as the format's index knows.
pub(crate) fn seek(input: &mut Input, stream: usize, to: i64) -> Result<(), Error> {
    let stream = i32::try_from(stream).unwrap_or(i32::MAX);
    // SAFETY: the context is open, and the function checks the number of the stream.
    let done =
        unsafe { ffi::av_seek_frame(input.as_mut_ptr(), stream, to, ffi::AVSEEK_FLAG_BACKWARD) };
    if done < 0 { Err(done.into()) } else { Ok(()) }
}

/// Has the packets of all other tracks left out.
pub(crate) fn read_only(input: &mut Input, stream: usize) {
    for mut other in input.streams_mut().filter(|it| it.index() != stream) {
        // SAFETY: the stream belongs to the open context, which is borrowed mutably.
        unsafe { (*other.as_mut_ptr()).discard = AVDiscard::AVDISCARD_ALL };
    }
}

/// Whether the file does not say how long it is, so that its length was guessed from its size.
pub(crate) fn is_length_guessed(input: &Input) -> bool {
    // SAFETY: the context is open.
    let method = unsafe { (*input.as_ptr()).duration_estimation_method };
    method == AVDurationEstimationMethod::AVFMT_DURATION_FROM_BITRATE
}

/// Width and height of the pictures of a track, as far as the file says it.
pub(crate) fn size(parameters: &codec::Parameters) -> (u32, u32) {
    // SAFETY: the parameters are alive.
    let (width, height) = unsafe { ((*parameters.as_ptr()).width, (*parameters.as_ptr()).height) };
    (width.max(0).unsigned_abs(), height.max(0).unsigned_abs())
}

/// Width of a pixel divided by its height, as the container says it; 0 if it does not.
pub(crate) fn pixel_aspect(stream: &Stream<'_>) -> Rational {
    // SAFETY: the stream is alive.
    unsafe { (*stream.as_ptr()).sample_aspect_ratio.into() }
}

/// A metadata tag of a track, such as its `language`.
pub(crate) fn tag(input: &Input, stream: usize, name: &CStr) -> Option<String> {
    let stream = input.stream(stream)?;
    // SAFETY: the stream is alive, and so are its tags, which end with a zero. The value is copied at once.
    unsafe {
        let entry = ffi::av_dict_get((*stream.as_ptr()).metadata, name.as_ptr(), ptr::null(), 0);
        let entry = entry.as_ref()?;
        Some(CStr::from_ptr(entry.value).to_string_lossy().into_owned())
    }
}

/// The colour properties of a frame, as code points of ITU-T H.273.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct ColourDescription {
    pub(crate) primaries: u32,
    pub(crate) transfer: u32,
    pub(crate) matrix: u32,
}

impl ColourDescription {
    /// The value for a file that declares none.
    pub(crate) const UNSPECIFIED: u32 = 2;

    pub(crate) fn of(frame: &frame::Video) -> Self {
        // SAFETY: the frame is alive. A file may hold any numbers here, so they are not read as the enums that they are
        // declared as.
        unsafe {
            let frame = frame.as_ptr();
            Self {
                primaries: (&raw const (*frame).color_primaries).cast::<u32>().read(),
                transfer: (&raw const (*frame).color_trc).cast::<u32>().read(),
                matrix: (&raw const (*frame).colorspace).cast::<u32>().read(),
            }
        }
    }

    pub(crate) fn set(self, frame: &mut frame::Video) {
        // SAFETY: as in `of`. Only C reads them as enums, and checks their range.
        unsafe {
            let frame = frame.as_mut_ptr();
            (&raw mut (*frame).color_primaries).cast::<u32>().write(self.primaries);
            (&raw mut (*frame).color_trc).cast::<u32>().write(self.transfer);
            (&raw mut (*frame).colorspace).cast::<u32>().write(self.matrix);
        }
    }

    /// Whether they are brighter than those of ordinary screens (PQ, HLG).
    pub(crate) fn is_hdr(self) -> bool {
        self.transfer == AVColorTransferCharacteristic::AVCOL_TRC_SMPTE2084 as u32
            || self.transfer == AVColorTransferCharacteristic::AVCOL_TRC_ARIB_STD_B67 as u32
    }
}

/// Bytes of a row of `width` pixels in a plane, without padding.
pub(crate) fn row_bytes(format: Pixel, width: u32, plane: usize) -> Option<usize> {
    let (width, plane) = (i32::try_from(width).ok()?, i32::try_from(plane).ok()?);
    // SAFETY: the function takes numbers, and checks the format. A frame has no more than four planes.
    usize::try_from(unsafe { ffi::av_image_get_linesize(format.into(), width, plane.min(3)) }).ok()
}

/// Gives a frame to the source of a graph, and keeps it too.
pub(crate) fn lend(source: &mut filter::Context, frame: &frame::Video) -> Result<(), Error> {
    // SAFETY: both are alive, the filter is a `buffer`, and it takes a reference of its own.
    let done = unsafe { ffi::av_buffersrc_write_frame(source.as_mut_ptr(), frame.as_ptr()) };
    if done < 0 { Err(done.into()) } else { Ok(()) }
}

/// Keeps a graph from starting threads of its own.
pub(crate) fn use_one_thread(graph: &mut filter::Graph) {
    // SAFETY: the graph is alive, and has no filter yet.
    unsafe { (*graph.as_mut_ptr()).nb_threads = 1 };
}

/// Ends a fragment of the MP4 that is written.
pub(crate) fn end_fragment(output: &mut Output) -> Result<(), Error> {
    // SAFETY: the header was written. No packet means that what is kept is to be written.
    let done = unsafe { ffi::av_write_frame(output.as_mut_ptr(), ptr::null_mut()) };
    if done < 0 { Err(done.into()) } else { Ok(()) }
}

/// Decodes a packet of captions. Each line of text is in the notation of ASS.
pub(crate) fn caption_lines(
    decoder: &mut decoder::Opened,
    packet: &Packet,
) -> Result<Vec<String>, Error> {
    let mut is_there = 0;
    // SAFETY: the function fills the zeroed struct, and does not write to the packet. The texts end with a zero, and are
    // copied before they are freed.
    unsafe {
        let mut captions: ffi::AVSubtitle = mem::zeroed();
        let packet = packet.as_ptr().cast_mut();
        let done = ffi::avcodec_decode_subtitle2(
            decoder.as_mut_ptr(),
            &raw mut captions,
            &raw mut is_there,
            packet,
        );
        if done < 0 || is_there == 0 {
            return if done < 0 { Err(done.into()) } else { Ok(Vec::new()) };
        }
        let texts = (0..captions.num_rects as usize).map(|it| (**captions.rects.add(it)).ass);
        let texts = texts.filter(|it| !it.is_null());
        let lines = texts.map(|it| CStr::from_ptr(it).to_string_lossy().into_owned()).collect();
        ffi::avsubtitle_free(&raw mut captions);
        Ok(lines)
    }
}

/// Has the kernel kill the process when the thread that has started it ends.
pub(crate) fn end_with_parent() -> io::Result<()> {
    let signal = libc::c_ulong::from(libc::SIGKILL.unsigned_abs());
    // SAFETY: this operation takes the number of a signal, and no pointer.
    let done = unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, signal) };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Moves the process into new user, network and IPC namespaces. False if the kernel does not allow it.
///
/// Its ids stay as they are, so [`end_with_parent`] still holds.
pub(crate) fn enter_namespaces() -> bool {
    // SAFETY: the function takes flags, and changes nothing if it fails.
    unsafe { libc::unshare(libc::CLONE_NEWUSER | libc::CLONE_NEWNET | libc::CLONE_NEWIPC) == 0 }
}
