//! A test that compares the layouts of an application with a file in its project.

use std::error::Error;
use std::io::ErrorKind;
use std::path::Path;
use std::{env, fs};

use entity::Service;
use entity::application::{Application, ApplicationCatalog};
use entity::service::registry;

const UPDATE_VARIABLE: &str = "ROOST_UPDATE_LAYOUTS";

/// Checks that a program with these services and this `release` can read the data of the program that `file` records.
///
/// A missing file is written; commit it. After a compatible change, `ROOST_UPDATE_LAYOUTS=1 cargo test` updates it.
///
/// # Panics
///
/// If layouts have changed, with the name of each and what to do.
#[track_caller]
pub fn check_layouts(services: &[Service], file: impl AsRef<Path>, release: u16) {
    let may_update = env::var_os(UPDATE_VARIABLE).is_some_and(|it| it == "1");
    if let Err(error) = compare(services, file.as_ref(), release, may_update) {
        panic!("{}: {error}", file.as_ref().display());
    }
}

fn compare(
    services: &[Service],
    file: &Path,
    release: u16,
    may_update: bool,
) -> Result<(), Box<dyn Error>> {
    let mut registry = registry(services);
    registry.declare(Application { name: "application", release, retired: Vec::new() })?;
    let program = registry.catalog().expect("it was declared");
    let recorded = match fs::read(file) {
        Ok(json) => serde_json::from_slice(&json)?,
        Err(error) if error.kind() == ErrorKind::NotFound => return write(file, program),
        Err(error) => return Err(error.into()),
    };
    let update = program.updated_record(&recorded).map_err(|error| {
        format!(
            "{error}\nThe release of this test is that of the `App`. If the recorded program was never deployed, \
            restore the file of the last one that was, or delete the file."
        )
    })?;
    match update {
        None => Ok(()),
        Some((updated, _)) if may_update => write(file, &updated),
        Some((_, news)) => Err(format!(
            "These changes are compatible, and not recorded yet: {news}. \
            Run `{UPDATE_VARIABLE}=1 cargo test`, and commit the file."
        )
        .into()),
    }
}

fn write(file: &Path, catalog: &ApplicationCatalog) -> Result<(), Box<dyn Error>> {
    Ok(fs::write(file, serde_json::to_string_pretty(catalog)? + "\n")?)
}
