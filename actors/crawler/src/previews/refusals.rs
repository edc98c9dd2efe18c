//! Errors of previews: HTTP status, stable code, and message.

use entity::refusals;

refusals! {
    /// Why there is no preview.
    pub PreviewError {
        Unknown => 404 "preview_unknown" "This address has no preview yet; an account can ask for one.",
        Url => 422 "preview_url" "Give a URL of HTTP or HTTPS, of at most 2,048 characters.",
        Off => 409 "previews_off" "This site shows no previews.",
    }
}
