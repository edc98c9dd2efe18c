//! Open Graph tags on the pages of posts and profiles.
//!
//! Covers: `web-app`, `posts`.

use rig::{Rig, User, ask, quick, rig};
use serde_json::{Value, json};

use crate::files::{address, fetch, photo, processed};

/// A page as a crawler gets it, without requesting HTML.
async fn page(rig: &Rig, path: &str, headers: &[&str]) -> String {
    let page = fetch(rig, &format!("GET {path}"), headers).await;
    assert_eq!((page.status, page.header("content-type")), (200, Some("text/html; charset=utf-8")));
    assert_eq!(page.header("cache-control"), Some("no-cache"));
    assert!(page.header("content-security-policy").is_some(), "{}", page.head);
    String::from_utf8(page.body).expect("it is UTF-8")
}

fn tag<'a>(page: &'a str, name: &str) -> Option<&'a str> {
    Some(page.split_once(&format!(r#""{name}" content=""#))?.1.split_once("\">")?.0)
}

/// Publishes a post, and returns its id.
async fn publish(rig: &Rig, user: &User, post: Value) -> String {
    let answer = rig.send(ask("POST /v2/posts").token(&user.token).json(post.to_string())).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    answer.field("post")
}

#[tokio::test]
async fn public_posts_and_profiles_have_previews() {
    let rig = Rig::start(&quick().with("site", "name", "Tea & birds")).await;
    let ann = rig.register("ann").await;
    assert_eq!(tag(&page(&rig, "/u/ann", &[]).await, "og:title"), Some("@ann"));

    let file = processed(&rig, &ann, "a.jpg", &photo(60, 40)).await;
    let (name, about) = ("\u{202E}</title>\"Ann\"", "Birds &\n<b>tea</b>");
    let profile = json!({ "display_name": name, "about": about, "avatar": file["file"] });
    let put =
        rig.send(ask("PATCH /v2/me/profile").token(&ann.token).json(profile.to_string())).await;
    assert!(put.status < 300, "{put:?}");
    let title = "&lt;/title&gt;&quot;Ann&quot; (@ann)";
    let picture = |size| format!("http://test{}", address(&file, size));

    let shown = page(&rig, "/u/ANN?from=chat", &[]).await;
    assert_eq!(shown.matches("</title>").count(), 1, "{shown}");
    assert!(shown.contains(r#"<link rel="canonical" href="http://test/u/ann">"#), "{shown}");
    for (name, expected) in [
        ("og:site_name", "Tea &amp; birds"),
        ("og:type", "profile"),
        ("og:title", title),
        ("og:description", "Birds &amp; &lt;b&gt;tea&lt;/b&gt;"),
        ("og:image", &picture("small")),
        ("twitter:card", "summary"),
    ] {
        assert_eq!(tag(&shown, name), Some(expected), "{name}");
    }

    let attachments = json!([{ "files": [file["file"]] }]);
    let post = json!({ "body": "까".repeat(300), "attachments": attachments });
    let path = format!("/u/ann/{}", publish(&rig, &ann, post).await);
    let shown = page(&rig, &path, &[]).await;
    for (name, expected) in [
        ("og:type", "article"),
        ("og:url", &format!("http://test{path}")),
        ("og:title", title),
        ("og:description", &format!("{}…", "까".repeat(200))),
        ("og:image", &picture("large")),
        ("twitter:card", "summary_large_image"),
    ] {
        assert_eq!(tag(&shown, name), Some(expected), "{name}");
    }
    assert_eq!(fetch(&rig, &format!("GET {}", address(&file, "large")), &[]).await.status, 200);

    let post = json!({ "body": "The butler", "warning": "Spoiler", "attachments": attachments });
    let shown = page(&rig, &format!("/u/ann/{}", publish(&rig, &ann, post).await), &[]).await;
    assert_eq!(tag(&shown, "og:description"), Some("Spoiler"));
    assert!(!shown.contains("butler") && !shown.contains("/media/"), "{shown}");
    rig.stop().await;
}

#[tokio::test]
async fn private_deleted_and_missing_posts_get_the_same_page() {
    let rig = rig().await;
    let (ann, _ben) = (rig.register("ann").await, rig.register("ben").await);
    let public = publish(&rig, &ann, json!({ "body": "Public" })).await;
    let deleted = publish(&rig, &ann, json!({ "body": "Deleted" })).await;
    let path = format!("/u/ann/{deleted}");
    assert_eq!(tag(&page(&rig, &path, &[]).await, "og:description"), Some("Deleted"));
    let answer = rig.send(ask(&format!("DELETE /v2/posts/{deleted}")).token(&ann.token)).await;
    assert!(answer.status < 300, "{answer:?}");

    let mut paths = vec![path, format!("/u/ben/{public}"), format!("/u/nobody/{public}")];
    paths.extend(["/u/nobody", "/u/ann/followers", "/u/%22%3E"].map(str::to_owned));
    for visibility in ["followers", "mentioned"] {
        let post = json!({ "body": "Private", "visibility": visibility });
        paths.push(format!("/u/ann/{}", publish(&rig, &ann, post).await));
    }
    let plain = page(&rig, "/login", &["Accept: text/html"]).await;
    let as_author = format!("Authorization: Bearer {}", ann.token);
    for path in paths {
        assert_eq!(page(&rig, &path, &[]).await, plain, "{path}");
        assert_eq!(page(&rig, &path, &[&as_author]).await, plain, "{path}");
    }
    rig.stop().await;
}
