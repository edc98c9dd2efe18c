//! Sessions of actors, and the leases of their nodes.

use std::time::Duration;

use roost::prelude::*;
use roost::session::lease::{ENDED_MAX, LEASE_TTL, RenewSessions};
use roost::session::{LeaveCause, Session, SessionCommand, Sessions};
use roost::sim::TestCluster;
use roost::{EntityAddress, Key, Kind};

#[data]
#[derive(Default)]
pub struct Room {
    causes: Vec<LeaveCause>,
}

#[actor("room", key = u64, sessions)]
impl Room {
    #[command(1)]
    fn demolish(&mut self, cx: &mut Context) {
        cx.delete();
    }

    /// The number of open sessions, and why the others have ended.
    #[query(1)]
    fn census(&self, cx: &Context) -> String {
        let mut causes = self.causes.clone();
        causes.dedup();
        format!("{} open, {} ended {causes:?}", cx.sessions().count(), self.causes.len())
    }
}

impl Sessions for Room {
    type Incoming = u32;
    type Outgoing = u32;

    fn connected(&mut self, cx: &mut Context<'_, Self>, session: Session) -> Result<(), Problem> {
        cx.send_to_all(&0);
        let closed = ProblemClass { status: 403, code: "closed" };
        if session.caller == Caller::Anyone { Err(closed.because("Log in.")) } else { Ok(()) }
    }

    fn received(
        &mut self,
        cx: &mut Context<'_, Self>,
        from: Session,
        it: u32,
    ) -> Result<(), Problem> {
        cx.send_to(from.id, &it);
        cx.broadcast(&(it + 1));
        if it == 9 {
            cx.close(from.id);
        }
        Ok(())
    }

    fn left(&mut self, _: &mut Context<'_, Self>, _: Session, cause: LeaveCause) {
        self.causes.push(cause);
    }
}

/// Opens a session as a node does.
#[operation]
async fn open_leased(cx: &RequestContext, session: Id) -> Result<(), Problem> {
    let to = EntityAddress { kind: Room::TAG, key: Key::to_bytes(&1_u64) };
    cx.call_encoded(SessionCommand::Open { session, lease: Some(LEASE) }.request(to)).await?;
    Ok(())
}

const LEASE: Id = Id(7);

fn cluster() -> TestCluster {
    TestCluster::new(|| {
        Service::new("rooms").entity::<Room>().sessions::<Room>("room", Audience::Everyone)
    })
}

fn census(cluster: &mut TestCluster) -> String {
    cluster.ask(&1, &Census {}).expect("it refuses nothing")
}

#[test]
fn a_session_gets_the_messages_between_its_opening_and_its_end() {
    let mut cluster = cluster();
    let [mut first, mut second] = [(); 2].map(|()| cluster.connect::<Room>(&1).unwrap());
    cluster.act_as(Caller::Anyone);
    assert_eq!(cluster.connect::<Room>(&1).unwrap_err().class.code, "closed");
    cluster.restart();
    first.send(&mut cluster, &9).unwrap();
    second.send(&mut cluster, &3).unwrap();
    assert_eq!(first.take(&cluster), [0, 0, 9, 10]);
    assert_eq!(second.take(&cluster), [0, 10, 3, 4]);

    assert_eq!(first.send(&mut cluster, &1).unwrap_err().class.code, "session_closed");
    first.leave(&mut cluster);
    assert_eq!(census(&mut cluster), "1 open, 1 ended [Closed]");
}

#[test]
fn a_deletion_ends_all_sessions() {
    let mut cluster = cluster();
    let mut old = cluster.connect::<Room>(&1).unwrap();
    cluster.call(&1, &Demolish {}).unwrap();
    let mut new = cluster.connect::<Room>(&1).unwrap();
    cluster.advance(Duration::from_hours(1));
    assert_eq!((old.take(&cluster), new.take(&cluster)), (vec![0], vec![0]));
    assert_eq!(census(&mut cluster), "1 open, 0 ended []");
}

#[test]
fn the_sessions_of_a_silent_node_are_lost() {
    let (mut cluster, count) = (cluster(), ENDED_MAX + 2);
    for session in 0..count {
        cluster.perform(&OpenLeased { session: Id(session as u128) }).unwrap();
    }
    for ended in [vec![], vec![Id(0)], vec![Id(0)], vec![]] {
        cluster.advance(LEASE_TTL / 2);
        cluster.call(&LEASE, &RenewSessions { ended }).unwrap();
    }
    assert_eq!(census(&mut cluster), format!("{} open, 1 ended [Left]", count - 1));
    cluster.advance(LEASE_TTL);
    assert_eq!(census(&mut cluster), format!("0 open, {count} ended [Left, Lost]"));
    assert_eq!(cluster.dead_letters(), [""; 0]);
}

#[test]
fn an_opening_that_its_end_has_overtaken_leaves_no_session() {
    let mut cluster = cluster();
    let session = Id::random(cluster.now(), 1);
    for ended in [vec![session], vec![]] {
        cluster.call(&LEASE, &RenewSessions { ended }).unwrap();
    }
    cluster.perform(&OpenLeased { session }).unwrap();
    assert_eq!(census(&mut cluster), "0 open, 1 ended [Left]");
}
