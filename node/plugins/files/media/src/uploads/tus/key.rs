//! `Idempotency-Key` of a creation: a repeat gets the same upload.

use axum::http::request::Parts;
use entity::Problem;
use files::objects::api::UploadId;
use gateway::Gateway;
use gateway::admission::Pass;
use gateway::idempotency::{fingerprint, sent_key};

use super::protocol::{UPLOAD_CONCAT, UPLOAD_LENGTH, UPLOAD_METADATA};

/// The upload that the key of a request stands for, if it has one. Headers tell a repeat from another request.
pub(super) async fn named_by_key(
    gateway: &Gateway,
    pass: &mut Pass,
    head: &Parts,
) -> Result<Option<UploadId>, Problem> {
    let Some(sent) = sent_key(&head.headers)? else { return Ok(None) };
    let values = [UPLOAD_CONCAT, UPLOAD_LENGTH, UPLOAD_METADATA]
        .map(|it| head.headers.get(it).map_or(&[][..], |it| it.as_bytes()));
    let fingerprint = fingerprint(&head.method, &head.uri, &values.join(&b'\n'));
    pass.set_key(Some(sent.of(&gateway.driver, pass.caller(), fingerprint).await?));
    let id = pass.run_anew(|cx| cx.request().map(UploadId)).await;
    pass.set_key(None);
    id.map(Some)
}
