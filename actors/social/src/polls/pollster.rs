//! One user's polls.

use base::suspension::Suspension;
use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, data};

use crate::polls::api::{
    MY_POLLS_MAX, MyPolls, NoteOpened, NoteVoted, PollId, PollList, Pollsters,
};

/// A user as the owner of polls and as a voter; all of it is in tables.
#[data]
#[derive(Default)]
pub struct Pollster {}

impl Entity for Pollster {
    const INSPECTION: entity::Inspection = entity::Inspection::Restricted;
    type Kind = Pollsters;
    type Tables = (Rows<Opened>, Rows<VotedIn>, Rows<Suspension>);
}

/// The polls that the user has opened.
pub enum Opened {}

impl Table for Opened {
    const NAME: &'static str = "opened";
    const TAG: u8 = 1;
    type Key = PollId;
    type Row = ();
}

/// The polls that the user has voted in.
pub enum VotedIn {}

impl Table for VotedIn {
    const NAME: &'static str = "voted_in";
    const TAG: u8 = 2;
    type Key = PollId;
    type Row = ();
}

impl Handle<NoteOpened> for Pollster {
    fn handle(&mut self, opened: NoteOpened, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<Opened>(&opened.poll, &());
        Ok(())
    }
}

impl Handle<NoteVoted> for Pollster {
    fn handle(&mut self, voted: NoteVoted, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.put::<VotedIn>(&voted.poll, &());
        Ok(())
    }
}

impl Answer<MyPolls> for Pollster {
    fn answer(&self, _: MyPolls, view: &Context<'_, Self>) -> Result<PollList, Never> {
        let rows = view.scan_back::<Opened>(&PollId::MAX, MY_POLLS_MAX);
        Ok(PollList { items: rows.into_iter().map(|(poll, ())| poll).collect() })
    }
}
