//! The examples as real processes, used as the manual shows.

use std::fs;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use testkit::local_cluster::{OwnedProcess, command};
use testkit::{ROOT, folder, matching, program, tool, wait_until};

use super::transcript;
use crate::cluster::Cluster;
use crate::machines::{Machines, curl, url};

#[test]
fn an_order_is_paid_as_the_manual_shows() {
    transcript::check("docs/examples.md", &program("orders"), 1);
}

#[test]
fn a_deployed_application_has_no_users_of_dev() {
    let mut machines = Machines::without_nodes("orders-deployed");
    (machines.program, machines.peers) = (program("orders").display().to_string(), "a");
    machines.start("a");
    let (order, to) = (r#"{"wallet": "ann", "cents": 1}"#, url('a') + "/orders/1");
    for token in [&["--oauth2-bearer", "dev-ann"][..], &[]] {
        let answer = curl(&[token, &["--include", "--json", order, &to]].concat());
        assert!(answer.stdout.starts_with(b"HTTP/1.1 401"), "{answer:?}");
    }
}

#[test]
fn players_on_two_nodes_finish_a_game() {
    let Some(modules) = tool("ROOST_TEST_CENTRIFUGE_JS") else { return };
    let cluster = Cluster::of(&program("game-room"), "game-room", 3, |_| {});
    cluster.settle();
    let seats = [("n1", "you are x"), ("n2", "you are o"), ("n3", "no seat")];
    let mut players = seats.map(|(node, greeting)| {
        let player = Player::start(&cluster, node, &modules);
        player.sees(greeting);
        player
    });
    players[1].plays(4);
    players[1].sees("not your turn");
    let moves = [(0, "x 1 2"), (3, "o 4 5"), (1, "x x 2"), (4, "o o 5"), (2, "x has won")];
    for (turn, (cell, text)) in moves.into_iter().enumerate() {
        players[turn % 2].plays(cell);
        for player in &players {
            player.sees(text);
        }
    }
}

#[test]
fn the_generated_client_of_a_game_compiles_and_plays() {
    let Some(modules) = tool("ROOST_TEST_CENTRIFUGE_JS") else { return };
    let project = folder("game-client");
    let run = |command: &mut Command| {
        let output = command.current_dir(&project).output().expect("it starts");
        let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        assert!(output.status.success(), "{text}{errors}");
    };
    symlink(&modules, project.join("node_modules")).expect("it is ours");
    fs::write(project.join("package.json"), r#"{"type": "module"}"#).expect("it is ours");
    let script = format!("{ROOT}/node/sdk/test/generated.ts");
    fs::copy(script, project.join("play.ts")).expect("it is ours");

    run(Command::new(program("game-room")).args(["client", "--typescript", "--out", "client.ts"]));
    let flags = "--noEmit --strict --module nodenext --target es2024 --allowImportingTsExtensions";
    run(Command::new(format!("{modules}/.bin/tsc")).args(flags.split(' ')).arg("play.ts"));
    let cluster = Cluster::of(&program("game-room"), "game-client-cluster", 1, |_| {});
    run(Command::new("node").arg("play.ts").arg(cluster.url("n1")));
}

/// The terminal client of the game, under the name of its node.
struct Player {
    process: OwnedProcess,
    screen: PathBuf,
}

impl Player {
    fn start(cluster: &Cluster, node: &str, modules: &str) -> Self {
        let (mut play, screen) =
            (command("node"), cluster.dev.folder.join(format!("{node}.screen")));
        play.arg(format!("{ROOT}/actors/examples/game-room/play.cjs")).env("NODE_PATH", modules);
        play.args(["lobby", node, &cluster.url(node).replace("http://", "")]);
        Self { process: OwnedProcess::start(&mut play, &screen).expect("it starts"), screen }
    }

    fn plays(&mut self, cell: u8) {
        writeln!(self.process.0.stdin.as_mut().expect("it is piped"), "{cell}").expect("it reads");
    }

    fn sees(&self, text: &str) {
        wait_until(&format!("{} shows {text:?}", self.screen.display()), || {
            matching(fs::read_to_string(&self.screen).expect("it is ours"), |it| it.contains(text))
        });
    }
}
