//! The writer's changes of posts: publishing with polls and files, shares, edits, deletions and take-downs.

use actors::media::api::{
    AddFile, FileId, FileProcessingOutcome, FileUse, FileUses, FileView, LibraryId, NoteProcessed,
    Picture, ReadUses,
};
use actors::polls::api::{PollOrigin, ReadOrigin};
use actors::posts::api::{
    AuthorId, InspectPost, InspectedPost, RestorePost, TakeDownPost, Visibility,
};
use actors::reactions::api::{ReadPlace, ThreadPlace};
use entity::Id;
use serde_json::json;
use workload::Call;

use super::model::{ModelPost, TextId, UserIndex, VISIBILITIES, text};
use super::site::PostIds;
use super::writer::{PrivacyWriter, field, handle, parsed};

/// The choices for a new post. The default is a plain public one.
#[derive(Clone, Copy, Default)]
pub(super) struct PostChoices {
    /// The index of the post that it answers.
    pub(super) below: Option<usize>,
    pub(super) visibility: Option<&'static str>,
    pub(super) mentioned: Option<UserIndex>,
    pub(super) has_poll: bool,
    pub(super) file: Option<usize>,
}

impl PrivacyWriter<'_> {
    /// Publishes a post, or an answer to one that the author may read. It may mention a user, and have a poll and a file.
    pub(super) async fn publish(
        &mut self,
        author: UserIndex,
        other: UserIndex,
        below: Option<usize>,
    ) -> Result<(), String> {
        let below =
            below.filter(|it| !self.facts.posts[*it].is_gone && self.facts.answers(*it, author));
        let draft = PostChoices {
            below,
            visibility: self.chance.flips().then(|| *self.chance.pick(&VISIBILITIES)),
            mentioned: self.chance.flips().then_some(other),
            has_poll: self.chance.below(3) == 0,
            file: self.choose_file(author).await?,
        };
        self.publish_draft(author, draft).await.map(drop)
    }

    /// Publishes a post, and returns its index.
    pub(super) async fn publish_draft(
        &mut self,
        author: UserIndex,
        draft: PostChoices,
    ) -> Result<usize, String> {
        let PostChoices { below, visibility: given, mentioned, has_poll, file } = draft;
        let answered = below.map(|it| self.facts.posts[it].clone());
        let visibility = given.or(answered.as_ref().map(|it| self.facts.visibility(it)));
        let visibility = self.facts.narrowed(author, visibility.unwrap_or("public"));
        let (first, body) = self.body(author, mentioned);
        let opened = if has_poll { Some(self.open_poll(author).await?) } else { None };
        let (question, poll) = opened.unzip();
        let polls = poll.iter().map(|it| json!({ "poll": it }));
        let files = file.map(|it| json!({ "files": [file_id(it)] }));
        let attachments: Vec<_> = polls.chain(files).collect();
        let mut post = json!({ "body": body, "visibility": given, "attachments": attachments });
        if let Some(below) = below {
            let PostIds { author, post: id, .. } = &self.site.posts.borrow()[below];
            post["reply_to"] = json!({ "author": author, "post": id });
        }

        self.facts.posts.push(ModelPost {
            author,
            visibility,
            was_public: visibility == "public",
            is_addressed: visibility != "public",
            answered: answered.map(|it| it.author),
            below,
            texts: vec![first],
            poll: question,
            file,
            is_gone: false,
        });
        let post =
            field(&self.change(author, ("POST", "/v2/posts".into(), Some(post))).await?, "post");

        if let Some(poll) = &poll {
            let origin = Call::query(&parsed(poll), &ReadOrigin {});
            self.until(&origin, |it: PollOrigin| !it.posts.is_empty()).await?;
        }
        if let Some(file) = file {
            self.await_use(file, FileUse::Post(parsed(&post))).await?;
        }
        self.await_thread(&post, visibility).await?;
        self.site.posts.borrow_mut().push(PostIds { author: self.id(author), post, poll });
        Ok(self.facts.posts.len() - 1)
    }

    /// Locks an account, or unlocks it, and waits until its posts and their threads know.
    pub(super) async fn lock_or_unlock(&mut self, user: UserIndex) -> Result<(), String> {
        let own = self.facts.posts.iter().enumerate().filter(|(index, it)| {
            let is_stored = !it.is_gone || self.facts.taken_down == Some(*index);
            it.author == user && it.visibility == "public" && is_stored
        });
        let own: Vec<_> = own.map(|it| self.site.posts.borrow()[it.0].post.clone()).collect();
        // Without a post to query, the writer could not detect when the change has arrived.
        let Some(first) = own.first() else { return Ok(()) };
        let is_locked = self.facts.locked.insert(user) || !self.facts.locked.remove(&user);
        let profile = json!({ "is_locked": is_locked });
        self.change(user, ("PATCH", "/v2/me/profile".into(), Some(profile))).await?;

        let inspect = Call::query(&AuthorId(self.id(user)), &InspectPost { post: parsed(first) });
        let has_arrived =
            |it: InspectedPost| (it.post.visibility == Visibility::Public) != is_locked;
        self.until(&inspect, has_arrived).await?;
        for post in &own {
            self.await_thread(post, self.facts.narrowed(user, "public")).await?;
        }
        Ok(())
    }

    /// Gives a post the next smaller audience.
    pub(super) async fn narrow(&mut self, post: usize) -> Result<(), String> {
        let ModelPost { author, below, visibility, .. } = self.facts.posts[post];
        if visibility == "mentioned" || below.is_some_and(|it| !self.facts.answers(it, author)) {
            return Ok(());
        }
        let visibility = if visibility == "public" { "followers" } else { "mentioned" };
        (self.facts.posts[post].visibility, self.facts.posts[post].is_addressed) =
            (visibility, true);
        let id = self.site.posts.borrow()[post].post.clone();
        let change = json!({ "visibility": visibility });
        self.change(author, ("PATCH", format!("/v2/posts/{id}"), Some(change))).await?;
        self.await_thread(&id, visibility).await
    }

    /// Waits until the thread of a post knows whether it is public.
    async fn await_thread(&mut self, post: &str, visibility: &str) -> Result<(), String> {
        let is_known = |it: ThreadPlace| it.is_restricted == (visibility != "public");
        self.until(&Call::query(&parsed(post), &ReadPlace {}), is_known).await
    }

    /// Shares a public post of another user, or takes the share back.
    pub(super) async fn share(&mut self, user: UserIndex) -> Result<(), String> {
        let shareable = self.facts.posts.iter().enumerate().filter(|(_, it)| {
            it.author != user && self.facts.visibility(it) == "public" && self.facts.reads(it, user)
        });
        let shareable: Vec<usize> = shareable.map(|(post, _)| post).collect();
        if shareable.is_empty() {
            return Ok(());
        }
        let post = *self.chance.pick(&shareable);
        let path = self.site.posts.borrow()[post].path() + "/reactions/share";
        let request = if self.facts.shares.remove(&(user, post)) {
            ("DELETE", path, None)
        } else {
            self.facts.shares.insert((user, post));
            ("PUT", path, Some(json!({})))
        };
        self.change(user, request).await.map(drop)
    }

    pub(super) async fn edit(
        &mut self,
        post: usize,
        mentioned: Option<UserIndex>,
    ) -> Result<(), String> {
        let ModelPost { author, below, .. } = self.facts.posts[post];
        if below.is_some_and(|it| !self.facts.answers(it, author)) {
            return Ok(());
        }
        let (next, body) = self.body(author, mentioned);
        self.facts.posts[post].texts.push(next);
        self.facts.posts[post].visibility = self.facts.visibility(&self.facts.posts[post]);
        let path = format!("/v2/posts/{}", self.site.posts.borrow()[post].post);
        self.change(author, ("PATCH", path, Some(json!({ "body": body })))).await.map(drop)
    }

    pub(super) async fn delete(&mut self, post: usize) -> Result<(), String> {
        self.facts.posts[post].is_gone = true;
        let path = format!("/v2/posts/{}", self.site.posts.borrow()[post].post);
        self.change(self.facts.posts[post].author, ("DELETE", path, None)).await.map(drop)
    }

    /// Takes a post down, or restores the one that is taken down.
    pub(super) async fn take_down_or_restore(&mut self, live: usize) -> Result<(), String> {
        let post = self.facts.taken_down.unwrap_or(live);
        let PostIds { author, post: id, .. } = self.site.posts.borrow()[post].clone();
        self.facts.posts[post].is_gone = post == live;
        self.facts.taken_down = (post == live).then_some(post);
        self.begin();
        let call = if post == live {
            Call::command(&AuthorId(author), &TakeDownPost { post: parsed(&id) })
        } else {
            Call::command(&AuthorId(author), &RestorePost { post: parsed(&id) })
        };
        self.until(&call, |(): ()| true).await
    }

    /// Opens a poll: its question and its id.
    async fn open_poll(&mut self, owner: UserIndex) -> Result<(TextId, String), String> {
        let question = self.text();
        self.facts.polls.insert((owner, question));
        let open =
            json!({ "question": text(question), "choices": ["a", "b"], "lasting_seconds": 3_600 });
        let opened = self.change(owner, ("POST", "/v2/polls".into(), Some(open))).await?;
        Ok((question, field(&opened, "poll")))
    }

    /// No file, one that an earlier post shows, or a new one.
    async fn choose_file(&mut self, owner: UserIndex) -> Result<Option<usize>, String> {
        match self.chance.below(6) {
            0 | 1 => self.add_file(owner).await.map(Some),
            2 => Ok(self.facts.files.iter().rposition(|it| *it == owner)),
            _ => Ok(None),
        }
    }

    /// Adds a file, and returns its index. It has no bytes: the access rule needs none.
    pub(super) async fn add_file(&mut self, owner: UserIndex) -> Result<usize, String> {
        let (library, file) = (LibraryId(self.id(owner)), file_id(self.facts.files.len()));
        self.facts.files.push(owner);
        let (name, content_type) = ("a.png".to_owned(), "image/png".to_owned());
        let add = Call::command(&library, &AddFile { file, name, content_type, bytes: 7 });
        self.until(&add, |_: FileView| true).await?;
        let blurhash = "000000".to_owned();
        let picture =
            Picture { width: 64, height: 64, blurhash, is_animated: false, is_opaque: true };
        let ready = NoteProcessed { file, outcome: FileProcessingOutcome::Ready(Some(picture)) };
        self.until(&Call::command(&library, &ready), |(): ()| true).await?;
        Ok(self.facts.files.len() - 1)
    }

    /// Waits until the library knows a use of a file, and then lets readers request the file.
    async fn await_use(&mut self, index: usize, by: FileUse) -> Result<(), String> {
        let (owner, file) = (self.id(self.facts.files[index]), file_id(index));
        let is_known = |it: FileUses| matches!(it, FileUses::Attached(uses) if uses.contains(&by));
        self.until(&Call::query(&LibraryId(owner), &ReadUses { file }), is_known).await?;
        let mut files = self.site.files.borrow_mut();
        if index == files.len() {
            files.push(format!("/v2/users/{owner}/files/{file}/address?width=32"));
        }
        Ok(())
    }

    /// A new text that may mention another user, and the body that contains it.
    fn body(
        &mut self,
        author: UserIndex,
        other: Option<UserIndex>,
    ) -> ((TextId, Option<UserIndex>), String) {
        let mentioned = other.filter(|it| *it != author && !self.facts.is_blocked(author, *it));
        let next = self.text();
        let mention = mentioned.map_or_default(|it| format!(" @{}", handle(it)));
        ((next, mentioned), text(next) + &mention)
    }
}

fn file_id(index: usize) -> FileId {
    FileId(Id(1 + index as u128))
}
