//! Upload and download of source code, which is larger than a command.

use entity::{Operating, Stop};

use crate::functions::api::{
    AddFunctionVersion, FunctionError, FunctionVersion, FunctionView, ReadSourceChunk,
    SOURCE_BYTES_MAX, SOURCE_CHUNK_BYTES_MAX, StoreSourceChunk,
};
use crate::syntax::need;
use crate::upstreams::api::CatalogId;

/// Stores source code as the upload of a version, and adds that.
///
/// # Errors
///
/// [`FunctionError`]
pub fn deploy(
    mut add: AddFunctionVersion,
    mut source: &str,
    cx: &mut Operating<'_>,
) -> Result<FunctionView, Stop> {
    let expected = format!("1 to {SOURCE_BYTES_MAX} bytes");
    need((1..=SOURCE_BYTES_MAX).contains(&source.len()), "source", &expected)
        .map_err(FunctionError::from)?;
    while !source.is_empty() {
        let (text, rest) = source.split_at(source.floor_char_boundary(SOURCE_CHUNK_BYTES_MAX));
        let chunk = StoreSourceChunk { upload: add.upload, index: add.chunks, text: text.into() };
        cx.call(&CatalogId::ONLY, &chunk)??;
        (add.chunks, source) = (add.chunks + 1, rest);
    }
    Ok(cx.call(&CatalogId::ONLY, &add)??)
}

/// Reads the source code of a version.
///
/// # Errors
///
/// [`FunctionError::Unknown`] if it has just been removed.
pub fn read_source(version: &FunctionVersion, cx: &mut Operating<'_>) -> Result<String, Stop> {
    let chunk =
        |index| cx.ask(&CatalogId::ONLY, &ReadSourceChunk { upload: version.upload, index });
    (0..version.chunks).map(chunk).map(|it| Ok(it??)).collect()
}
