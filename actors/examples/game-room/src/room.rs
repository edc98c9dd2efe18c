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

streams! {
    /// The room after each change. A client that reconnects gets the items that it has missed.
    1: pub Changes "changes": [Room; 32];
}

#[actor("room", key = String, streams(Changes))]
impl Room {
    /// Takes a seat or returns to it, and replies with the player's mark.
    #[command(1)]
    fn join_room(&mut self, cx: &mut Context) -> Result<Mark, JoinError> {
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

    /// Marks a cell. The cells are numbered from 0 to 8, row by row.
    #[command(2)]
    fn play(&mut self, cx: &mut Context, cell: u8) -> Result<Mark, PlayError> {
        let mark = match self.phase {
            Phase::Turn { mark, .. } if self.mark_of(cx.caller()) == Some(mark) => mark,
            _ => return Err(PlayError::NotYourTurn),
        };
        let cell = self.board.get_mut(usize::from(cell)).filter(|it| it.is_none());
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

    /// Ends the game if the time of the turn is over.
    #[command(3)]
    fn check_clock(&mut self, cx: &mut Context) {
        // Timers are never cancelled, so this may be that of an earlier turn.
        if let Phase::Turn { mark, until } = self.phase
            && until <= cx.now()
        {
            self.phase = Phase::Won(mark.opponent());
            cx.append::<Changes>(self);
        }
    }

    /// Shows the players and the board.
    #[query(1)]
    fn show_room(&self) -> Room {
        self.clone()
    }

    fn begin_turn(&mut self, mark: Mark, cx: &mut Context) {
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
