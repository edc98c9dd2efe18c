//! A picture that one node has rendered is a cache hit on the other, for callers who may see it.

use serde_json::{Value, json};
use testkit::{JpegScanLayout, flat_jpeg, media_worker, wait_until};

use super::server::Redis;
use super::site::Site;

const AVIF: &str = "Accept: image/avif,image/webp";
const WEBP: &str = "Accept: image/webp";

/// Sends a request of an account, which must succeed.
fn call(site: &Site, token: &str, line: &str, body: &Value) -> Value {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let reply = site.api("n1", line, &[token, "Content-Type: application/json"], body.as_bytes());
    assert!(reply.status < 300, "{line}: {}", reply.json());
    if reply.body.is_empty() { Value::Null } else { reply.json() }
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

#[test]
fn pictures_are_rendered_once_and_access_is_checked() {
    let Some((_worker, _redis)) = media_worker().zip(Redis::started("shared-pictures")) else {
        return;
    };
    let site = Site::start("shared-pictures", &Redis::url(), |command| {
        command.env("ROOST_MEDIA", "{avif = true}").env("ROOST_REQUEST_TIMEOUT_SECONDS", "60");
    });
    let account = json!({ "handle": "ann", "password": "correct horse" });
    let ann = call(&site, "Accept: */*", "POST /v2/accounts", &account);
    let (user, token) =
        (text(&ann["user"]), format!("Authorization: Bearer {}", text(&ann["token"])));
    let photo = flat_jpeg((64, 64), &[(1, 90), (1, 100), (1, 150)], JpegScanLayout::One, &[]);
    let uploaded = site.api("n1", "POST /files/upload?name=a.jpg", &[&token], &photo);
    let file = text(&uploaded.json()["file"]);
    let own = format!("/v2/me/files/{file}");
    let read = |path: &str| call(&site, &token, &format!("GET {path}"), &Value::Null);
    wait_until("it is processed", || read(&own)["state"] == "ready");
    let [custom, private, deleted] = [48, 32, 16].map(|width| {
        let signed =
            text(&read(&format!("/v2/users/{user}/files/{file}/address?width={width}"))["address"]);
        signed.split('?').next().unwrap_or_default().to_owned()
    });
    let get =
        |node, path: &str, headers: &[&str]| site.api(node, &format!("GET {path}"), headers, &[]);

    let small = format!("/media/{user}/{file}/small");
    for (path, accept, format) in
        [(&small, AVIF, "avif"), (&custom, AVIF, "avif"), (&custom, WEBP, "webp")]
    {
        let rendered = site.sharing("n1", || get("n1", path, &[&token, accept]));
        let found = get("n2", path, &[&token, accept]);
        assert_eq!(
            (found.source(), found.header("content-type")),
            ("shared", &*format!("image/{format}"))
        );
        assert_eq!((found.header("etag"), &found.body), (rendered.header("etag"), &rendered.body));
    }

    for path in [&private, &deleted] {
        site.sharing("n1", || get("n1", path, &[&token]));
    }
    let post =
        json!({ "body": "", "visibility": "followers", "attachments": [{ "files": [file] }] });
    call(&site, &token, "POST /v2/posts", &post);
    wait_until("it is private", || get("n2", &small, &[]).status == 404);
    assert_eq!(get("n2", &private, &[]).status, 404);
    let found = get("n2", &private, &[&token]);
    assert_eq!((found.source(), found.header("cache-control")), ("shared", "private, no-cache"));

    call(&site, &token, &format!("DELETE {own}"), &Value::Null);
    wait_until("it is deleted", || get("n2", &custom, &[&token, WEBP]).status == 404);
    assert_eq!(get("n2", &deleted, &[&token]).status, 404);
}
