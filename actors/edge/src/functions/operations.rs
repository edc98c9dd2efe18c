//! Upload and download of source code, which is larger than a command.

use std::collections::BTreeMap;

use entity::{Operating, ProblemClass, Stop};

use crate::functions::api::{
    AddFunctionVersion, AddUnlessPinned, FunctionError, FunctionVersion, FunctionView,
    ReadSourceChunk, SOURCE_BYTES_MAX, SOURCE_CHUNK_BYTES_MAX, StoreSourceChunk, VersionAddition,
};
use crate::syntax::need;
use crate::upstreams::api::{CatalogId, FUNCTION_SCHEME, ListUpstreams};

/// A version cannot be deployed.
pub const REFUSED: ProblemClass = ProblemClass { status: 422, code: "function_refused" };

/// Stores source code as the upload of a version, and adds that.
///
/// # Errors
///
/// [`FunctionError`], or [`REFUSED`] if an upstream names the version that this one would remove.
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
    let pins = pins(&add.name, cx)?;
    let guarded = AddUnlessPinned { add, pinned: pins.keys().copied().collect() };
    match cx.call(&CatalogId::ONLY, &guarded)?? {
        VersionAddition::Added(function) => Ok(function),
        VersionAddition::Pinned(version) => Err(Stop::Refused(REFUSED.because(format!(
            "A new version would remove version {version}, which the upstream {} names. Change that upstream first.",
            pins[&version]
        )))),
    }
}

/// The versions of a function that upstreams name, each with one of those upstreams.
fn pins(name: &str, cx: &mut Operating<'_>) -> Result<BTreeMap<u32, String>, Stop> {
    let (prefix, mut pins) = (format!("{FUNCTION_SCHEME}{name}:"), BTreeMap::new());
    let all = cx.ask(&CatalogId::ONLY, &ListUpstreams {})??;
    for stored in all.upstreams {
        let servers = stored.upstream.servers.iter();
        for version in servers.filter_map(|it| it.url.strip_prefix(&prefix)?.parse::<u32>().ok()) {
            pins.insert(version, stored.upstream.name.clone());
        }
    }
    Ok(pins)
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
