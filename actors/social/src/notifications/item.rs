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
    /// What there is of a group with one notice, which has a number in its inbox.
    pub(super) fn new(notice: Notice, number: u64, at: Time) -> Self {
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
    pub(super) fn with(self, notice: Notice, at: Time) -> Self {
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
    pub(super) fn without(mut self, withdrawn: &Withdraw, number: u64) -> Option<Self> {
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
    pub(super) fn without_actor(mut self, user: UserId) -> Option<Self> {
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
    pub(super) fn line(&self) -> Line {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn comment(number: u64, user: u128) -> Notice {
        let notice = Notice::new("comment", format!("c{number}"));
        let excerpt = format!("text {number}");
        Notice { group: "post".into(), actor: Some(UserId(Id(user))), excerpt, ..notice }
    }

    /// A group with a notice of each of these users, in order.
    fn group(users: &[u128]) -> Item {
        let mut notices = (1..).zip(users).map(|(number, user)| comment(number, *user));
        let first = Item::new(notices.next().expect("one at least"), 1, Time(0));
        notices.fold(first, |item, notice| item.with(notice, Time(1)))
    }

    /// Who is named, how many others there are, and what the user reads.
    fn shown(item: &Item) -> (Vec<u128>, u32, String) {
        let line = item.line();
        (line.actors.iter().map(|it| it.0.0).collect(), line.others, line.excerpt)
    }

    #[test]
    fn a_group_names_the_latest_and_counts_the_others() {
        let many: Vec<u128> = (1..=70).collect();
        let cases: [(&[u128], &[u128], u32, &str); 6] = [
            (&[1], &[1], 0, "text 1"),
            (&[1, 2], &[2, 1], 0, "text 2"),
            (&[1, 2, 3, 4, 5], &[5, 4, 3], 2, "text 5"),
            (&[1, 1, 1], &[1], 0, "text 3"),
            (&[1, 2, 3, 4, 1], &[1, 4, 3], 1, "text 5"),
            (&many, &[70, 69, 68], 67, "text 70"),
        ];
        for (users, named, others, text) in cases {
            let expected = (named.to_vec(), others, text.to_owned());
            assert_eq!(shown(&group(users)), expected, "{users:?}");
        }
    }

    #[test]
    fn what_is_taken_back_leaves_the_group() {
        let many: Vec<u128> = (1..=70).collect();
        // The users of a group, the notice that is taken back, and what is left.
        let left = |named: &[u128], others: u32, text: &str| {
            Some((named.to_vec(), others, text.to_owned()))
        };
        let cases: [(&[u128], u64, _); 6] = [
            (&[1], 1, None),
            (&[1, 2], 1, left(&[2], 0, "text 2")),
            (&[1, 2], 2, left(&[1], 0, "")),
            (&[1, 1], 1, left(&[1], 0, "text 2")),
            (&[1, 2, 3, 4, 5], 4, left(&[5, 3, 2], 1, "text 5")),
            (&many, 1, left(&[70, 69, 68], 66, "text 70")),
        ];
        for (users, number, expected) in cases {
            let user = users[usize::try_from(number).expect("small") - 1];
            let left = group(users).without(&comment(number, user).withdrawn(), number);
            assert_eq!(left.as_ref().map(shown), expected, "{users:?} without {number}");
        }
    }

    #[test]
    fn hidden_actors_leave_the_group() {
        // The users of a group, who is hidden, and what is left.
        let left = |named: &[u128], text: &str| Some((named.to_vec(), 0, text.to_owned()));
        let cases: [(&[u128], u128, _); 5] = [
            (&[1], 1, None),
            (&[1, 1], 1, None),
            (&[1, 2, 1], 1, left(&[2], "")),
            (&[1, 2], 1, left(&[2], "text 2")),
            (&[1, 2], 3, left(&[2, 1], "text 2")),
        ];
        for (users, hidden, expected) in cases {
            let left = group(users).without_actor(UserId(Id(hidden)));
            assert_eq!(left.as_ref().map(shown), expected, "{users:?} without {hidden}");
            // What they take back later is gone already.
            let late = left.clone().and_then(|it| it.without(&comment(1, hidden).withdrawn(), 1));
            assert_eq!(late, left, "{users:?} without {hidden}, late");
        }
    }

    #[test]
    fn what_was_read_before_stays_out() {
        let item = Item::new(comment(7, 1), 7, Time(0));
        assert_eq!(item.clone().without(&comment(6, 1).withdrawn(), 6), Some(item));
    }
}
