//! Checks a service against its golden files: its transcripts, and the bytes that it stores and sends.

use std::path::{Path, PathBuf};
use std::{fs, io};

use entity::Service;
use entity::registry::Registry;

use super::script::{difference, perform, scripts};
use super::wire::compare;

/// The folder of a service's golden files, relative to its own.
pub const FOLDER: &str = "golden";

/// Finds the folder of one of our services, in one of the crates below `actors`.
///
/// # Errors
///
/// When no crate has it.
pub fn folder_of(service: &Service) -> io::Result<PathBuf> {
    let actors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../actors");
    let crates =
        fs::read_dir(&actors)?.flatten().map(|it| it.path()).chain([actors.join("stores/stores")]);
    let found = crates.map(|it| it.join("src").join(service.name)).find(|it| it.is_dir());
    found.ok_or_else(|| io::Error::other(format!("no crate has the service {}", service.name)))
}

/// Compares a service in `folder` with its transcripts and bytes, or rewrites them. The result is empty when nothing
/// differs. `registry` has every service that a transcript may need.
pub fn check(
    service: &Service,
    folder: &Path,
    registry: impl Fn() -> Registry,
    is_update: bool,
) -> io::Result<Vec<String>> {
    let golden = folder.join(FOLDER);
    let mut faults = Vec::new();
    let scripts = scripts(&golden)?;
    if scripts.is_empty() {
        faults.push(format!("{}: there is no transcript", golden.display()));
    }
    for path in scripts {
        let reviewed = fs::read_to_string(&path)?;
        match perform(&reviewed, registry()) {
            Err(error) => faults.push(format!("{}: {error}", path.display())),
            Ok(performed) if is_update => fs::write(&path, performed)?,
            Ok(performed) => {
                let difference = difference(&performed, &reviewed);
                faults.extend(difference.map(|it| format!("{}: {it}", path.display())));
            }
        }
    }
    faults.extend(wire(service, &golden.join("wire.hex"), is_update)?);
    Ok(faults)
}

fn wire(service: &Service, path: &Path, is_update: bool) -> io::Result<Vec<String>> {
    let golden = if path.exists() { fs::read_to_string(path)? } else { String::new() };
    let at = |it: String| format!("{}: {it}", path.display());
    let compared = match compare(service, &golden) {
        Ok(compared) => compared,
        Err(error) => return Ok(vec![at(error)]),
    };
    if is_update && !compared.missing.is_empty() {
        fs::write(path, golden + &compared.missing.join("\n") + "\n")?;
    }
    let missing = compared.missing.into_iter().filter(|_| !is_update);
    let missing = missing.map(|it| format!("a type that has no bytes here yet: {it}"));
    Ok(missing.chain(compared.broken).map(at).collect())
}
