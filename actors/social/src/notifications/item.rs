//! Items of an inbox: notices of one group, shown as one line.

use base::accounts::api::UserId;
use entity::{Id, Time, data};

use crate::notifications::api::{
    ACTORS_MAX, Category, Line, Notice, NotificationId, Subject, Withdraw,
};
use crate::notifications::delivery::NAMED_MAX;
use crate::notifications::names::digest;

/// A notification: what is new in a group since the user has read it last.
#[data]
pub struct Item {
    pub(super) notification: NotificationId,
    category: Category,
    /// Who has done it, the latest first: at most [`ACTORS_MAX`].
    actors: Vec<Actor>,
    /// How many others have.
    others: u32,
    /// How many notices are in it.
    notices: u32,
    /// Number of the first notice in it. Earlier ones of the group were read.
    pub(super) from: u64,
    /// The key of the notice that is shown.
    pub(super) shown: Id,
    subject: Option<Subject>,
    excerpt: String,
    link: Option<String>,
    at: Time,
    pub(super) is_read: bool,
}

/// A user who has done something, perhaps several times.
#[data]
#[derive(Copy)]
pub struct Actor {
    user: UserId,
    times: u32,
}

/// The key of a notice, as an inbox remembers it.
pub(super) fn key_of(category: &Category, key: &str) -> Id {
    digest(&["key", category.as_str(), key])
}

impl Item {
    /// The item of a group with one notice, which has a number in its inbox.
    pub fn new(notice: Notice, number: u64, at: Time) -> Self {
        let notification = NotificationId::of(&notice.category, &notice.group);
        let shown = key_of(&notice.category, &notice.key);
        let Notice { category, actor, subject, excerpt, link, .. } = notice;
        let actors = actor.map(|user| Actor { user, times: 1 }).into_iter().collect();
        let (others, notices, from, is_read) = (0, 1, number, false);
        Self {
            notification,
            category,
            actors,
            others,
            notices,
            from,
            shown,
            subject,
            excerpt,
            link,
            at,
            is_read,
        }
    }

    /// The group with another notice, which is shown from now on.
    #[must_use]
    pub fn with(self, notice: Notice, at: Time) -> Self {
        let latest = Self::new(notice, self.from, at);
        let (mut actors, mut others) = (self.actors, self.others);
        if let Some(Actor { user, .. }) = latest.actors.first().copied() {
            let known = actors.iter().position(|it| it.user == user).map(|it| actors.remove(it));
            actors.insert(0, Actor { user, times: known.map_or(0, |it| it.times) + 1 });
        }
        if actors.len() > ACTORS_MAX {
            actors.pop();
            others += 1;
        }
        Self { actors, others, notices: self.notices + 1, ..latest }
    }

    /// The group without a notice, which had a number in its inbox. `None` if nothing is left.
    pub fn without(mut self, withdrawn: &Withdraw, number: u64) -> Option<Self> {
        // An actor who was hidden since has left with all notices.
        let has_left = withdrawn.actor.is_some_and(|it| self.others == 0 && !self.names(it));
        if number < self.from || has_left {
            return Some(self);
        }
        self.notices -= 1;
        if self.notices == 0 {
            return None;
        }
        if let Some(user) = withdrawn.actor {
            match self.actors.iter_mut().find(|it| it.user == user) {
                Some(actor) => actor.times -= 1,
                None => self.others = self.others.saturating_sub(1),
            }
            self.actors.retain(|it| it.times > 0);
        }
        if self.shown == key_of(&withdrawn.category, &withdrawn.key) {
            self.excerpt.clear();
            self.link = None;
        }
        Some(self)
    }

    /// The group with one fewer or one more of the actors that it only counts. `None` if `user` is not among these.
    pub(super) fn recounted(self, user: UserId, is_suspended: bool) -> Option<Self> {
        let step = if is_suspended { -1 } else { 1 };
        let is_counted = (self.others > 0 || self.actors.len() == ACTORS_MAX) && !self.names(user);
        let others = self.others.checked_add_signed(step).filter(|_| is_counted)?;
        let notices = self.notices.checked_add_signed(step).filter(|it| *it > 0)?;
        Some(Self { others, notices, ..self })
    }

    /// The group with another excerpt for a notice, if it shows that one.
    pub(super) fn reworded(mut self, key: Id, excerpt: &str) -> Self {
        if self.quotes(key) {
            excerpt.clone_into(&mut self.excerpt);
        }
        self
    }

    /// Whether it shows the excerpt of a notice. That of a withdrawn one is empty.
    pub(super) fn quotes(&self, key: Id) -> bool {
        self.shown == key && !self.excerpt.is_empty()
    }

    /// The actors who are told apart, the latest first.
    pub(super) fn actors(&self) -> Vec<UserId> {
        self.actors.iter().map(|it| it.user).collect()
    }

    /// Whether a user is one of the actors who are told apart.
    pub(super) fn names(&self, user: UserId) -> bool {
        self.actors.iter().any(|it| it.user == user)
    }

    /// The group without all that one of its actors has done. `None` if nothing is left.
    pub fn without_actor(mut self, user: UserId) -> Option<Self> {
        let at = self.actors.iter().position(|it| it.user == user);
        let Some(at) = at else { return Some(self) };
        self.notices = self.notices.saturating_sub(self.actors.remove(at).times);
        if self.notices == 0 {
            return None;
        }
        // What is shown is by the latest actor.
        if at == 0 {
            self.excerpt.clear();
            self.link = None;
        }
        Some(self)
    }

    /// The notification as a list or a message shows it.
    pub fn line(&self) -> Line {
        let named = self.actors.iter().take(NAMED_MAX).map(|it| it.user).collect::<Vec<_>>();
        let others = u32::try_from(self.actors.len() - named.len()).unwrap_or(u32::MAX);
        Line {
            notification: self.notification,
            category: self.category.clone(),
            actors: named,
            others: self.others.saturating_add(others),
            subject: self.subject,
            excerpt: self.excerpt.clone(),
            link: self.link.clone(),
            at: self.at,
        }
    }
}
