//! Upload and download in the `OpenAPI` document. Their bodies are streams, so no contract describes them.

use blobs::client::{CONTENT_INCOMPLETE, STORE_FAILED, STORE_NOT_SHARED};
use drive::drive::api::{DriveEntry, DriveError};
use entity::route::Access;
use entity::{Method, Refusal};
use files::media::api::{AddFileError, FILE_BYTES_MAX, FileView, FindFileError, NAME_CHARS_MAX};
use files::objects::api::StoreError;
use gateway::openapi::{Description, idempotency_key, of_adapter, security};
use gateway::problem::{RANGE_NOT_SATISFIABLE, SIGNATURE_INVALID, UNAUTHENTICATED};
use serde_json::{Value, json};

use crate::uploads::original::ORIGINAL_PRIVATE;
use crate::uploads::show::SHOW;
use crate::uploads::upload::{NAME, UPLOAD};

/// The service among whose routes they are listed.
const TAG: &str = "media";

pub(crate) fn describe(description: &mut Description) {
    let file =
        json!({ "anyOf": [description.schema::<FileView>(), description.schema::<DriveEntry>()] });
    description.add(UPLOAD.path, "post", upload(&file));
    description.add(SHOW.path, "get", show());
}

fn upload(file: &Value) -> Value {
    let quota = StoreError::Quota { quota_mib: 0 }.problem().class;
    let own = [CONTENT_INCOMPLETE, STORE_FAILED, STORE_NOT_SHARED, UNAUTHENTICATED, quota];
    let problems = [&own, AddFileError::PROBLEMS, DriveError::PROBLEMS].concat();
    let mut responses = of_adapter(Method::Post, &problems);
    let file = json!({ "schema": file });
    responses["201"] = json!({ "description": "Done.", "content": { "application/json": file } });
    let name =
        json!({ "type": "string", "minLength": 1, "maxLength": NAME_CHARS_MAX, "default": NAME });
    let path = json!({ "type": "string", "description": "Where it goes in the drive." });
    let path = json!({ "name": "path", "in": "query", "required": false, "schema": path });
    let summary = "Uploads a file of any type.";
    json!({
        "operationId": UPLOAD.name,
        "summary": summary,
        "description": format!("{summary}\n\nThe body is the file, 1 to {FILE_BYTES_MAX} bytes, and `Content-Type` its \
            media type. For uploads that can be resumed, `/files/tus` speaks tus 1.0. With `path` in place of `name` it \
            does what `PUT /v2/drive/content` does, and answers as that."),
        "tags": [TAG],
        "security": security(Access::Account),
        "parameters": [{ "name": "name", "in": "query", "required": false, "schema": name }, path, idempotency_key()],
        "requestBody": { "required": true, "content": binary("application/octet-stream") },
        "responses": responses,
    })
}

fn show() -> Value {
    let own = [ORIGINAL_PRIVATE, RANGE_NOT_SATISFIABLE, SIGNATURE_INVALID];
    let mut responses = of_adapter(Method::Get, &[&own, FindFileError::PROBLEMS].concat());
    responses["200"] = json!({ "description": "All of it.", "content": binary("*/*") });
    responses["206"] = json!({ "description": "A range of it.", "content": binary("*/*") });
    responses["304"] = json!({ "description": "It is as the client has it." });
    let part = |name: &str, description: &str| {
        let schema = json!({ "type": "string", "description": description });
        json!({ "name": name, "in": "path", "required": true, "schema": schema })
    };
    let summary = "Downloads a file, or a picture in a size.";
    json!({
        "operationId": SHOW.name,
        "summary": summary,
        "description": format!("{summary}\n\nThe format of a picture depends on `Accept`. `Range` and `If-None-Match` work. \
            A file that is not public needs the token of its owner or of a reader."),
        "tags": [TAG],
        "security": security(Access::Anyone),
        "parameters": [
            part("owner", "The id of the user who has uploaded it."),
            part("file", "Its id."),
            part("size", "`original`, or `upload` for its owner; of a picture also `avatar`, `small`, `medium`, `large`, or a signed size."),
        ],
        "responses": responses,
    })
}

fn binary(media_type: &str) -> Value {
    json!({ (media_type): { "schema": { "type": "string", "format": "binary" } } })
}
