//! Credentials are sealed in rows and stored replies, follow a new key, and outlive a missing one.

use cluster::credentials::{FindLocked, Reseal, read_cursor};
use entity::registry::Registry;
use entity::sealing::{CredentialVisitor, Sealer, is_sealed};
use entity::{Context, Never, Table, actor, data};

use super::*;

const SHARD: ShardId = ShardId(0);
const PASSWORD: &str = "a password that nobody may find";

/// More than one step takes.
const SAFES: u64 = 120;

/// Writes the password that the safe has, or else [`PASSWORD`], and replies with it.
#[data]
struct Keep {}

#[data]
#[derive(Default)]
struct Safe {}

enum Passwords {}

impl Table for Passwords {
    const NAME: &'static str = "passwords";
    const TAG: u8 = 2;
    type Key = ();
    type Row = String;
    const CREDENTIALS: CredentialVisitor<String> = Some(|row, visit| visit("password", row));
}

/// Rows before and behind the password, which a pass has to skip.
enum Papers<const TAG: u8> {}

impl<const TAG: u8> Table for Papers<TAG> {
    const NAME: &'static str = "papers";
    const TAG: u8 = TAG;
    type Key = u64;
    type Row = ();
}

#[actor("test.safe", key = u64, tables(Papers<1>, Passwords, Papers<3>))]
impl Safe {
    #[command(1)]
    fn keep(&mut self, _: Keep, cx: &mut Context) -> String {
        let password = cx.get::<Passwords>(&()).unwrap_or_else(|| PASSWORD.to_owned());
        cx.put::<Passwords>(&(), &password);
        for paper in 0..cx.key() % 40 {
            cx.put::<Papers<1>>(&paper, &());
            cx.put::<Papers<3>>(&paper, &());
        }
        password
    }
}

/// Lets a node with these keys take the shard over.
fn take_over(world: &mut World, keys: &[u8]) {
    let mut registry = Registry::default();
    registry.add::<Safe>();
    registry.settings.sealer = Sealer::new(&keys.iter().map(|it| [*it; 32]).collect::<Vec<_>>());
    world.registry = registry.into();
    world.fail_over(0);
}

fn keep(
    world: &mut World,
    safe: u64,
    id: cluster::request::RequestId,
) -> Result<String, ShardFailure> {
    let keep = request::<Safe, _>(&safe, Keep::TAG, &Keep {}, RequestKind::Command(id));
    decode::<_, Never>(world.exchange(keep)).map(Result::unwrap)
}

fn password(world: &mut World, safe: u64) -> String {
    world.call(&safe, &Keep {}).unwrap().unwrap()
}

/// Runs a pass, and returns the safes that are locked.
fn reseal(world: &mut World) -> Vec<u64> {
    assert!((0..1_000).any(|_| world.call(&SHARD, &Reseal {}) == Ok(Ok(false))));
    let (mut locked, mut next) = (Vec::new(), Some(Vec::new()));
    while let Some(from) = next {
        let page = world.ask(&SHARD, &FindLocked { from }).unwrap().unwrap();
        locked.extend(page.credentials.iter().map(|it| it.key.parse::<u64>().unwrap()));
        next = page.next.map(|it| read_cursor(&it).unwrap().1);
    }
    locked.sort_unstable();
    locked
}

fn is_pending(world: &mut World) -> bool {
    world.ask(&SHARD, &FindLocked::default()).unwrap().unwrap().pending_shards == [0]
}

fn plain_rows(world: &World) -> u64 {
    let rows = world.shards[0].memory.rows();
    rows.filter(|(_, row)| String::from_utf8_lossy(row).contains(PASSWORD)).count() as u64
}

#[test]
fn rows_are_migrated_locked_and_mended() {
    for reads in [ReadBehavior::Warm, ReadBehavior::Cold] {
        let mut world = World::new(1);
        world.shards[0].memory.reads = reads;
        take_over(&mut world, &[]);
        for safe in 0..SAFES {
            keep(&mut world, safe, outside(safe.into(), "key", 0)).unwrap();
        }
        assert_eq!(plain_rows(&world), 2 * SAFES);

        // A pass that breaks off leaves no mark.
        take_over(&mut world, &[1]);
        assert_eq!(world.call(&SHARD, &Reseal {}), Ok(Ok(true)));
        take_over(&mut world, &[1]);
        assert!(is_pending(&mut world));
        assert_eq!(reseal(&mut world), [0_u64; 0]);
        assert_eq!(plain_rows(&world), 0);

        take_over(&mut world, &[2]);
        assert!(is_sealed(&password(&mut world, 7)));
        assert!(reseal(&mut world).into_iter().eq(0..SAFES));

        take_over(&mut world, &[2, 1]);
        assert_eq!(reseal(&mut world), [0_u64; 0]);
        take_over(&mut world, &[2]);
        assert!(!is_pending(&mut world));
        for safe in 0..SAFES {
            assert_eq!(password(&mut world, safe), PASSWORD);
            assert_eq!(keep(&mut world, safe, outside(safe.into(), "key", 0)).unwrap(), PASSWORD);
        }
    }
}

#[test]
fn a_repeat_gets_its_sealed_reply_or_is_refused() {
    let mut world = World::new(1);
    for id in [world.next_id(), outside(1, "key", 0)] {
        let known = || Ok(PASSWORD.to_owned());
        for (key, expected) in [(1, known()), (2, Err(ShardFailure::Expired)), (1, known())] {
            take_over(&mut world, &[key]);
            assert_eq!(keep(&mut world, 1, id.clone()), expected);
            assert_eq!(plain_rows(&world), 0);
        }
    }
}

#[test]
fn what_a_leader_with_the_old_key_writes_after_a_pass_is_resealed() {
    assert_kills(Mutant::SealingMarkKept, || {
        let mut world = World::new(1);
        take_over(&mut world, &[2, 1]);
        reseal(&mut world);
        take_over(&mut world, &[1, 2]);
        password(&mut world, 1);
        take_over(&mut world, &[2, 1]);
        reseal(&mut world);
        take_over(&mut world, &[2]);
        assert_eq!(password(&mut world, 1), PASSWORD);
    });
}
