//! tus in the `OpenAPI` document.

use entity::{Method, Refusal};
use files::media::api::AddFileError;
use gateway::openapi::OpenApiBuilder;
use gateway::outline::Outline;
use gateway::problem::UNAUTHENTICATED;

use super::protocol::{CHECKSUM, FINAL, HEADER, METHOD, OTHER_VERSION, TYPE};
use super::{COLLECTION, UPLOAD};

/// The service among whose routes it is listed.
const TAG: &str = "media";

const BYTES: &str = "application/offset+octet-stream";
const CHECKED: &str = "An algorithm, and the checksum of the body as base64.";
const OFFSET: (&str, &str) = ("Upload-Offset", "How many bytes are there.");
const EXPIRES: (&str, &str) = ("Upload-Expires", "When the upload ends if nothing comes.");

pub(crate) fn describe(description: &mut OpenApiBuilder) {
    let offer = [
        ("Tus-Version", "The versions of the protocol."),
        ("Tus-Extension", "Its extensions."),
        ("Tus-Max-Size", "The largest file, in bytes."),
        ("Tus-Checksum-Algorithm", "The algorithms of checksums."),
    ];
    let options = |name: &str| {
        let outline = Outline::new(name, TAG, "Says what is offered of tus.");
        outline.reply(204, "Done.", &[]).reply_headers(204, &offer)
    };
    options("TusOptions").add(description, "options", COLLECTION.path);
    request(
        "TusCreate",
        "Begins an upload that can be resumed. The body may have its first bytes.",
    )
    .optional("header", "Upload-Length", "The length of the file, in bytes.")
    .optional("header", "Upload-Defer-Length", "`1`, if a later request says the length.")
    .optional("header", "Upload-Metadata", "`filename` and `filetype`, each as base64.")
    .optional("header", "Upload-Concat", "`partial`, or `final;` and the URLs of uploads to join.")
    .optional("header", "Upload-Checksum", CHECKED)
    .optional("header", "Idempotency-Key", "A repeat with the same key gets the same upload.")
    .body(&[BYTES])
    .reply(201, "Done.", &[])
    .reply_headers(201, &[("Location", "The URL of the upload."), OFFSET, EXPIRES])
    .add(description, "post", COLLECTION.path);

    let of_upload = |name, summary| {
        request(name, summary).required("path", "upload", "Its id, which becomes that of the file.")
    };
    of_upload("TusOffset", "Says how far an upload is.")
        .reply(200, "Done.", &[])
        .reply_headers(200, &[OFFSET, ("Upload-Length", "The length of the file."), EXPIRES])
        .add(description, "head", UPLOAD.path);
    of_upload("TusAppend", "Goes on with an upload. With its last byte it becomes a file.")
        .required("header", "Upload-Offset", "Where the body begins.")
        .optional("header", "Upload-Length", "The length of the file, if it was deferred.")
        .optional("header", "Upload-Checksum", CHECKED)
        .body(&[BYTES])
        .reply(204, "Done.", &[])
        .reply_headers(204, &[OFFSET, EXPIRES])
        .add(description, "patch", UPLOAD.path);
    options("TusUploadOptions").required("path", "upload", "Its id.").add(
        description,
        "options",
        UPLOAD.path,
    );
    of_upload("TusOverride", "Stands for another method, which a client cannot send.")
        .required("header", "X-HTTP-Method-Override", "`HEAD`, `PATCH` or `DELETE`.")
        .reply(200, "Done, for `HEAD`.", &[])
        .reply(204, "Done.", &[])
        .add(description, "post", UPLOAD.path);
    of_upload("TusTerminate", "Gives an upload up, or deletes the file that it has become.")
        .reply(204, "Done.", &[])
        .add(description, "delete", UPLOAD.path);
}

/// The description common to all requests of an account.
fn request(name: &str, summary: &str) -> Outline {
    let own = [CHECKSUM, FINAL, HEADER, METHOD, OTHER_VERSION, TYPE, UNAUTHENTICATED];
    Outline::new(name, TAG, &format!("{summary}\n\nThe protocol is tus 1.0: <https://tus.io>."))
        .secured("account")
        .required("header", "Tus-Resumable", "`1.0.0`.")
        .problems(Method::Post, &[&own, AddFileError::PROBLEMS].concat())
}
