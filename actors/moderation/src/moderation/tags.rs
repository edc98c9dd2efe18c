//! Barring of hashtags by moderators. The desk logs each decision, and the service of posts carries it out.

use base::page::{PageLimit, page};
use entity::{
    Answer, Handle, Never, Operating, Operation, ProblemClass, Refusal, Stop, Table, Time, data,
};
use social::posts::api::{BarTag, TagName};

use crate::moderation::access::{authorize, problems};
use crate::moderation::actions::check_note;
use crate::moderation::api::{ActionError, COMMENT_CHARS_MAX, DeskId, LoggedChange};
use crate::moderation::desk::{Actor, Cx, Desk};

/// Bars a hashtag: it does not trend, is not suggested, and its page is empty. Its posts stay. For moderators. A repeat
/// changes nothing.
#[data]
pub struct BarHashtag {
    /// The hashtag.
    pub tag: TagName,
    /// The reason, for the log: at most 500 characters.
    #[serde(default)]
    #[schemars(length(max = COMMENT_CHARS_MAX))]
    pub note: String,
}

/// Lifts the bar of a hashtag. For moderators. A repeat changes nothing.
#[data]
pub struct UnbarHashtag {
    /// The hashtag.
    pub tag: TagName,
}

/// Lists the barred hashtags in alphabetical order. For moderators.
#[data]
pub struct ListBarredHashtags {
    /// The `next` of the page before; the first page when not given.
    pub cursor: Option<TagName>,
    /// Most hashtags wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some barred hashtags.
#[data]
pub struct BarredHashtagPage {
    /// At most as many as wanted.
    pub items: Vec<BarredHashtag>,
    /// The cursor of the next page, if there is one.
    pub next: Option<TagName>,
}

/// A barred hashtag.
#[data]
pub struct BarredHashtag {
    /// The hashtag.
    pub tag: TagName,
    /// What the moderator wrote, at most 500 characters.
    pub note: String,
    /// When it was barred.
    pub created_at: Time,
}

/// The barred hashtags with the reasons.
pub(super) enum Bars {}

impl Table for Bars {
    const NAME: &'static str = "bars";
    const TAG: u8 = 13;
    type Key = TagName;
    type Row = BarredHashtag;
}

impl Operation for BarHashtag {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        problems(ActionError::PROBLEMS)
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        authorize(cx)?;
        Ok(cx.call(&DeskId::ONLY, self)??)
    }
}

impl Operation for UnbarHashtag {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        BarHashtag::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        authorize(cx)?;
        Ok(cx.call(&DeskId::ONLY, self)??)
    }
}

impl Operation for ListBarredHashtags {
    type Reply = BarredHashtagPage;

    fn problems() -> Vec<ProblemClass> {
        problems(&[])
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<BarredHashtagPage, Stop> {
        authorize(cx)?;
        Ok(cx.ask(&DeskId::ONLY, self)??)
    }
}

impl Handle<BarHashtag> for Desk {
    fn handle(&mut self, bar: BarHashtag, cx: &mut Cx<'_>) -> Result<(), ActionError> {
        let BarHashtag { tag, note } = bar;
        let actor = Actor::of(cx).ok_or(ActionError::NoModerator)?;
        check_note(&note)?;
        if cx.get::<Bars>(&tag).is_some() {
            return Ok(());
        }

        let row = BarredHashtag { tag: tag.clone(), note, created_at: cx.now() };
        cx.put::<Bars>(&tag, &row);
        actor.log(LoggedChange::TagBarred(row.tag), None, row.note, cx);
        cx.send(&tag, &BarTag { is_barred: true });
        Ok(())
    }
}

impl Handle<UnbarHashtag> for Desk {
    fn handle(&mut self, unbar: UnbarHashtag, cx: &mut Cx<'_>) -> Result<(), ActionError> {
        let actor = Actor::of(cx).ok_or(ActionError::NoModerator)?;
        let Some(row) = cx.get::<Bars>(&unbar.tag) else { return Ok(()) };

        cx.remove::<Bars>(&unbar.tag);
        actor.log(LoggedChange::TagUnbarred(row.tag), None, String::new(), cx);
        cx.send(&unbar.tag, &BarTag { is_barred: false });
        Ok(())
    }
}

impl Answer<ListBarredHashtags> for Desk {
    fn answer(&self, asked: ListBarredHashtags, cx: &Cx<'_>) -> Result<BarredHashtagPage, Never> {
        let limit = asked.limit.items();
        let mut rows = match &asked.cursor {
            Some(cursor) => cx.scan::<Bars>(cursor, limit + 2),
            None => cx.scan_all::<Bars>(limit + 1),
        };
        rows.retain(|(tag, _)| Some(tag) != asked.cursor.as_ref());
        let (rows, next) = page(rows, limit);
        Ok(BarredHashtagPage { items: rows.into_iter().map(|it| it.1).collect(), next })
    }
}
