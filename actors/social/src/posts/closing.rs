//! Author entity: removal of the followers and posts of a deleted account.

use base::closing::go_on;
use entity::{Context, Handle, Never};

use crate::follows::api::{FollowerId, Unfollow};
use crate::posts::api::{Delete, PostId, RemoveAll, RemoveFollower, RemoveShare};
use crate::posts::lock::is_locked;
use crate::posts::{Archive, Author, CommentArchive, Followers, Locked, SharedPosts, TakenDown};

/// Most followers or shares removed by one command: each is told to several entities.
const PAGE: usize = 50;

/// Most posts removed by one command: each may be told to 30 tags and 50 mentioned accounts.
const POSTS_PAGE: usize = 10;

impl Handle<RemoveAll> for Author {
    fn handle(&mut self, all: RemoveAll, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        // Followers come first: then no feed has to be told of the posts.
        let followers = cx.scan_all::<Followers>(PAGE);
        for (follower, ()) in &followers {
            self.handle(RemoveFollower { follower: *follower }, cx)?;
            cx.send(&FollowerId(*follower), &Unfollow { user: cx.key().0 });
        }
        let posts = if followers.is_empty() { some_posts(cx) } else { Vec::new() };
        for post in &posts {
            self.handle(Delete { post: *post }, cx).expect("it was just read");
        }
        let shares = match (&followers[..], &posts[..]) {
            ([], []) => cx.scan_all::<SharedPosts>(PAGE),
            _ => Vec::new(),
        };
        for (post, _) in &shares {
            self.handle(RemoveShare { post: *post }, cx)?;
        }

        let had_some = !followers.is_empty() || !posts.is_empty() || !shares.is_empty();
        if !had_some && all.is_last && is_locked(cx) {
            cx.remove::<Locked>(&());
        }
        go_on(had_some, all.is_last, |is_last| RemoveAll { is_last }, cx);
        Ok(())
    }
}

/// Some of the posts that are left; comments when there are no others.
fn some_posts(cx: &Context<'_, Author>) -> Vec<PostId> {
    let mut posts = cx.scan_all::<Archive>(POSTS_PAGE);
    if posts.is_empty() {
        posts = cx.scan_all::<CommentArchive>(POSTS_PAGE);
    }
    if posts.is_empty() {
        posts = cx.scan_all::<TakenDown>(POSTS_PAGE);
    }
    posts.into_iter().map(|(post, _)| post).collect()
}
