//! Previews of shared links: the pages of public posts and profiles have Open Graph tags (<https://ogp.me>).
//!
//! They are read as an anonymous caller, also for a visitor who is logged in. What that caller may not read gets the
//! same page as what does not exist: the app without tags.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use axum::routing::MethodFilter;
use base::accounts::api::{FindHolder, FindOwner, HandleName, ReadProfile, UserProfile};
use base::text::{escape_html, without_direction_controls};
use entity::route::Access;
use entity::{Operating, Problem, Stop};
use files::media::api::FileAudience;
use files::videos::api::{ReadVideo, VideoId, WatchedVideo};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::admission::Credentials;
use gateway::outline::Outline;
use gateway::part::Mount;
use social::posts::api::{Attachment, PostId, PostRef, PostView, read_post};
use tokio::time::timeout;

use crate::app;

/// Longest wait for a preview. After it the page is served without: the app says itself that the cluster is slow.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// Longest text of a tag, in characters. Messengers show about as much.
const TEXT_CHARS_MAX: usize = 200;

/// What a messenger shows of a link.
#[derive(Debug)]
struct Preview {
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
pub(crate) fn add(node: &mut Mount<'_>) {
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
        return Ok(app::page(&request.gateway.site));
    };
    match timeout(READ_TIMEOUT, pass.run(|cx| Preview::read(&handle, post, cx))).await {
        Ok(Ok(preview)) => {
            let scheme = if request.peer.is_secure { "https" } else { "http" };
            let tags = preview.tags(&request.gateway.site.name, &format!("{scheme}://{host}"));
            Ok(app::page_with(&request.gateway.site, &tags))
        }
        Ok(Err(_)) | Err(_) => Ok(app::page(&request.gateway.site)),
    }
}

/// The handle in a path, and the post if it names one. `None` for other pages, such as `/u/ann/followers`.
fn subject(path: &str) -> Option<(HandleName, Option<PostId>)> {
    let mut parts = path.strip_prefix("/u/")?.split('/');
    let handle = parts.next()?.parse().ok()?;
    Some((handle, parts.next().map(str::parse).transpose().ok()?))
}

impl Preview {
    fn read(
        handle: &HandleName,
        post: Option<PostId>,
        cx: &mut Operating<'_>,
    ) -> Result<Self, Stop> {
        let user = match cx.ask(handle, &FindOwner {})? {
            // The link to a post may be older than its author's handle.
            Err(_) if post.is_some() => cx.ask(handle, &FindHolder {})??.user,
            owner => owner?.user,
        };
        let UserProfile { handle, display_name, about, avatar, .. } =
            cx.ask(&user, &ReadProfile {})??;
        let profile = Self {
            kind: "profile",
            title: display_name.map_or(format!("@{handle}"), |it| format!("{it} (@{handle})")),
            description: about,
            path: format!("/u/{handle}"),
            picture: avatar.map(|it| OpenGraphPicture::Avatar(format!("/media/{user}/{it}/small"))),
        };
        let Some(post) = post else { return Ok(profile) };

        let of = PostRef { author: user, post };
        let view = read_post(of, cx)?;
        let (description, picture) = match view.warning {
            Some(warning) => (warning, None),
            None => (view.body.clone(), first_picture(of, &view, cx)?.or(profile.picture)),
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
fn first_picture(
    of: PostRef,
    view: &PostView,
    cx: &mut Operating<'_>,
) -> Result<Option<OpenGraphPicture>, Stop> {
    let first = view.attachments.iter().find_map(|it| match it {
        Attachment::Files(files) => files.first(),
        Attachment::Poll(_) => None,
    });
    let Some(first) = first else { return Ok(None) };
    let path = if first.duration_ms.is_none() {
        Some(format!("/media/{}/{}/large", of.author, first.file.0))
    } else {
        // The post may outlive its video. Access to the poster is checked when it is fetched.
        let Ok(video) = cx.ask(&VideoId(first.file), &ReadVideo {})? else { return Ok(None) };
        let video = WatchedVideo::for_caller(video, FileAudience::Public, cx)?;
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
