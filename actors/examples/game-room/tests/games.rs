//! The rules of the game, move by move and under faults.

use game_room::room::{
    self, JoinError, JoinRoom, Mark, Phase, Play, PlayError, ShowRoom, TURN_TIMEOUT,
};
use roost::sim::{Call, Simulation, TestCluster};
use roost::{Caller, Id};

const PLAYERS: [Caller; 3] =
    [Caller::Account(Id(1)), Caller::Account(Id(2)), Caller::Account(Id(3))];

fn lobby() -> String {
    "lobby".to_owned()
}

/// Starts a game whose two players have marked these cells in turn. The third player came too late.
fn game(cells: &[u8]) -> TestCluster {
    let mut cluster = TestCluster::new(room::service);
    for (player, seat) in
        PLAYERS.into_iter().zip([Ok(Mark::X), Ok(Mark::O), Err(JoinError::NoSeat)])
    {
        cluster.act_as(player);
        assert_eq!(cluster.call(&lobby(), &JoinRoom {}), seat);
    }
    for (turn, cell) in cells.iter().enumerate() {
        play(&mut cluster, turn % 2, *cell).unwrap();
    }
    cluster
}

fn play(cluster: &mut TestCluster, player: usize, cell: u8) -> Result<Mark, PlayError> {
    cluster.act_as(PLAYERS[player].clone());
    cluster.call(&lobby(), &Play { cell })
}

fn phase(cluster: &mut TestCluster) -> Phase {
    cluster.ask(&lobby(), &ShowRoom {}).unwrap().phase
}

#[test]
fn a_line_wins_and_a_full_board_draws() {
    assert_eq!(phase(&mut game(&[0, 3, 1, 4, 2])), Phase::Won(Mark::X));
    assert_eq!(phase(&mut game(&[0, 1, 2, 4, 3, 5, 7, 6, 8])), Phase::Drawn);
}

#[test]
fn illegal_moves_are_refused() {
    let mut cluster = game(&[4]);
    assert_eq!(play(&mut cluster, 0, 0), Err(PlayError::NotYourTurn));
    assert_eq!(play(&mut cluster, 2, 0), Err(PlayError::NotYourTurn));
    assert_eq!(play(&mut cluster, 1, 4), Err(PlayError::Cell));
    assert_eq!(play(&mut cluster, 1, 9), Err(PlayError::Cell));
}

#[test]
fn each_turn_has_its_own_timeout() {
    let mut cluster = game(&[]);
    for (player, cell) in [(0, 4), (1, 0)] {
        cluster.advance(TURN_TIMEOUT * 2 / 3);
        play(&mut cluster, player, cell).unwrap();
    }
    cluster.advance(TURN_TIMEOUT * 2);
    assert_eq!(phase(&mut cluster), Phase::Won(Mark::O));
}

#[test]
fn games_are_fair_under_faults() {
    Simulation::new(room::service)
        .workload(|rng, _| {
            let call = match rng.range(0..5_u8) {
                0 => Call::command(&lobby(), &JoinRoom {}),
                _ => Call::command(&lobby(), &Play { cell: rng.range(0..9) }),
            };
            call.by(rng.pick(&PLAYERS).clone())
        })
        .invariant("the board has exactly the accepted moves, made in turn", |view, history| {
            let mut board = [None; 9];
            for (_, Play { cell }, outcome) in history.commands::<Play>() {
                if let Ok(mark) = outcome {
                    assert_eq!(board[usize::from(cell)].replace(mark), None, "cell {cell}");
                }
            }
            assert_eq!(view.ask(&lobby(), &ShowRoom {}).unwrap().board, board);
            let count = |mark| board.iter().filter(|it| **it == Some(mark)).count();
            assert!(matches!(count(Mark::X).checked_sub(count(Mark::O)), Some(0 | 1)), "{board:?}");
        })
        .seeds(0..30)
        .run();
}
