//! A live map: players walk around and talk, and see who else is there.

use roost::prelude::*;
use roost::session::{LeaveCause, Session, Sessions};

/// Most players on one map.
pub const PLAYERS_MAX: usize = 100;

#[data]
#[derive(Default)]
pub struct Map {}

/// What a player does.
#[data]
pub enum Action {
    Walk {
        x: f32,
        y: f32,
    },
    /// Without `to`, all players get the text.
    Say {
        text: String,
        to: Option<Id>,
    },
    Quit,
}

/// What a player sees. Players are named by their sessions.
#[data]
pub enum Update {
    Welcome { you: Id, players: Vec<Id> },
    Joined { who: Id },
    Walked { who: Id, x: f32, y: f32 },
    Said { who: Id, text: String },
    Left { who: Id },
}

refusals! {
    pub MapError {
        Full => 409 "map_full" "The map has {PLAYERS_MAX} players. Try another one.",
        Absent => 404 "map_player_absent" "That player has left.",
    }
}

#[actor("map", key = String, sessions)]
impl Map {}

impl Sessions for Map {
    type Incoming = Action;
    type Outgoing = Update;

    fn connected(&mut self, cx: &mut Context<Self>, session: Session) -> Result<(), Problem> {
        let players: Vec<Id> = cx.sessions().map(|it| it.id).collect();
        if players.len() > PLAYERS_MAX {
            return Err(MapError::Full.into());
        }
        cx.send_to(session.id, &Update::Welcome { you: session.id, players });
        cx.send_to_all(&Update::Joined { who: session.id });
        Ok(())
    }

    fn received(
        &mut self,
        cx: &mut Context<Self>,
        from: Session,
        it: Action,
    ) -> Result<(), Problem> {
        let who = from.id;
        match it {
            Action::Walk { x, y } => cx.broadcast(&Update::Walked { who, x, y }),
            Action::Say { text, to: None } => cx.send_to_all(&Update::Said { who, text }),
            Action::Say { text, to: Some(to) } => {
                if !cx.send_to(to, &Update::Said { who, text }) {
                    return Err(MapError::Absent.into());
                }
            }
            Action::Quit => cx.close(who),
        }
        Ok(())
    }

    fn left(&mut self, cx: &mut Context<Self>, session: Session, _: LeaveCause) {
        cx.send_to_all(&Update::Left { who: session.id });
    }
}

pub fn service() -> Service {
    Service::new("maps").entity::<Map>().sessions::<Map>("map", Audience::Accounts)
}
