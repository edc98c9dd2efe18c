//! Filters that bring decoded pictures into the size, position and colours in which they are encoded.

use ffmpeg_next::format::Pixel;
use ffmpeg_next::{Error, Rational, filter, format, frame, packet};

use crate::failure::{MediaRefusal, OrderFailure, PIXEL_STRETCH_MAX};
use crate::foreign::{self, ColourDescription};
use crate::jpeg;

/// Lowest picture whose colours are taken for those of BT.709 if the file does not say it, in pixels.
const HD_HEIGHT_MIN: u32 = 720;

/// Widest margin that is filled by stretching the picture, in pixels: sizes are rounded.
const STRETCH_PIXELS_MAX: u32 = 4;

/// How a picture is to be turned so that it is upright.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct FrameRotation {
    /// Whether width and height change places.
    pub(crate) is_sideways: bool,
    filter: &'static str,
}

/// The target format of pictures.
#[derive(Clone, Copy)]
pub(crate) struct FrameFormat {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) turn: FrameRotation,
    /// Width of a pixel of the file divided by its height; 0 if frames say it.
    pub(crate) pixel_aspect: Rational,
    /// Whether bright colours are brought down to those of ordinary screens.
    pub(crate) is_hdr: bool,
    pub(crate) pixel: Pixel,
}

/// Filters for pictures of one kind after the other.
pub(crate) struct FilterChain {
    target: FrameFormat,
    graph: Option<(FilterInputFormat, filter::Graph)>,
}

/// The input format of a filter graph. Any of it may change in the middle of a file.
#[derive(Clone, Copy, Eq, PartialEq)]
struct FilterInputFormat {
    width: u32,
    height: u32,
    format: Pixel,
    is_interlaced: bool,
    colours: ColourDescription,
    /// The size with square pixels.
    shown: (u32, u32),
}

impl FrameRotation {
    /// Reads a display matrix: nine numbers, of which the first two of the first two rows turn or mirror the picture.
    pub(crate) fn of_matrix(matrix: &[u8]) -> Self {
        let number = |at: usize| {
            let bytes = matrix.get(4 * at..)?.first_chunk()?;
            Some(i32::from_ne_bytes(*bytes).signum())
        };
        let (is_sideways, filter) = match [0, 1, 3, 4].map(number) {
            [Some(0), Some(1), Some(-1), Some(0)] => (true, "transpose=clock,"),
            [Some(0), Some(-1), Some(1), Some(0)] => (true, "transpose=cclock,"),
            [Some(0), Some(1), Some(1), Some(0)] => (true, "transpose=cclock_flip,"),
            [Some(0), Some(-1), Some(-1), Some(0)] => (true, "transpose=clock_flip,"),
            [Some(-1), Some(0), Some(0), Some(-1)] => (false, "hflip,vflip,"),
            [Some(-1), Some(0), Some(0), Some(1)] => (false, "hflip,"),
            [Some(1), Some(0), Some(0), Some(-1)] => (false, "vflip,"),
            _ => (false, ""),
        };
        Self { is_sideways, filter }
    }

    /// The format that a track declares.
    pub(crate) fn of_stream(stream: &format::stream::Stream<'_>) -> Self {
        let matrix =
            stream.side_data().find(|it| it.kind() == packet::side_data::Type::DisplayMatrix);
        matrix.map_or_else(Self::default, |it| Self::of_matrix(it.data()))
    }
}

impl FilterChain {
    pub(crate) fn new(target: FrameFormat) -> Self {
        Self { target, graph: None }
    }

    /// Converts a frame to the target format.
    pub(crate) fn run(&mut self, frame: &frame::Video) -> Result<frame::Video, OrderFailure> {
        let shape = FilterInputFormat {
            width: frame.width(),
            height: frame.height(),
            format: frame.format(),
            is_interlaced: frame.is_interlaced(),
            colours: ColourDescription::of(frame),
            shown: shown_size(frame, self.target.pixel_aspect),
        };
        let graph = match self.graph.take() {
            Some((of, graph)) if of == shape => Ok(graph),
            _ => build(frame, &chain(shape, &self.target)),
        };
        let made = graph.and_then(|it| pass(&mut self.graph.insert((shape, it)).1, frame));
        made.map_err(|it| OrderFailure::of_input(it, MediaRefusal::PictureDamaged))
    }
}

/// The size of a picture with square pixels. It is never made smaller. The container's aspect ratio takes precedence.
pub(crate) fn shown_size(frame: &frame::Video, said: Rational) -> (u32, u32) {
    let (width, height) = (frame.width(), frame.height());
    let is_said = |it: &Rational| it.0 > 0 && it.1 > 0;
    let pixel = [said, frame.aspect_ratio()].into_iter().find(is_said);
    let Rational(wide, high) = pixel.unwrap_or(Rational(1, 1));
    if wide / high >= PIXEL_STRETCH_MAX || high / wide >= PIXEL_STRETCH_MAX {
        return (width, height);
    }
    let (wide, high) = (wide.unsigned_abs(), high.unsigned_abs());
    if wide > high {
        (scaled(width, wide, high), height)
    } else {
        (width, scaled(height, high, wide))
    }
}

/// A side times a fraction, rounded.
fn scaled(side: u32, by: u32, of: u32) -> u32 {
    let (by, of) = (u64::from(by), u64::from(of.max(1)));
    u32::try_from((u64::from(side) * by + of / 2) / of).unwrap_or(u32::MAX)
}

/// Sends one picture through a graph.
pub(crate) fn pass(graph: &mut filter::Graph, frame: &frame::Video) -> Result<frame::Video, Error> {
    let mut made = frame::Video::empty();
    foreign::lend(&mut graph.get("in").ok_or(Error::FilterNotFound)?, frame)?;
    graph.get("out").ok_or(Error::FilterNotFound)?.sink().frame(&mut made)?;
    Ok(made)
}

/// A graph for pictures like `frame`, of a chain of filters in `FFmpeg`'s notation.
pub(crate) fn build(frame: &frame::Video, chain: &str) -> Result<filter::Graph, Error> {
    let find = |name| filter::find(name).ok_or(Error::FilterNotFound);
    let (width, height) = (frame.width(), frame.height());
    let format = frame.format().descriptor().ok_or(Error::InvalidData)?.name();
    let input =
        format!("video_size={width}x{height}:pix_fmt={format}:time_base=1/1:pixel_aspect=1/1");
    let mut graph = filter::Graph::new();
    foreign::use_one_thread(&mut graph);
    graph.add(&find("buffer")?, "in", &input)?;
    graph.add(&find("buffersink")?, "out", "")?;
    graph.output("in", 0)?.input("out", 0)?.parse(chain)?;
    graph.validate()?;
    Ok(graph)
}

/// The filters, in `FFmpeg`'s notation. Scaling comes first: all others then have less to do.
fn chain(shape: FilterInputFormat, target: &FrameFormat) -> String {
    let FrameFormat { width, height, turn, is_hdr, pixel, .. } = *target;
    let whole = if turn.is_sideways { (height, width) } else { (width, height) };
    let (width, height) = fitted(shape.shown, whole);
    let (matrix, range) = if pixel == jpeg::PIXEL { ("bt470", "pc") } else { ("bt709", "tv") };
    // Pictures of two halves that were taken one after the other: one half alone has no combs.
    let field = if shape.is_interlaced { "field=top," } else { "" };
    let colours = if is_hdr && shape.colours.is_hdr() {
        let matrix = if matrix == "bt470" { "470bg" } else { "709" };
        format!("{},zscale=t=bt709:m={matrix}:r={range}", tone_mapped(shape.colours, width, height))
    } else {
        let is_hd =
            shape.colours.matrix == ColourDescription::UNSPECIFIED && shape.height >= HD_HEIGHT_MIN;
        let from = if is_hd { "bt709" } else { "auto" };
        format!(
            "scale={width}:{height}:flags=bicubic:in_color_matrix={from}:out_color_matrix={matrix}:out_range={range}"
        )
    };
    let margins = if (width, height) == whole {
        String::new()
    } else {
        format!("pad={}:{}:-1:-1,", whole.0, whole.1)
    };
    let format = pixel.descriptor().expect("a usual format").name();
    format!("{field}{colours},format={format},{margins}{}setsar=1", turn.filter)
}

/// The size of a picture within a `whole`. Its proportions differ where they change in the middle of a file.
fn fitted((width, height): (u32, u32), whole: (u32, u32)) -> (u32, u32) {
    let within = |side: u32, most: u32| {
        if side.saturating_add(STRETCH_PIXELS_MAX) >= most { most } else { (side & !1).max(2) }
    };
    // Rounding the shorter side changes the longer one by more.
    let across = within(scaled(whole.1 + 2, width, height), whole.0);
    let down = within(scaled(whole.0 + 2, height, width), whole.1);
    (across, down)
}

/// Filters that scale a picture in HDR, and bring it down to linear light with the primaries of BT.709.
pub(crate) fn tone_mapped(colours: ColourDescription, width: u32, height: u32) -> String {
    // `zscale` takes no odd sizes in 4:2:0, and guesses nothing. HDR is BT.2020 unless it says otherwise.
    let matrix = if colours.matrix == ColourDescription::UNSPECIFIED { "bt2020" } else { "auto" };
    let primaries =
        if colours.primaries == ColourDescription::UNSPECIFIED { "bt2020" } else { "auto" };
    format!(
        "scale={width}:{height}:flags=bicubic:in_color_matrix={matrix}:out_color_matrix=bt2020:out_range=tv,\
         format=yuv444p10le,setparams=colorspace=bt2020nc:color_primaries={primaries},\
         zscale=t=linear:npl=100,format=gbrpf32le,zscale=p=bt709,tonemap=hable:desat=0"
    )
}
