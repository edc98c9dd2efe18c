//! Who sees what on a map.

use game_room::map::{self, Action, Map, PLAYERS_MAX, Update};
use roost::sim::TestCluster;

#[test]
fn players_hear_what_is_said_to_them() {
    let (mut cluster, park) = (TestCluster::new(map::service), "park".to_owned());
    let mut ann = cluster.connect::<Map>(&park).unwrap();
    let mut ben = cluster.connect::<Map>(&park).unwrap();
    assert_eq!(ann.take(&cluster).last(), Some(&Update::Joined { who: ben.id }));
    assert!(matches!(ben.take(&cluster)[0], Update::Welcome { you, .. } if you == ben.id));

    let whisper = Action::Say { text: "psst".into(), to: Some(ben.id) };
    ann.send(&mut cluster, &whisper).unwrap();
    assert_eq!(ben.take(&cluster), [Update::Said { who: ann.id, text: "psst".into() }]);
    ben.leave(&mut cluster);
    assert_eq!(ann.take(&cluster), [Update::Left { who: ben.id }]);
    assert_eq!(ann.send(&mut cluster, &whisper).unwrap_err().class.code, "map_player_absent");
}

#[test]
fn a_full_map_refuses_players() {
    let (mut cluster, park) = (TestCluster::new(map::service), "park".to_owned());
    let players: Vec<_> =
        (0..PLAYERS_MAX).map(|_| cluster.connect::<Map>(&park).unwrap()).collect();
    assert_eq!(cluster.connect::<Map>(&park).unwrap_err().class.code, "map_full");
    players[0].send(&mut cluster, &Action::Quit).unwrap();
    assert!(cluster.connect::<Map>(&park).is_ok());
}
