//! The oracle: what users have done, and who may therefore see what. It shares no code with the services.

use std::collections::BTreeSet;

/// A user, by index. The first one owns the conversation.
pub(super) type UserIndex = usize;

/// A text that was written once. It is sent as [`text`].
pub(super) type TextId = u32;

/// Information that a user may or may not see.
#[derive(Clone, Copy, Debug)]
pub(super) enum ProtectedItem {
    /// A text of a post, a poll or a message.
    Text(TextId),
    /// The comments and counts of a post, by its index.
    Thread(usize),
    /// The existence of a comment, by its index.
    Comment(usize),
    /// The card of a post within a thread, by its index.
    Listed(usize),
    /// A comment count that a post has had.
    Count { post: usize, comments: u64 },
    /// A file, by its index.
    File(usize),
    /// A user's activity.
    Activity(UserIndex),
}

/// The visibilities of a post, as the API names them.
pub(super) const VISIBILITIES: [&str; 3] = ["public", "followers", "mentioned"];

#[derive(Clone, Debug, Default)]
pub(super) struct PrivacyModel {
    /// (follower, author)
    pub(super) follows: BTreeSet<(UserIndex, UserIndex)>,
    /// Both ways.
    pub(super) blocks: BTreeSet<(UserIndex, UserIndex)>,
    /// The accounts whose public posts are for followers.
    pub(super) locked: BTreeSet<UserIndex>,
    pub(super) posts: Vec<ModelPost>,
    /// The index of the post that is taken down and will be restored.
    pub(super) taken_down: Option<usize>,
    /// (user, index of the post). Sharing does not widen the audience.
    pub(super) shares: BTreeSet<(UserIndex, usize)>,
    /// The owner of each file.
    pub(super) files: Vec<UserIndex>,
    /// The owner and the question of each poll.
    pub(super) polls: BTreeSet<(UserIndex, TextId)>,
    /// Users banned from the conversation.
    pub(super) banned: BTreeSet<UserIndex>,
    /// The messages of the conversation: author, and the text unless it is deleted.
    pub(super) messages: Vec<(UserIndex, Option<TextId>)>,
}

#[derive(Clone, Debug)]
pub(super) struct ModelPost {
    pub(super) author: UserIndex,
    /// Its visibility, unless its author is locked.
    pub(super) visibility: &'static str,
    /// Whether it was published for everyone, so that all may know that it exists.
    pub(super) was_public: bool,
    /// Whether the author of the parent post may read it, whatever its visibility.
    pub(super) is_addressed: bool,
    /// The author of the post that it answers.
    pub(super) answered: Option<UserIndex>,
    /// The index of that post.
    pub(super) below: Option<usize>,
    /// Its texts, the current one last, each with the user whom it mentions.
    pub(super) texts: Vec<(TextId, Option<UserIndex>)>,
    /// The question of its poll.
    pub(super) poll: Option<TextId>,
    /// The index of its file.
    pub(super) file: Option<usize>,
    /// Whether it is deleted or taken down.
    pub(super) is_gone: bool,
}

impl PrivacyModel {
    /// Whether a user may see something.
    pub(super) fn allows(&self, reader: UserIndex, secret: ProtectedItem) -> bool {
        match secret {
            ProtectedItem::Text(text) => {
                // Users' own texts stay in their export.
                let is_own = self.polls.contains(&(reader, text))
                    || self.messages.contains(&(reader, Some(text)));
                let is_message = self
                    .messages
                    .iter()
                    .any(|(author, it)| *it == Some(text) && !self.is_blocked(reader, *author));
                is_own
                    || is_message && !self.banned.contains(&reader)
                    || self.posts.iter().any(|it| self.shows(it, text, reader))
            }
            ProtectedItem::Thread(post) => self.posts.get(post).is_some_and(|it| {
                let is_open = self.visibility(it) == "public"
                    || it.is_gone && it.was_public
                    || it.author == reader;
                self.reads(it, reader) || is_open && !self.is_blocked(reader, it.author)
            }),
            ProtectedItem::Comment(post) => self.posts.get(post).is_some_and(|it| {
                let is_party = it.author == reader || it.answered == Some(reader);
                it.was_public || is_party || self.reads(it, reader)
            }),
            ProtectedItem::Listed(post) => self.posts.get(post).is_some_and(|it| {
                it.answered.is_none_or(|answered| !self.is_blocked(it.author, answered))
            }),
            // The history of a channel has counts from before a deletion.
            ProtectedItem::Count { post, comments } => {
                let is_known = |it: &&ModelPost| it.was_public || self.reads(it, reader);
                comments <= self.comments(post).filter(is_known).count() as u64
            }
            ProtectedItem::File(file) => {
                self.files.get(file) == Some(&reader)
                    || self.posts.iter().any(|it| it.file == Some(file) && self.reads(it, reader))
            }
            ProtectedItem::Activity(user) => !self.is_blocked(reader, user),
        }
    }

    /// Whether a user's export may have something besides what [`Self::allows`]: an own post that is taken down.
    pub(super) fn exports(&self, reader: UserIndex, secret: ProtectedItem) -> bool {
        let (ProtectedItem::Text(text), Some(post)) = (secret, self.taken_down) else {
            return false;
        };
        let post = &self.posts[post];
        post.author == reader && post.texts.last().is_some_and(|it| it.0 == text)
    }

    /// The effective visibility of a post.
    pub(super) fn visibility(&self, post: &ModelPost) -> &'static str {
        self.narrowed(post.author, post.visibility)
    }

    /// Narrows `public` to `followers` if the author is locked.
    pub(super) fn narrowed(&self, author: UserIndex, visibility: &'static str) -> &'static str {
        if visibility == "public" && self.locked.contains(&author) {
            "followers"
        } else {
            visibility
        }
    }

    /// Whether a user may read the current text of a post.
    pub(super) fn reads(&self, post: &ModelPost, reader: UserIndex) -> bool {
        !post.is_gone && self.is_for(post, post.texts.len() - 1, reader)
    }

    /// Whether a user may write an answer to a post, or edit one.
    pub(super) fn answers(&self, post: usize, user: UserIndex) -> bool {
        let (post, mut root) = (&self.posts[post], &self.posts[post]);
        while let Some(above) = root.below {
            root = &self.posts[above];
        }
        let is_blocked = [post, root].iter().any(|it| self.is_blocked(user, it.author));
        !is_blocked && (post.is_gone || self.reads(post, user))
    }

    /// The comments on a post, with those that are gone.
    pub(super) fn comments(&self, post: usize) -> impl Iterator<Item = &ModelPost> {
        self.posts.iter().filter(move |it| it.below == Some(post))
    }

    pub(super) fn is_blocked(&self, one: UserIndex, other: UserIndex) -> bool {
        self.blocks.contains(&(one, other))
    }

    /// Whether a text is one of a post, and the user may read it there: it and all later ones are for the user.
    fn shows(&self, post: &ModelPost, text: TextId, reader: UserIndex) -> bool {
        if post.poll == Some(text) {
            return self.reads(post, reader);
        }
        let edit = post.texts.iter().position(|(it, _)| *it == text).filter(|_| !post.is_gone);
        edit.is_some_and(|edit| (edit..post.texts.len()).all(|it| self.is_for(post, it, reader)))
    }

    fn is_for(&self, post: &ModelPost, edit: usize, reader: UserIndex) -> bool {
        let answered = post.answered.filter(|_| post.is_addressed);
        let is_named = [Some(post.author), answered, post.texts[edit].1].contains(&Some(reader));
        let is_follower = self.follows.contains(&(reader, post.author));
        let visibility = self.visibility(post);
        let is_admitted = visibility == "public" || visibility == "followers" && is_follower;
        (is_named || is_admitted) && !self.is_blocked(reader, post.author)
    }
}

/// A text as it is written. No id or number looks like it.
pub(super) fn text(text: TextId) -> String {
    format!("~{text}~")
}
