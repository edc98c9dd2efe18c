//! Puts what npm has built into the program: a table of all files below `dist`, with their compressed forms.
//!
//! In a checkout that Cargo has made, as for `cargo install --git`, it runs npm itself.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

/// The source of the app, from the folder of this crate.
const APP: &str = "../../../web";

/// The output folder of npm.
const BUILT: &str = "dist";

/// The environment variable that makes a missing app fail the build.
const REQUIRED: &str = "ROOST_WEB_REQUIRED";

/// The file by which Cargo marks its own checkouts.
const CARGO_MARKER: &str = "../../.cargo-ok";

fn main() {
    println!("cargo::rerun-if-changed={APP}/{BUILT}");
    println!("cargo::rerun-if-env-changed={REQUIRED}");
    env::set_current_dir(APP).expect("the app is there");
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo says where"));
    let has_npm = || Command::new("npm").arg("--version").output().is_ok();
    let root = if Path::new(CARGO_MARKER).exists() && has_npm() {
        build_in(&out);
        r#"env!("OUT_DIR"), "/node/web""#.to_owned()
    } else {
        format!(r#"env!("CARGO_MANIFEST_DIR"), "/{APP}""#)
    };
    let is_built = Path::new(BUILT).join("index.html").exists();
    let is_required = env::var_os(REQUIRED).is_some();
    assert!(
        is_built || !is_required,
        "the web app is not built: run `npm ci && npm run build` in node/web"
    );
    let mut table = String::from("&[");
    for file in files(Path::new(BUILT)).iter().filter(|_| is_built) {
        let name = file.strip_prefix(BUILT).expect("found in it").display().to_string();
        let is_packed = file.extension().is_some_and(|it| it == "br" || it == "gz");
        if is_packed || name.starts_with('.') {
            continue;
        }
        // The path is built at compile time, so that it stays valid when the checkout moves.
        let bytes = |end: &str| {
            let path = format!("/{}{end}", file.display());
            let at = format!("include_bytes!(concat!({root}, {path:?}))");
            Path::new(&path[1..]).exists().then_some(at)
        };
        let packed = |end: &str| bytes(end).map_or("None".to_owned(), |it| format!("Some({it})"));
        let (plain, gzip, brotli) = (bytes("").expect("it is there"), packed(".gz"), packed(".br"));
        writeln!(
            table,
            "BundledFile {{ path: {name:?}, bytes: {plain}, gzip: {gzip}, brotli: {brotli} }},"
        )
        .expect("a string takes any text");
    }
    table.push(']');
    fs::write(out.join("files.rs"), table).expect("the folder is there");
}

/// Builds a copy of the app, because Cargo's checkout must not change. The copy becomes the current folder.
fn build_in(out: &Path) {
    env::set_current_dir("../..").expect("the repository is there");
    let sources = ["node/sdk", "node/web"].into_iter().flat_map(|it| files(Path::new(it)));
    for source in sources.chain([PathBuf::from("LICENSE")]) {
        let copy = out.join(&source);
        fs::create_dir_all(copy.parent().expect("it is in a folder")).expect("it can be written");
        fs::copy(source, copy).expect("it can be copied");
    }
    env::set_current_dir(out.join("node/web")).expect("it was copied");
    for arguments in ["ci --include=dev --ignore-scripts --no-audit", "run build"] {
        let status = Command::new("npm").args(arguments.split(' ')).status();
        assert!(
            status.is_ok_and(|it| it.success()),
            "`npm {arguments}` failed: the web app needs Node.js 26 or later, and npm's registry"
        );
    }
}

/// All files below a folder, in the order of their paths.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten();
    let mut paths: Vec<_> = entries.map(|it| it.expect("it can be read").path()).collect();
    paths.sort();
    let inside = |it: PathBuf| if it.is_dir() { files(&it) } else { vec![it] };
    paths.into_iter().flat_map(inside).collect()
}
