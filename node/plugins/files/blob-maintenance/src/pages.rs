//! Blobs of a store in pages, each of one account: a storage is queried one page at a time.

use std::io;
use std::pin::Pin;

use blobs::store::FoundBlob;
use futures::stream::{BoxStream, Stream, StreamExt, TryStreamExt, try_unfold};

/// Most blobs of a page.
const PAGE: usize = 500;

/// Puts blobs into pages. None is empty.
pub(crate) fn pages(
    found: BoxStream<'static, io::Result<FoundBlob>>,
) -> impl Stream<Item = io::Result<Vec<FoundBlob>>> {
    try_unfold(found.peekable(), async |mut found| {
        let mut page: Vec<FoundBlob> = Vec::new();
        while page.len() < PAGE
            && let Some(next) = Pin::new(&mut found).peek().await
        {
            let is_other =
                |next: &FoundBlob| page.first().is_some_and(|it| it.name.owner != next.name.owner);
            if next.as_ref().is_ok_and(is_other) {
                break;
            }
            page.extend(found.try_next().await?);
        }
        Ok((!page.is_empty()).then_some((page, found)))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use entity::Id;
    use futures::stream::iter;

    use super::*;
    use blobs::store::BlobName;

    #[tokio::test]
    async fn a_page_has_blobs_of_one_account() {
        let found = |owner, blob| {
            let name = BlobName { owner: Id(owner), blob: Id(blob) };
            FoundBlob { name, bytes: 1, age: Duration::ZERO }
        };
        let many = (0..=PAGE as u128).map(move |blob| found(3, blob));
        let all = [found(1, 1), found(1, 2), found(2, 1)].into_iter().chain(many).map(Ok);
        let pages: Vec<_> = pages(iter(all).boxed()).try_collect().await.unwrap();
        let counts: Vec<_> = pages.iter().map(|it| (it[0].name.owner.0, it.len())).collect();
        assert_eq!(counts, [(1, 2), (2, 1), (3, PAGE), (3, 1)]);

        let broken = iter([Ok(found(1, 1)), Err(io::ErrorKind::TimedOut.into())]).boxed();
        let read: io::Result<Vec<_>> = super::pages(broken).try_collect().await;
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
