//! The job of a preview: the start of a page, and its picture, encoded anew.

use std::sync::Arc;

use bytes::Bytes;
use crawler::crawls::api::Validators;
use crawler::previews::api::{PICTURE_BYTES_MAX, PreviewJob, PreviewPicture, StorePreview};
use gateway::picture_memory::PictureMemory;
use images::{Output, Picture, Shape, decoding_bytes};
use job_runner::{Failure, Job, JobHandle};
use tokio::task::spawn_blocking;
use web_pages::normalize;

use crate::batch::call;
use crate::fetcher::{BODY_BYTES_MAX, Fetch, Fetcher, REDIRECTS_MAX};

/// Most of a page that is read, in bytes. Some have a megabyte of scripts before their title.
const PAGE_BYTES_MAX: usize = 2 << 20;

/// Widths of the picture in pixels: the first that is small enough counts.
const WIDTHS: [u32; 3] = [640, 400, 200];

/// A page that fails has no preview. Its URL is in no log: it may come from a private message.
pub(crate) async fn run(
    fetcher: Arc<Fetcher>,
    memory: PictureMemory,
    job: Job,
    handle: JobHandle,
) -> Result<(), Failure> {
    let PreviewJob { preview, url } = job.read()?;
    call(handle.client(), &preview, &fetch(&fetcher, &memory, &url).await.unwrap_or_default()).await
}

async fn fetch(fetcher: &Fetcher, memory: &PictureMemory, url: &str) -> Option<StorePreview> {
    let fetch = follow(fetcher, url, PAGE_BYTES_MAX).await?;
    let page = fetch.read(&fetch.content().ok()?).await.ok()?;
    let picture = match page.picture {
        Some(url) => picture(fetcher, memory, &url).await,
        None => None,
    };
    Some(StorePreview { title: page.title, description: page.description, picture })
}

async fn picture(fetcher: &Fetcher, memory: &PictureMemory, url: &str) -> Option<PreviewPicture> {
    let fetch = follow(fetcher, url, BODY_BYTES_MAX).await.filter(|it| !it.is_truncated)?;
    let file = spawn_blocking(move || fetch.content().ok().map(|it| Bytes::from(it.into_owned())))
        .await
        .ok()??;
    let _reserved = memory.reserve(file.clone(), decoding_bytes).await.ok()?;
    let encode = move || {
        let picture = Picture::read(&file).ok()?.into_still();
        let mut sizes = WIDTHS
            .into_iter()
            .filter_map(|width| picture.render(Shape::Within { width }, Output::Webp).ok());
        sizes.find(|it| it.len() <= PICTURE_BYTES_MAX).map(PreviewPicture)
    };
    spawn_blocking(encode).await.ok()?
}

/// The successful response at the end of some redirects.
async fn follow(fetcher: &Fetcher, url: &str, bytes_max: usize) -> Option<Fetch> {
    let mut url = normalize(url, None)?;
    for _ in 0..=REDIRECTS_MAX {
        let fetch = fetcher.get(&url, &Validators::default(), bytes_max).await.ok()?;
        match fetch.redirect() {
            Some(next) => url = next,
            None => return fetch.head.status.is_success().then_some(fetch),
        }
    }
    None
}
