//! A room in which two players play tic-tac-toe against the clock.

use std::time::Duration;

use roost::prelude::*;

/// A player who takes longer for a move loses.
pub const TURN_TIMEOUT: Duration = Duration::from_mins(5);

const LINES: [[usize; 3]; 8] =
    [[0, 1, 2], [3, 4, 5], [6, 7, 8], [0, 3, 6], [1, 4, 7], [2, 5, 8], [0, 4, 8], [2, 4, 6]];

#[data]
#[derive(Default)]
pub struct Room {
    /// The player of X, then that of O.
    pub players: Vec<Id>,
    pub board: [Option<Mark>; 9],
    pub phase: Phase,
}

#[data]
#[derive(Copy)]
pub enum Mark {
    X,
    O,
}

#[data]
#[derive(Copy, Default)]
pub enum Phase {
    #[default]
    Waiting,
    Turn {
        mark: Mark,
        until: Time,
    },
    Won(Mark),
    Drawn,
}

/// The room after each change. A client that reconnects gets the items that it has missed.
pub enum Changes {}

impl Stream for Changes {
    const NAME: &'static str = "changes";
    const TAG: u8 = 1;
    const ITEMS_MAX: u64 = 32;
    type Item = Room;
}

#[actor("room", key = String, streams(Changes))]
impl Room {
    #[command(1)]
    fn join(&mut self, _: JoinRoom, cx: &mut Context<'_, Self>) -> Result<Mark, JoinError> {
        if let Caller::Account(player) = *cx.caller()
            && self.phase == Phase::Waiting
            && !self.players.contains(&player)
        {
            self.players.push(player);
            if self.players.len() == 2 {
                self.begin_turn(Mark::X, cx);
            }
        }
        let mark = self.mark_of(cx.caller()).ok_or(JoinError::NoSeat)?;
        cx.append::<Changes>(self);
        Ok(mark)
    }

    #[command(2)]
    fn play(&mut self, play: Play, cx: &mut Context<'_, Self>) -> Result<Mark, PlayError> {
        let mark = match self.phase {
            Phase::Turn { mark, .. } if self.mark_of(cx.caller()) == Some(mark) => mark,
            _ => return Err(PlayError::NotYourTurn),
        };
        let cell = self.board.get_mut(usize::from(play.cell)).filter(|it| it.is_none());
        *cell.ok_or(PlayError::Cell)? = Some(mark);

        if LINES.iter().any(|line| line.iter().all(|it| self.board[*it] == Some(mark))) {
            self.phase = Phase::Won(mark);
        } else if self.board.contains(&None) {
            self.begin_turn(mark.opponent(), cx);
        } else {
            self.phase = Phase::Drawn;
        }
        cx.append::<Changes>(self);
        Ok(mark)
    }

    #[command(3)]
    fn check_clock(&mut self, _: CheckClock, cx: &mut Context<'_, Self>) {
        // Timers are never cancelled, so this may be that of an earlier turn.
        if let Phase::Turn { mark, until } = self.phase
            && until <= cx.now()
        {
            self.phase = Phase::Won(mark.opponent());
            cx.append::<Changes>(self);
        }
    }

    #[query(1)]
    fn show(&self, _: ShowRoom) -> Room {
        self.clone()
    }

    fn begin_turn(&mut self, mark: Mark, cx: &mut Context<'_, Self>) {
        let until = cx.now() + TURN_TIMEOUT;
        self.phase = Phase::Turn { mark, until };
        cx.wake_at(until, &CheckClock {});
    }

    fn mark_of(&self, caller: &Caller) -> Option<Mark> {
        let seat = self.players.iter().position(|it| *caller == Caller::Account(*it))?;
        Some([Mark::X, Mark::O][seat])
    }
}

impl Mark {
    fn opponent(self) -> Self {
        if self == Self::X { Self::O } else { Self::X }
    }
}

/// Takes a seat or returns to it, and replies with the player's mark.
#[data]
pub struct JoinRoom {}

/// Marks a cell.
#[data]
pub struct Play {
    /// From 0 to 8, row by row.
    pub cell: u8,
}

/// Ends the game if the time of the turn is over.
#[data]
pub struct CheckClock {}

/// Shows the players and the board.
#[data]
pub struct ShowRoom {}

refusals! {
    pub JoinError { NoSeat => 409 "no_seat" "There is no seat for you; you can watch." }
    pub PlayError {
        NotYourTurn => 409 "not_your_turn" "It is not your turn.",
        Cell => 422 "cell_not_free" "Choose a free cell from 0 to 8.",
    }
}

/// Each route is also a call over the WebSocket, under the name of its command.
pub fn service() -> Service {
    let room = Of::Path("room");
    Service::new("rooms")
        .entity::<Room>()
        .route(Route::command::<JoinRoom>(Method::Post, "/rooms/{room}/players", room))
        .route(Route::command::<Play>(Method::Post, "/rooms/{room}/moves", room))
        .route(Route::query::<ShowRoom>("/rooms/{room}", room).anyone())
        .stream::<Room, Changes>("room", Audience::Everyone)
}
