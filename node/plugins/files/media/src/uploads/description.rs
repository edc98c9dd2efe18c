//! Upload and download in the `OpenAPI` document. Their bodies are streams, so no contract describes them.

use blobs::client::{CONTENT_INCOMPLETE, STORE_FAILED, STORE_NOT_SHARED};
use drive::drive::api::{DriveEntry, DriveError};
use entity::{Method, Refusal};
use files::media::api::{AddFileError, FILE_BYTES_MAX, FileView, FindFileError, NAME_CHARS_MAX};
use files::objects::api::StoreError;
use gateway::openapi::OpenApiBuilder;
use gateway::outline::Outline;
use gateway::problem::{RANGE_NOT_SATISFIABLE, SIGNATURE_INVALID, UNAUTHENTICATED};
use serde_json::{Value, json};

use crate::uploads::original::ORIGINAL_PRIVATE;
use crate::uploads::show::SHOW;
use crate::uploads::upload::{NAME, UPLOAD};

/// The service among whose routes they are listed.
const TAG: &str = "media";

pub(crate) fn describe(description: &mut OpenApiBuilder) {
    let file =
        json!({ "anyOf": [description.schema::<FileView>(), description.schema::<DriveEntry>()] });
    upload(&file).add(description, "post", UPLOAD.path);
    show().add(description, "get", SHOW.path);
}

fn upload(file: &Value) -> Outline {
    let quota = StoreError::Quota { quota_mib: 0 }.problem().class;
    let own = [CONTENT_INCOMPLETE, STORE_FAILED, STORE_NOT_SHARED, UNAUTHENTICATED, quota];
    let name =
        json!({ "type": "string", "minLength": 1, "maxLength": NAME_CHARS_MAX, "default": NAME });
    let text = format!(
        "Uploads a file of any type.\n\nThe body is the file, 1 to {FILE_BYTES_MAX} bytes, and `Content-Type` its \
        media type. For uploads that can be resumed, `/files/tus` speaks tus 1.0. With `path` in place of `name` it \
        does what `PUT /v2/drive/content` does, and answers as that."
    );
    Outline::new(UPLOAD.name, TAG, &text)
        .secured("account")
        .parameter("query", "name", false, &name)
        .optional("query", "path", "Where it goes in the drive.")
        .idempotent()
        .required_body("application/octet-stream", &json!({ "type": "string", "format": "binary" }))
        .reply_json(201, "Done.", file)
        .problems(Method::Post, &[&own, AddFileError::PROBLEMS, DriveError::PROBLEMS].concat())
}

fn show() -> Outline {
    let own = [ORIGINAL_PRIVATE, RANGE_NOT_SATISFIABLE, SIGNATURE_INVALID];
    let text = "Downloads a file, or a picture in a size.\n\nThe format of a picture depends on `Accept`. `Range` and \
        `If-None-Match` work. A file that is not public needs the token of its owner or of a reader.";
    let sizes = "`original`, or `upload` for its owner; of a picture also `avatar`, `small`, `medium`, `large`, or a signed size.";
    Outline::new(SHOW.name, TAG, text)
        .required("path", "owner", "The id of the user who has uploaded it.")
        .required("path", "file", "Its id.")
        .required("path", "size", sizes)
        .reply(200, "All of it.", &["*/*"])
        .reply(206, "A range of it.", &["*/*"])
        .reply(304, "It is as the client has it.", &[])
        .problems(Method::Get, &[&own, FindFileError::PROBLEMS].concat())
}
