//! `LOCK` and `UNLOCK`.

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use drive::drive::api::{DriveError, Lock, LockPath, RefreshLock, ShareKey, Unlock};
use entity::{Id, Problem, Refusal, Time};
use media::uploads::ascii;

use super::request::{BAD_REQUEST, DavRequest, href, malformed};
use super::xml;

pub(super) const SUPPORTED: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope><D:locktype><D:write/></D:locktype>\
    </D:lockentry><D:lockentry><D:lockscope><D:shared/></D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>";

const SCHEME: &str = "urn:uuid:";

impl DavRequest {
    pub(super) async fn lock(self, body: Body) -> Result<Response, Problem> {
        let (body, share, path) =
            (self.request.read(body).await?, self.session.share, self.path.clone());
        let asked = self
            .header("timeout")?
            .and_then(|it| it.split(',').next()?.trim().strip_prefix("Second-")?.parse().ok());
        let seconds = asked.unwrap_or(u32::MAX);
        let lock = if body.is_empty() {
            let token = *self.tokens.first().ok_or_else(|| DriveError::Changed.problem())?;
            self.session.call(&RefreshLock { share, path, token, seconds }).await?
        } else {
            let (is_shared, owner) = read_lock(&body)?;
            let (is_deep, tokens) = (self.depth(&["infinity", "0"])? != "0", self.tokens.clone());
            self.session
                .call(&LockPath { share, path, is_deep, is_shared, owner, seconds, tokens })
                .await?
        };

        let found = discovery(&lock, share, self.request.gateway.client.now());
        let code = if self.found.entry.is_some() { StatusCode::OK } else { StatusCode::CREATED };
        let mut response =
            xml::document(code, "prop", &format!("<D:lockdiscovery>{found}</D:lockdiscovery>"));
        response
            .headers_mut()
            .insert("lock-token", ascii(&format!("<{}>", write_token(lock.token))));
        Ok(response)
    }

    pub(super) async fn unlock(self) -> Result<Response, Problem> {
        // Windows may leave the brackets out.
        let text = self
            .header("lock-token")?
            .ok_or_else(|| malformed("Lock-Token"))?
            .trim_matches(['<', '>']);
        let token = read_token(text).ok_or_else(|| DriveError::LockUnknown.problem())?;
        self.session
            .call(&Unlock { share: self.session.share, path: self.path.clone(), token })
            .await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    }
}

/// Whether a `lockinfo` asks for a shared lock, and its owner.
fn read_lock(body: &[u8]) -> Result<(bool, String), Problem> {
    let document = xml::parse(body, "lockinfo")?;
    let root = document.root_element();
    let has = |outer, inner| xml::child(root, outer).and_then(|it| xml::child(it, inner)).is_some();
    if !has("locktype", "write") || has("lockscope", "shared") == has("lockscope", "exclusive") {
        return Err(BAD_REQUEST.because("Ask for a write lock that is exclusive or shared."));
    }
    Ok((has("lockscope", "shared"), xml::child(root, "owner").map_or_default(xml::standalone)))
}

/// A lock as an `activelock`.
pub(super) fn discovery(lock: &Lock, share: Option<ShareKey>, now: Time) -> String {
    let scope = if lock.is_shared { "shared" } else { "exclusive" };
    let depth = if lock.is_deep { "infinity" } else { "0" };
    let (owner, seconds) = (&lock.owner, lock.until.since(now).as_millis().div_ceil(1_000));
    let (token, root) = (write_token(lock.token), href(share, &lock.path, false));
    format!(
        "<D:activelock><D:locktype><D:write/></D:locktype><D:lockscope><D:{scope}/></D:lockscope><D:depth>{depth}</D:depth>\
        {owner}<D:timeout>Second-{seconds}</D:timeout><D:locktoken><D:href>{token}</D:href></D:locktoken>\
        <D:lockroot><D:href>{root}</D:href></D:lockroot></D:activelock>"
    )
}

fn write_token(token: Id) -> String {
    let it = format!("{:032x}", token.0);
    format!("{SCHEME}{}-{}-{}-{}-{}", &it[..8], &it[8..12], &it[12..16], &it[16..20], &it[20..])
}

pub(super) fn read_token(text: &str) -> Option<Id> {
    let token = Id(u128::from_str_radix(&text.strip_prefix(SCHEME)?.replace('-', ""), 16).ok()?);
    (write_token(token) == text).then_some(token)
}
