//! Chunks of WebP files. Source: RFC 9649, section 2.

/// Bytes before the first chunk: `RIFF`, a length, and `WEBP`.
const HEADER_BYTES: usize = 12;

/// Bytes before the data of a chunk: its name and its length.
const CHUNK_HEADER_BYTES: usize = 8;

/// A chunk: a name and its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WebpChunk<'a> {
    pub(crate) name: [u8; 4],
    pub(crate) data: &'a [u8],
}

/// The chunks of a file, up to the first that is not complete.
pub(crate) fn chunks(file: &[u8]) -> impl Iterator<Item = WebpChunk<'_>> {
    let mut rest = file.get(HEADER_BYTES..).unwrap_or(&[]);
    std::iter::from_fn(move || {
        let (header, behind) = rest.split_at_checked(CHUNK_HEADER_BYTES)?;
        let name = [header[0], header[1], header[2], header[3]];
        let length = u32::from_le_bytes([header[4], header[5], header[6], header[7]]) as usize;
        let data = behind.get(..length)?;
        rest = behind.get(length + length % 2..).unwrap_or(&[]);
        Some(WebpChunk { name, data })
    })
}

pub(crate) fn push(to: &mut Vec<u8>, chunk: WebpChunk<'_>) {
    to.extend(chunk.name);
    to.extend(length(chunk.data.len()));
    to.extend(chunk.data);
    if chunk.data.len() % 2 == 1 {
        to.push(0);
    }
}

/// A file of chunks that were appended to each other.
pub(crate) fn file(chunks: &[u8]) -> Vec<u8> {
    let mut file = Vec::with_capacity(HEADER_BYTES + chunks.len());
    file.extend(b"RIFF");
    file.extend(length(b"WEBP".len() + chunks.len()));
    file.extend(b"WEBP");
    file.extend(chunks);
    file
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).expect("pictures are below 4 GB").to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_read_as_they_were_written() {
        let (odd, even) =
            (WebpChunk { name: *b"ODD ", data: b"123" }, WebpChunk { name: *b"EVEN", data: b"12" });
        let mut written = Vec::new();
        push(&mut written, odd);
        push(&mut written, even);
        let file = file(&written);
        assert_eq!(chunks(&file).collect::<Vec<_>>(), [odd, even]);
        assert_eq!(chunks(&file[..file.len() - 1]).collect::<Vec<_>>(), [odd], "the last is cut");
        assert_eq!(chunks(b"RIFF").count(), 0);
    }
}
