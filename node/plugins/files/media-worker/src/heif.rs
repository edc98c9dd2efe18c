//! HEIC and AVIF: frames of HEVC or AV1, often as tiles, with properties that say how they are shown. Source: ISO/IEC
//! 23008-12.

use ffmpeg_next::{color, frame};
use heifer_isobmff::boxes::{ColorInfo, Property};
use heifer_isobmff::{HeifFile, ItemId};

use crate::failure::{MediaRefusal, OrderFailure};
use crate::foreign::{self, ColourDescription};
use crate::limits::STILL_PIXELS_MAX;
use crate::still::{PixelArea, StoredPicture, decode};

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
            // It comes before all turns.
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

/// Where the shown part of a side begins, and its length. The file has the length, and the offset of its middle, as fractions.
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

/// What an item says of its colours counts more than what its frames say.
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
