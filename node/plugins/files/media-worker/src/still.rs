//! Decodes still pictures that a node cannot: other formats, very large pictures, and unusual JPEG files.

use std::fs::File;
use std::io::{Read, Write};

use ffmpeg_next::frame::{self, side_data};
use ffmpeg_next::{Dictionary, Error, Packet, codec, color, decoder};
use heifer_isobmff::boxes::{ColorInfo, Property};
use heifer_isobmff::{HeifFile, ItemId};
use transcode::{DecodedStill, OutputFrameMessage, StillFormat, StillOrder, write_frame};

use crate::failure::{MediaRefusal, OrderFailure, STILL_PIXELS_MAX};
use crate::filters::{build, pass, tone_mapped};
use crate::foreign::{self, ColourDescription};

/// Bytes of a pixel that is written.
const PIXEL_BYTES: usize = 4;

/// How pixels are scaled and converted: with all the colour that the file has.
const SCALING: &str = "flags=bicubic+accurate_rnd+full_chroma_int";

/// A picture as it is stored.
pub(crate) struct StoredPicture {
    pub(crate) picture: frame::Video,
    /// How opaque each pixel is, if that is a picture of its own.
    pub(crate) alpha: Option<frame::Video>,
    /// The part that is shown.
    pub(crate) area: PixelArea,
    /// Filters that turn that part upright, each with a comma behind it.
    pub(crate) turns: String,
    /// The ICC profile; empty if there is none.
    pub(crate) profile: Vec<u8>,
}

/// A part of a picture, in pixels.
#[derive(Clone, Copy)]
pub(crate) struct PixelArea {
    pub(crate) left: u32,
    pub(crate) top: u32,
    pub(crate) width: u32,
    pub(crate) height: u32,
}

pub(crate) fn still(
    mut file: &File,
    order: StillOrder,
    out: &mut dyn Write,
) -> Result<DecodedStill, OrderFailure> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let StoredPicture { picture, alpha, area, turns, profile } = match order.format {
        StillFormat::Bmp => plain("bmp", &bytes)?,
        StillFormat::Heif => read(&bytes)?,
        StillFormat::Jpeg => plain("mjpeg", &bytes)?,
        StillFormat::Png => plain("png", &bytes)?,
        StillFormat::Tiff => plain("tiff", &bytes)?,
    };
    drop(bytes);

    let (width, height) = reduced(area, order);
    let crop = format!("crop={}:{}:{}:{}:exact=1", area.width, area.height, area.left, area.top);
    let scale = format!("scale={width}:{height}:{SCALING}");
    let colours = ColourDescription::of(&picture);
    let shown = if colours.is_hdr() {
        let mapped = tone_mapped(colours, width, height);
        format!("{mapped},zscale=t=iec61966-2-1:m=470bg:r=pc,format=yuv444p,{scale}")
    } else {
        scale.clone()
    };
    // A vertical flip only points into its input. So does a crop, but only HEIF is cropped, which is always converted.
    let last = if turns.ends_with("vflip,") { "copy" } else { "null" };
    let mut made = filtered(&picture, &format!("{crop},{shown},format=rgba,{turns}{last}"))?;
    drop(picture);
    let (stride, row_bytes) = (made.stride(0), made.width() as usize * PIXEL_BYTES);
    if let Some(alpha) = alpha {
        let chain = format!("{crop},{scale}:out_range=pc,format=gray,{turns}copy");
        let alpha = filtered(&alpha, &chain)?;
        for (row, values) in
            made.data_mut(0).chunks_mut(stride).zip(alpha.data(0).chunks(alpha.stride(0)))
        {
            for (pixel, value) in row[..row_bytes].chunks_mut(PIXEL_BYTES).zip(values) {
                pixel[PIXEL_BYTES - 1] = *value;
            }
        }
    }
    for row in made.data(0).chunks(stride) {
        write_frame(out, &OutputFrameMessage::Data(row[..row_bytes].to_vec()))?;
    }
    // Tone mapping has left sRGB.
    let mut primaries = 0;
    if !colours.is_hdr() {
        write_frame(out, &OutputFrameMessage::Data(profile))?;
        primaries = u8::try_from(colours.primaries).unwrap_or(0);
    }
    Ok(DecodedStill { width: made.width(), height: made.height(), primaries })
}

/// A file that is one packet of a decoder.
fn plain(decoder: &str, bytes: &[u8]) -> Result<StoredPicture, OrderFailure> {
    let picture = decode(decoder, bytes)?;
    let profile = picture.side_data(side_data::Type::IccProfile).map(|it| it.data().to_vec());
    let (area, profile) = (PixelArea::whole(&picture), profile.unwrap_or_default());
    Ok(StoredPicture { picture, alpha: None, area, turns: String::new(), profile })
}

/// Decodes one picture. Damage is an error: decoders would fill what is missing with grey.
pub(crate) fn decode(decoder: &str, bytes: &[u8]) -> Result<frame::Video, OrderFailure> {
    let codec = decoder::find_by_name(decoder).ok_or(MediaRefusal::StillCodec)?;
    let mut options = Dictionary::new();
    options.set("threads", "1");
    options.set("max_pixels", &STILL_PIXELS_MAX.to_string());
    // The TIFF decoder would treat every unknown tag as damage. It refuses truncated files anyway.
    if decoder != "tiff" {
        options.set("err_detect", "explode");
    }
    let attempt = || {
        let context = codec::Context::new_with_codec(codec).decoder();
        let mut decoder = context.open_as_with(codec, options)?;
        decoder.send_packet(&Packet::copy(bytes))?;
        decoder.send_eof()?;
        let mut picture = frame::Video::empty();
        decoder.receive_frame(&mut picture).map(|()| picture)
    };
    attempt().map_err(refused)
}

/// Sends a picture through filters. They have to leave a whole frame, with its rows from the top down.
fn filtered(picture: &frame::Video, chain: &str) -> Result<frame::Video, OrderFailure> {
    build(picture, chain).and_then(|mut it| pass(&mut it, picture)).map_err(refused)
}

fn refused(error: Error) -> OrderFailure {
    let is_unusual = error == Error::PatchWelcome;
    OrderFailure::of_input(
        error,
        if is_unusual { MediaRefusal::StillCodec } else { MediaRefusal::Still },
    )
}

/// The size of an area within the limits of an order.
fn reduced(area: PixelArea, order: StillOrder) -> (u32, u32) {
    let (width, height) = (f64::from(area.width), f64::from(area.height));
    let by_pixels = (f64::from(order.pixels_max) / (width * height)).sqrt();
    let factor = by_pixels.min(f64::from(order.side_max) / width.max(height)).min(1.0);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most the side")]
    let scaled = |side: f64| ((side * factor) as u32).max(1);
    (scaled(width), scaled(height))
}

impl PixelArea {
    pub(crate) fn whole(picture: &frame::Video) -> Self {
        Self { left: 0, top: 0, width: picture.width(), height: picture.height() }
    }
}

// HEIC and AVIF: frames of HEVC or AV1, often as tiles, with properties that say how they are shown. Source: ISO/IEC
// 23008-12.

/// How an auxiliary picture says that it is the alpha channel. Others are depth maps and gain maps.
const ALPHA: [&str; 2] =
    ["urn:mpeg:hevc:2015:auxid:1", "urn:mpeg:mpegB:cicp:systems:auxiliary:alpha"];

impl From<heifer_isobmff::Error> for OrderFailure {
    fn from(_: heifer_isobmff::Error) -> Self {
        MediaRefusal::Still.into()
    }
}

/// Decodes the primary picture of a file.
pub(crate) fn read(bytes: &[u8]) -> Result<StoredPicture, OrderFailure> {
    let file = HeifFile::parse(bytes)?;
    let id = file.primary_id;
    let picture = item(&file, id)?;
    let is_alpha =
        |it: &Property| matches!(it, Property::AuxiliaryType(it) if ALPHA.contains(&&**it));
    let mut auxiliary = file.referencing_items(id, b"auxl").into_iter();
    let alpha = auxiliary.find(|it| file.item_properties(*it).is_ok_and(|mut it| it.any(is_alpha)));
    let alpha = alpha.map(|it| item(&file, it)).transpose()?;

    let (mut area, mut turns) = (PixelArea::whole(&picture), String::new());
    if let Some((width, height)) = file.image_size(id)? {
        (area.width, area.height) = (area.width.min(width), area.height.min(height));
    }
    for property in file.item_properties(id)? {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the library's list is open")]
        match *property {
            // The crop applies before all rotations.
            Property::CleanAperture { width, height, horiz_offset, vert_offset } => {
                (area.left, area.width) = aperture(area.width, width, horiz_offset);
                (area.top, area.height) = aperture(area.height, height, vert_offset);
            }
            Property::Rotation(quarters) => {
                let filters = ["", "transpose=cclock,", "vflip,hflip,", "transpose=clock,"];
                turns.push_str(filters[usize::from(quarters % 4)]);
            }
            Property::Mirror(is_vertical) => {
                turns.push_str(if is_vertical { "vflip," } else { "hflip," });
            }
            _ => {}
        }
    }
    let profile =
        profile(&file, id).or_else(|| profile(&file, *file.referenced_items(id, b"dimg").first()?));
    Ok(StoredPicture { picture, alpha, area, turns, profile: profile.unwrap_or_default() })
}

/// The ICC profile of an item itself.
fn profile(file: &HeifFile<'_>, id: ItemId) -> Option<Vec<u8>> {
    file.item_properties(id).ok()?.find_map(|it| {
        if let Property::Color(ColorInfo::Icc(profile)) = it { Some(profile.clone()) } else { None }
    })
}

/// The start and length of the visible part of a side. The file has the length, and the offset of
/// its middle, as fractions.
fn aperture(side: u32, length: (u32, u32), offset: (i32, u32)) -> (u32, u32) {
    let length = length.0.checked_div(length.1).unwrap_or(side).min(side);
    let twice_offset = (2 * i64::from(offset.0)).checked_div(offset.1.into()).unwrap_or(0);
    let begins = i64::midpoint(i64::from(side - length), twice_offset);
    (u32::try_from(begins).unwrap_or(0).min(side - length), length)
}

/// Decodes an item: one frame, or a grid of them.
fn item(file: &HeifFile<'_>, id: ItemId) -> Result<frame::Video, OrderFailure> {
    if file.item(id)?.item_type.0 != *b"grid" {
        return coded(file, id);
    }
    let (grid, tiles) = (file.grid(id)?, file.referenced_items(id, b"dimg"));
    let (columns, rows) = (u32::from(grid.columns), u32::from(grid.rows));
    let first = tiles.first().filter(|_| tiles.len() == (columns * rows) as usize);
    let first = coded(file, *first.ok_or(MediaRefusal::Still)?)?;
    let shape = |it: &frame::Video| (it.format(), it.width(), it.height());
    let (format, width, height) = shape(&first);
    if u64::from(width) * u64::from(height) * tiles.len() as u64 > STILL_PIXELS_MAX {
        return Err(MediaRefusal::Still.into());
    }
    let mut whole = frame::Video::new(format, width * columns, height * rows);
    if whole.planes() == 0 {
        return Err(MediaRefusal::Memory.into());
    }
    ColourDescription::of(&first).set(&mut whole);
    whole.set_color_range(first.color_range());
    describe(&mut whole, file, id)?;
    place(&first, &mut whole, (0, 0)).ok_or(MediaRefusal::Still)?;
    for (number, tile) in tiles.iter().enumerate().skip(1) {
        let tile = Some(coded(file, *tile)?).filter(|it| shape(it) == shape(&first));
        let at = (number % columns as usize, number / columns as usize);
        tile.and_then(|it| place(&it, &mut whole, at)).ok_or(MediaRefusal::Still)?;
    }
    Ok(whole)
}

fn coded(file: &HeifFile<'_>, id: ItemId) -> Result<frame::Video, OrderFailure> {
    let mut picture = match &file.item(id)?.item_type.0 {
        b"hvc1" | b"hev1" => decode("hevc", &file.hevc_bitstream(id)?)?,
        b"av01" => decode("libdav1d", &file.item_data(id)?)?,
        _ => return Err(MediaRefusal::StillCodec.into()),
    };
    describe(&mut picture, file, id)?;
    Ok(picture)
}

/// An item's colour properties override those of its frames.
fn describe(
    picture: &mut frame::Video,
    file: &HeifFile<'_>,
    id: ItemId,
) -> Result<(), OrderFailure> {
    for property in file.item_properties(id)? {
        if let Property::Color(ColorInfo::Nclx { primaries, transfer, matrix, full_range }) =
            *property
        {
            let [primaries, transfer, matrix] = [primaries, transfer, matrix].map(u32::from);
            ColourDescription { primaries, transfer, matrix }.set(picture);
            picture.set_color_range(if full_range {
                color::Range::JPEG
            } else {
                color::Range::MPEG
            });
        }
    }
    Ok(())
}

/// Copies a tile to its column and row. None if it does not fit.
fn place(
    tile: &frame::Video,
    whole: &mut frame::Video,
    (column, row): (usize, usize),
) -> Option<()> {
    for plane in 0..tile.planes() {
        let bytes = foreign::row_bytes(tile.format(), tile.width(), plane)?;
        let (stride, height) = (whole.stride(plane), tile.plane_height(plane) as usize);
        let to = whole.data_mut(plane).chunks_mut(stride).skip(row * height);
        for (from, to) in tile.data(plane).chunks(tile.stride(plane)).zip(to) {
            to.get_mut(column * bytes..(column + 1) * bytes)?.copy_from_slice(from.get(..bytes)?);
        }
    }
    Some(())
}
