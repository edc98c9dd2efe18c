//! The web app, as files within the program. npm builds them in `node/web`, and `build.rs` makes their table.

/// A file of the app.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BundledFile {
    /// Without a leading slash.
    pub(crate) path: &'static str,
    /// The uncompressed content.
    pub(crate) bytes: &'static [u8],
    /// Compressed for browsers that take gzip, if that was worth it.
    pub(crate) gzip: Option<&'static [u8]>,
    /// Compressed for browsers that take brotli.
    pub(crate) brotli: Option<&'static [u8]>,
}

static FILES: &[BundledFile] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// The page that a program without the app shows.
const MISSING: BundledFile = BundledFile {
    path: "index.html",
    bytes: include_bytes!("missing.html"),
    gzip: None,
    brotli: None,
};

/// The file at a path, if the app has one there.
pub(crate) fn file(path: &str) -> Option<&'static BundledFile> {
    FILES.iter().find(|it| it.path == path)
}

/// The page of the app: it shows what belongs to the address that the browser has.
pub(crate) fn index() -> &'static BundledFile {
    file("index.html").unwrap_or(&MISSING)
}

impl BundledFile {
    /// The type of its bytes, by the end of its name.
    pub(crate) fn media_type(&self) -> &'static str {
        match self.path.rsplit('.').next() {
            Some("css") => "text/css; charset=utf-8",
            Some("html") => "text/html; charset=utf-8",
            Some("js") => "text/javascript; charset=utf-8",
            Some("json" | "map" | "webmanifest") => "application/json",
            Some("png") => "image/png",
            Some("svg") => "image/svg+xml",
            Some("woff2") => "font/woff2",
            Some(_) | None => "application/octet-stream",
        }
    }

    /// Whether its name changes with its contents.
    pub(crate) fn is_immutable(&self) -> bool {
        self.path.starts_with("assets/")
    }
}
