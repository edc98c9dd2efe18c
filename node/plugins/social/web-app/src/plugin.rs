//! The web app plugin: static files for all paths without a route, and link previews of its pages.

use std::future::{Ready, ready};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::response::Response;
use axum::routing::MethodFilter;
use base::accounts::api::{FindHolder, FindOwner, HandleName, ReadProfile, UserProfile};
use base::text::{escape_html, without_direction_controls};
use config::{Config, SettingError};
use entity::route::Access;
use entity::{Problem, RequestContext};
use files::media::api::FileAudience;
use files::videos::api::{ReadVideo, VideoId, WatchedVideo};
use gateway::Plugin;
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::outline::Outline;
use gateway::page::PageSpec;
use gateway::part::{Mount, OpenError, Part};
use gateway::site::Site;
use serde_json::{Value, json};
use social::posts::api::{Attachment, PostId, PostRef, PostView, read_post};
use tokio::time::timeout;

use crate::bundle::BundledFile;

/// Adds the web app of the social platform, with the console.
pub fn plugin() -> Plugin {
    Plugin::new("web-app").services(social::services()).part::<WebApp>()
}

const INDEX: &str = "\
roost: the back end of a social platform in one program.

/docs           every route and channel, to read and to try
/openapi.json   the same for programs: fields, replies and problems
/livez          whether the process runs
/readyz         whether requests can be served
/console        the cluster as it is now, in a browser, with a key
/metrics        figures of this node for Prometheus, with a key of the scope metrics

/connection/websocket   channels, and the same routes, over Centrifugo's protocol
";

/// The plugin that serves the web app: its pages, and its files for all paths without a route.
#[derive(Debug)]
pub struct WebApp;

impl Part for WebApp {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        // The console is empty until an operator logs in.
        let of_app = [
            ("Index", "/", "Shows an overview of the server's endpoints."),
            ("Console", "/console", "Operator console: the status of the cluster, in a browser."),
            ("Docs", "/docs", "Shows this document to people, who can try its routes there."),
        ];
        for (name, path, summary) in of_app {
            let (content_type, schema) = ("text/plain; charset=utf-8", json!({ "type": "string" }));
            node.page(
                &PageSpec { content_type, schema, ..PageSpec::json(name, path, summary) },
                index,
            );
        }
        add(node);
        node.fallback = find;
        Ok(())
    }
}

/// The web app for browsers, and a text for programs.
fn index(request: AdapterRequest) -> Ready<Result<Response, Problem>> {
    let headers = request.head.headers;
    ready(Ok(if is_browser(&headers) {
        page(&request.gateway.site)
    } else {
        Response::new(INDEX.into())
    }))
}

/// The content security policy: pages load from this site only, but may open a `WebSocket` to any
/// host.
const POLICY: &str = "default-src 'self'; img-src 'self' blob:; media-src 'self' blob:; \
    connect-src 'self' ws: wss:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// For files whose names change with their contents.
const FOR_EVER: &str = "public, max-age=31536000, immutable";

/// Path prefixes that never fall back to a page of the app, as other unknown paths do for browsers.
const OF_PROGRAMS: [&str; 4] = ["/v1/", "/v2/", "/assets/", "/connection/"];

/// Whether the client is a browser that shows a page.
fn is_browser(headers: &HeaderMap) -> bool {
    let accepts = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    accepts.is_some_and(|it| it.contains("text/html"))
}

/// The file of the app at a path without a route, or its page, if that is what is wanted.
pub(crate) fn find(request: &Request, site: &Site) -> Option<Response> {
    let (method, path, headers) = (request.method(), request.uri().path(), request.headers());
    if method != Method::GET && method != Method::HEAD {
        return None;
    }
    if let Some(file) = crate::bundle::file(path.trim_start_matches('/')) {
        return Some(match file.path {
            "app.webmanifest" => manifest(file, site),
            "index.html" => page(site),
            _ => respond(file, headers),
        });
    }
    let is_page = is_browser(headers) && !OF_PROGRAMS.iter().any(|it| path.starts_with(it));
    is_page.then(|| page(site))
}

/// The page of the app.
pub(crate) fn page(site: &Site) -> Response {
    page_with(site, &format!("<title>{}</title>", escape_html(&site.name)))
}

/// The page of the app with other elements in place of its title. It is short, and not compressed.
fn page_with(site: &Site, tags: &str) -> Response {
    const TITLE: &str = "the page has a title";
    let page = String::from_utf8_lossy(crate::bundle::index().bytes);
    let (before, rest) = page.split_once("<title>").expect(TITLE);
    let (_, behind) = rest.split_once("</title>").expect(TITLE);
    let name = format!(r#"<meta name="application-name" content="{}">"#, escape_html(&site.name));
    let page = [before, tags, &name, behind].concat();
    respond(crate::bundle::index(), &HeaderMap::new()).map(|_| Body::from(page))
}

/// The web app manifest, with the name under which the site is installed.
fn manifest(file: &'static BundledFile, site: &Site) -> Response {
    let mut manifest: Value = serde_json::from_slice(file.bytes).expect("the manifest is JSON");
    manifest["name"] = site.name.as_str().into();
    respond(file, &HeaderMap::new()).map(|_| Body::from(manifest.to_string()))
}

fn respond(file: &'static BundledFile, headers: &HeaderMap) -> Response {
    let accepts = headers.get(header::ACCEPT_ENCODING).and_then(|it| it.to_str().ok());
    let takes = |name: &str| accepts.is_some_and(|it| it.split(',').any(|it| it.trim() == name));
    let packed = [("br", file.brotli), ("gzip", file.gzip)];
    let packed =
        packed.into_iter().find_map(|(name, it)| Some((name, it.filter(|_| takes(name))?)));
    let mut response = Response::new(Body::from(packed.map_or(file.bytes, |it| it.1)));
    let headers = response.headers_mut();
    let mut set = |name, value: &'static str| {
        headers.insert(name, HeaderValue::from_static(value));
    };
    set(header::CONTENT_TYPE, file.media_type());
    set(header::VARY, "Accept-Encoding");
    set(header::CACHE_CONTROL, if file.is_immutable() { FOR_EVER } else { "no-cache" });
    if let Some((name, _)) = packed {
        set(header::CONTENT_ENCODING, name);
    }
    if file.media_type().starts_with("text/html") {
        set(header::CONTENT_SECURITY_POLICY, POLICY);
        set(header::REFERRER_POLICY, "same-origin");
    }
    response
}

// Previews of shared links: the pages of public posts and profiles have Open Graph tags (<https://ogp.me>).
//
// They are read as an anonymous caller, also for a visitor who is logged in. Content that this caller may not read gets
// the same page as missing content: the app without tags.

/// Longest wait for a preview. After it the page is served without: the app says itself that the cluster is slow.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Longest text of a tag, in characters. Messengers show about as much.
const TEXT_CHARS_MAX: usize = 200;

/// The preview that a messenger shows for a link.
#[derive(Debug)]
struct OpenGraphPreview {
    /// The value of `og:type`.
    kind: &'static str,
    title: String,
    description: Option<String>,
    /// The canonical path.
    path: String,
    picture: Option<OpenGraphPicture>,
}

/// The picture of a preview, by its path.
#[derive(Debug)]
enum OpenGraphPicture {
    Avatar(String),
    Attached { path: String, description: Option<String> },
}

/// Adds the pages of profiles and posts.
fn add(node: &mut Mount<'_>) {
    let outline = |name, what: &str| {
        let text = format!("Shows the web app at {what}, with Open Graph tags if it is public.");
        let outline = Outline::new(name, "gateway", &text).reply(200, "The app.", &["text/html"]);
        outline.required("path", "handle", "The handle of a user.")
    };
    let (profile, post) = ("ProfilePage", "PostPage");
    let of_post =
        outline(post, "a post").required("path", "post", "The id of a post of that user.");
    let of_profile = outline(profile, "a profile");
    for (name, path, outline) in
        [(profile, "/u/{handle}", of_profile), (post, "/u/{handle}/{post}", of_post)]
    {
        node.adapter(Adapter { name, method: MethodFilter::GET, path }, &Arc::new(()), serve);
        outline.add(&mut node.description, "get", path);
    }
}

/// Serves the page whatever `Accept` says: most crawlers send `*/*`.
async fn serve(_: Arc<()>, request: AdapterRequest, _: Body) -> Result<Response, Problem> {
    let headers = &request.head.headers;
    let pass = request.enter(Access::Anyone, Credentials::Public(headers)).await?;
    let (Some((handle, post)), Some(host)) = (subject(request.head.uri.path()), &request.peer.host)
    else {
        return Ok(page(&request.gateway.site));
    };
    let preview = pass.run(async |cx| OpenGraphPreview::read(&handle, post, &cx).await);
    match timeout(READ_TIMEOUT, preview).await {
        Ok(Ok(preview)) => {
            let scheme = if request.peer.is_secure { "https" } else { "http" };
            let tags = preview.tags(&request.gateway.site.name, &format!("{scheme}://{host}"));
            Ok(page_with(&request.gateway.site, &tags))
        }
        Ok(Err(_)) | Err(_) => Ok(page(&request.gateway.site)),
    }
}

/// The handle in a path, and the post if it names one. `None` for other pages, such as `/u/ann/followers`.
fn subject(path: &str) -> Option<(HandleName, Option<PostId>)> {
    let mut parts = path.strip_prefix("/u/")?.split('/');
    let handle = parts.next()?.parse().ok()?;
    Some((handle, parts.next().map(str::parse).transpose().ok()?))
}

impl OpenGraphPreview {
    async fn read(
        handle: &HandleName,
        post: Option<PostId>,
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let user = match cx.try_ask(handle, &FindOwner {}).await? {
            // The link to a post may be older than its author's handle.
            Err(_) if post.is_some() => cx.ask(handle, &FindHolder {}).await?.user,
            owner => owner?.user,
        };
        let UserProfile { handle, display_name, about, avatar, .. } =
            cx.ask(&user, &ReadProfile {}).await?;
        let profile = Self {
            kind: "profile",
            title: display_name.map_or(format!("@{handle}"), |it| format!("{it} (@{handle})")),
            description: about,
            path: format!("/u/{handle}"),
            picture: avatar.map(|it| OpenGraphPicture::Avatar(format!("/media/{user}/{it}/small"))),
        };
        let Some(post) = post else { return Ok(profile) };

        let of = PostRef { author: user, post };
        let view = read_post(of, cx).await?;
        let (description, picture) = match view.warning {
            Some(warning) => (warning, None),
            None => (view.body.clone(), first_picture(of, &view, cx).await?.or(profile.picture)),
        };
        let path = format!("{}/{}", profile.path, post.0);
        Ok(Self { kind: "article", description: Some(description), path, picture, ..profile })
    }

    /// The elements for the head of the page. `origin` is the site as the client has named it.
    fn tags(&self, site: &str, origin: &str) -> String {
        let (card, picture, alt) = match &self.picture {
            None => ("summary", None, None),
            Some(OpenGraphPicture::Avatar(path)) => ("summary", Some(path), None),
            Some(OpenGraphPicture::Attached { path, description }) => {
                ("summary_large_image", Some(path), description.as_deref())
            }
        };
        let (site, title) = (line(site), line(&self.title));
        let description = self.description.as_deref().map(line).filter(|it| !it.is_empty());
        let url = escape_html(&format!("{origin}{}", self.path));
        let mut tags = vec![
            format!("<title>{title} · {site}</title>"),
            format!(r#"<link rel="canonical" href="{url}">"#),
        ];
        let metas = [
            ("name", "description", description.clone()),
            ("name", "twitter:card", Some(card.to_owned())),
            ("property", "og:site_name", Some(site)),
            ("property", "og:type", Some(self.kind.to_owned())),
            ("property", "og:url", Some(url)),
            ("property", "og:title", Some(title)),
            ("property", "og:description", description),
            ("property", "og:image", picture.map(|path| escape_html(&format!("{origin}{path}")))),
            ("property", "og:image:alt", alt.map(line)),
        ];
        tags.extend(metas.into_iter().filter_map(|(key, name, content)| {
            Some(format!(r#"<meta {key}="{name}" content="{}">"#, content?))
        }));
        tags.join("\n")
    }
}

/// The first picture of a post, or the poster if that is a video.
async fn first_picture(
    of: PostRef,
    view: &PostView,
    cx: &RequestContext,
) -> Result<Option<OpenGraphPicture>, Problem> {
    let first = view.attachments.iter().find_map(|it| match it {
        Attachment::Files(files) => files.first(),
        Attachment::Poll(_) => None,
    });
    let Some(first) = first else { return Ok(None) };
    let path = if first.duration_ms.is_none() {
        Some(format!("/media/{}/{}/large", of.author, first.file.0))
    } else {
        // The post may outlive its video. Access to the poster is checked when it is fetched.
        let Ok(video) = cx.try_ask(&VideoId(first.file), &ReadVideo {}).await? else {
            return Ok(None);
        };
        let video = WatchedVideo::for_caller(video, FileAudience::Public, cx).await?;
        video.address.map(|it| format!("{it}poster.jpg"))
    };
    Ok(path.map(|path| OpenGraphPicture::Attached { path, description: first.description.clone() }))
}

/// A user's text as one short line of HTML. Direction marks are removed: they would turn round what follows.
fn line(text: &str) -> String {
    let words = text.split(|it: char| it.is_whitespace() || it.is_control());
    let words: Vec<&str> = words.filter(|it| !it.is_empty()).collect();
    let mut line = without_direction_controls(&words.join(" "));
    if let Some((end, _)) = line.char_indices().nth(TEXT_CHARS_MAX) {
        line.replace_range(end.., "…");
    }
    escape_html(&line)
}
