//! The command line of `roost new`, and its errors.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Parser;

/// Longest name of a project, in characters.
const NAME_CHARS_MAX: usize = 32;

/// The name of the dependency, and those that cargo refuses for a program.
const RESERVED: [&str; 5] = ["build", "deps", "examples", "incremental", "roost"];

/// The schemes of git URLs that cargo fetches.
const SCHEMES: [&str; 5] = ["file", "git", "http", "https", "ssh"];

/// The checkout from which this program was built.
const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

const EXAMPLES: &str = "\
Examples:
  roost new shop
  roost new shop --path ../roost
  roost new shop --git https://git.example.org/roost";

/// Creates a Rust project with an actor, its test and its simulation.
#[derive(Clone, Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct NewProjectArgs {
    /// The folder to create. Its name is that of the application.
    folder: PathBuf,
    /// Takes roost from this git repository.
    #[arg(long, value_name = "URL", conflicts_with = "path")]
    git: Option<String>,
    /// Takes roost from this checkout [default: the one that this program was built from]
    #[arg(long, value_name = "DIR")]
    path: Option<PathBuf>,
}

/// The reason why no project was created.
#[derive(Debug, thiserror::Error)]
pub enum NewProjectError {
    /// The name of the folder is not one of an application.
    #[error(
        "{0:?} cannot name a project: use up to {NAME_CHARS_MAX} lowercase letters, digits, `-` and `_`, \
         beginning with a letter, and none of {RESERVED:?} (project_name)"
    )]
    Name(String),
    /// A folder or a file has that path.
    #[error("{0:?} exists already: name a new folder (project_exists)")]
    Exists(PathBuf),
    /// The folder lacks the crate `roost`.
    #[error(
        "{0:?} is not a checkout of roost: name one with --path DIR, or give --git URL (project_source)"
    )]
    Checkout(PathBuf),
    /// Cargo would not accept the address.
    #[error(
        "{0:?} is not a git URL: write https://HOST/PATH, ssh://USER@HOST/PATH or file:///PATH (project_source)"
    )]
    Url(String),
    /// The folder or one of its files could not be written.
    #[error("{0:?} cannot be written: {1} (project_unwritable)")]
    Write(PathBuf, io::Error),
}

impl NewProjectArgs {
    /// Writes the project, and returns the next steps for its user.
    ///
    /// # Errors
    ///
    /// See [`NewProjectError`]. No file is changed or left behind.
    pub fn run(&self) -> Result<String, NewProjectError> {
        if self.folder.symlink_metadata().is_ok() {
            return Err(NewProjectError::Exists(self.folder.clone()));
        }
        let (name, source) = (self.name()?, self.source()?);
        create(&self.folder, &files(&name, &source))
            .map_err(|error| NewProjectError::Write(self.folder.clone(), error))?;
        Ok(format!(
            "Created {name}, with roost from {source}. In its folder:\n  \
             cargo test          runs the test and the simulation in src/tests.rs\n  \
             cargo run -- dev    serves src/stock.rs on three nodes: http://127.0.0.1:8080"
        ))
    }

    fn name(&self) -> Result<String, NewProjectError> {
        let name = self.folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let is_valid = name.starts_with(|it: char| it.is_ascii_lowercase())
            && name.chars().all(|it| matches!(it, 'a'..='z' | '0'..='9' | '-' | '_'))
            && name.len() <= NAME_CHARS_MAX
            && !RESERVED.contains(&name.as_str());
        if is_valid { Ok(name) } else { Err(NewProjectError::Name(name)) }
    }

    /// Returns the field of the manifest by which cargo finds roost.
    fn source(&self) -> Result<String, NewProjectError> {
        if let Some(address) = &self.git {
            let field = git_url(address).and_then(|url| field("git", &url));
            return field.ok_or_else(|| NewProjectError::Url(address.clone()));
        }
        let checkout = self.path.as_deref().unwrap_or(Path::new(CHECKOUT));
        let manifest = checkout.join("node/roost/Cargo.toml").canonicalize().ok();
        let field = manifest.and_then(|it| field("path", it.parent()?.to_str()?));
        field.ok_or_else(|| NewProjectError::Checkout(checkout.to_owned()))
    }
}

/// Git takes a folder for an address, but cargo needs a URL.
fn git_url(address: &str) -> Option<String> {
    if let Some((scheme, rest)) = address.split_once("://") {
        return (SCHEMES.contains(&scheme) && !rest.is_empty()).then(|| address.to_owned());
    }
    let folder = fs::canonicalize(address).ok()?;
    let is_repository = folder.join(".git").exists() || folder.join("HEAD").exists();
    let path = folder.to_str()?.replace('%', "%25").replace('#', "%23").replace('?', "%3F");
    is_repository.then(|| format!("file://{path}"))
}

/// Formats a field of TOML, unless its value has a control character.
fn field(name: &str, value: &str) -> Option<String> {
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
    (!value.contains(char::is_control)).then(|| format!("{name} = \"{escaped}\""))
}

/// Creates the folder with all of its files, or not at all.
fn create(folder: &Path, files: &[(&str, String)]) -> io::Result<()> {
    fs::create_dir(folder)?;
    let written = fs::create_dir(folder.join("src")).and_then(|()| {
        files.iter().try_for_each(|(path, text)| fs::write(folder.join(path), text))
    });
    if written.is_err() {
        fs::remove_dir_all(folder)?;
    }
    written
}

macro_rules! from_checkout {
    ($path:literal) => {
        include_str!(concat!("../../../../", $path))
    };
}

/// Returns the path and the text of each file. `source` is the TOML field by which cargo finds roost.
fn files(name: &str, source: &str) -> [(&'static str, String); 9] {
    let named = |text: &str| text.replace("\"shop\"", &format!("\"{name}\""));
    let manifest = named(include_str!("../template/manifest.toml"));
    [
        (".gitignore", "/data\n/target\n".to_owned()),
        // Cargo keeps these versions, with which roost is tested, and drops the entries that it does not need.
        ("Cargo.lock", from_checkout!("Cargo.lock").to_owned()),
        ("Cargo.toml", manifest.replace("path = \"ROOST\"", source)),
        ("clippy.toml", include_str!("../template/clippy.toml").to_owned()),
        ("rust-toolchain.toml", from_checkout!("rust-toolchain.toml").to_owned()),
        ("rustfmt.toml", from_checkout!("rustfmt.toml").to_owned()),
        ("src/main.rs", named(from_checkout!("actors/examples/shop/src/main.rs"))),
        ("src/stock.rs", from_checkout!("actors/examples/shop/src/stock.rs").to_owned()),
        ("src/tests.rs", from_checkout!("actors/examples/shop/src/tests.rs").to_owned()),
    ]
}
