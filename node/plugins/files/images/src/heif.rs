//! Boxes of HEIF files, as far as they tell the cost of decoding. Source: ISO/IEC 23008-12.

use std::collections::BTreeSet;

use crate::memory::{DecodeCost, number};

/// What a file says of its primary picture. Gain maps and thumbnails are not decoded, so they do not count.
pub(crate) fn header(file: &[u8]) -> Option<DecodeCost> {
    let meta = boxes(file, *b"meta").next()?.get(4..)?;
    let primary = boxes(meta, *b"pitm").next()?;
    let primary = number(primary, 4, id_bytes(primary))?;
    let properties = boxes(meta, *b"iprp").next()?;
    let listed = boxes(properties, *b"ipco").next()?;
    let items = [primary, first_tile(meta, primary).unwrap_or(primary)];
    let places = associated(boxes(properties, *b"ipma").next()?, items)?;

    let (mut header, mut tile_area) =
        (DecodeCost { pixel_bits: 48, ..DecodeCost::default() }, u64::MAX);
    for ((name, data), place) in all_boxes(listed).zip(1..=0x7fff_u64) {
        match &name {
            b"auxC" => {
                header.has_alpha |= data.windows(7).any(|it| it == b"auxid:1" || it == b"y:alpha");
            }
            _ if !places.contains(&place) => {}
            b"av1C" => {
                let flags = number(data, 2, 1)?;
                let bits: u64 = 8 + (16 >> (flags & 0x0c).count_ones());
                header.pixel_bits = if flags & 0x40 == 0 { bits } else { 2 * bits };
            }
            // Tone mapping of PQ and HLG keeps several frames of floats. The number is measured.
            b"colr" if data.starts_with(b"nclx") && matches!(number(data, 6, 2), Some(16 | 18)) => {
                header.filter_bytes += 52;
            }
            b"hvcC" => {
                let bits: u64 = [8, 12, 16, 24][usize::from(*data.get(16)? % 4)];
                header.pixel_bits = if data.get(17)?.is_multiple_of(8) { bits } else { 2 * bits };
            }
            b"imir" | b"irot" => header.filter_bytes += 4,
            b"ispe" => {
                let (width, height) = (number(data, 4, 4)?, number(data, 8, 4)?);
                header.size = (header.size.0.max(width), header.size.1.max(height));
                tile_area = tile_area.min(width * height);
            }
            _ => {}
        }
    }
    header.pixel_bits *= 1 + u64::from(header.has_alpha);
    // The decoder works on one tile at a time.
    header.scratch_bits = (header.pixel_bits + 16) / header.area().checked_div(tile_area)?.max(1);
    Some(header)
}

fn first_tile(meta: &[u8], grid: u64) -> Option<u64> {
    let references = boxes(meta, *b"iref").next()?;
    let bytes = id_bytes(references);
    let tiles =
        boxes(references.get(4..)?, *b"dimg").find(|it| number(it, 0, bytes) == Some(grid))?;
    number(tiles, bytes + 2, bytes)
}

/// The places of the properties of two items in the list of all, counted from 1.
fn associated(table: &[u8], items: [u64; 2]) -> Option<BTreeSet<u64>> {
    let (bytes, mask) = if *table.get(3)? & 1 == 1 { (2, 0x7fff) } else { (1, 0x7f) };
    let (mut places, mut at) = (BTreeSet::new(), 8_usize);
    while let Some(item) = number(table, at, id_bytes(table)) {
        at += id_bytes(table) + 1;
        let entries = table.get(at..at + bytes * usize::from(*table.get(at - 1)?))?;
        if items.contains(&item) {
            places
                .extend(entries.chunks(bytes).filter_map(|it| Some(number(it, 0, bytes)? & mask)));
        }
        at += entries.len();
    }
    Some(places)
}

/// The length of the ids in a box, which depends on its version.
fn id_bytes(data: &[u8]) -> usize {
    if data.starts_with(&[0]) { 2 } else { 4 }
}

fn boxes(data: &[u8], name: [u8; 4]) -> impl Iterator<Item = &[u8]> {
    all_boxes(data).filter(move |it| it.0 == name).map(|it| it.1)
}

/// The names and contents of boxes, up to the first that is not complete.
fn all_boxes(mut rest: &[u8]) -> impl Iterator<Item = ([u8; 4], &[u8])> {
    std::iter::from_fn(move || {
        let (length, start) = match number(rest, 0, 4)? {
            0 => (rest.len() as u64, 8),
            1 => (number(rest, 8, 8)?, 16),
            length => (length, 8),
        };
        let (whole, behind) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        rest = behind;
        Some((*whole.get(4..)?.first_chunk::<4>()?, whole.get(start..)?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn boxed(name: &str, parts: &[&[u8]]) -> Vec<u8> {
        let data = parts.concat();
        let length = u32::try_from(data.len() + 8).unwrap().to_be_bytes();
        [&length[..], name.as_bytes(), &data[..]].concat()
    }

    #[test]
    fn only_the_primary_picture_and_its_tiles_count() {
        let whole = boxed("ispe", &[&[0, 8_160, 6_120].map(u32::to_be_bytes).concat()]);
        let tile = boxed("ispe", &[&[0, 512, 512].map(u32::to_be_bytes).concat()]);
        let codec = boxed("hvcC", &[&[0; 16], &[0xfd, 0xf8]]);
        let listed =
            boxed("ipco", &[&whole, &tile, &codec, &boxed("colr", &[b"nclx\0\x09\0\x10"])]);
        let tiles = boxed("iref", &[&[0; 4], &boxed("dimg", &[&[0, 1, 0, 1, 0, 2]])]);
        for (hdr_item, filter_bytes, fits) in [(3, 0, true), (1, 52, false)] {
            let entries = [0, 1, 1, 1, 0, 2, 2, 2, 0x83, 0, hdr_item, 1, 4];
            let properties = boxed("iprp", &[&listed, &boxed("ipma", &[&[0; 7], &[3], &entries])]);
            let primary = boxed("pitm", &[&[0; 5], &[1]]);
            let mut file = boxed("ftyp", &[b"heic"]);
            file.extend(boxed("meta", &[&[0; 4], &primary, &tiles, &properties]));
            let it = header(&file).unwrap();
            assert_eq!(
                (it.size, it.pixel_bits, it.filter_bytes),
                ((8_160, 6_120), 12, filter_bytes)
            );
            assert_eq!(crate::decoding_bytes(&file) < (1 << 30) / 3, fits);
        }
    }
}
