//! The part of devices in the course of a seed.

use std::rc::Rc;
use std::time::Duration;

use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use super::deed::ClientAction;
use super::device::{SimulatedDevice, handle};
use super::state::SocketWorkload;
use super::topic::FollowedChannel;
use super::verdict::{self, FinalStreams};
use crate::chance::Rng;
use crate::finding::Oracle;
use crate::nodes::cluster::{NodeWorld, NodeWorldPhase};

/// How long devices may take to do what they are to do while nothing goes wrong, and to have everything:
/// some learn only from the silence of their node that nothing more comes from it.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Poll interval for whether the devices are done.
const PERIOD: Duration = Duration::from_millis(100);

impl SocketWorkload {
    /// Every user gets an account and connects, and some follow others, before any fault.
    pub(in crate::nodes) async fn connect(self: &Rc<Self>, world: &Rc<NodeWorld>) {
        for number in 0..self.plan.devices.len() {
            let device = SimulatedDevice::new(world, self, number);
            self.living.borrow_mut().push(spawn_local(device.live()));
        }
        let (firsts, others) = self.plan.devices.split_at(self.plan.users);
        for user in firsts {
            self.assign(*user, ClientAction::Register { handle: handle(*user) });
        }
        self.wait_for(world, firsts.len()).await;
        for (place, user) in others.iter().enumerate() {
            self.assign(firsts.len() + place, ClientAction::LogIn { handle: handle(*user) });
        }
        let mut chance = Rng::of(world.parts.plan.seed, "sockets: ground");
        for user in firsts {
            for whom in firsts.iter().filter(|it| *it != user) {
                let id = self.book.borrow().users[*whom];
                if let Some(id) = id.filter(|_| chance.flips()) {
                    self.book.borrow_mut().steady.insert((*user, *whom));
                    self.assign(*user, ClientAction::Follow { whom: *whom, user: id });
                }
            }
        }
        self.wait_for(world, self.plan.devices.len()).await;
    }

    /// Gateways end in order now and then, and begin again.
    pub(in crate::nodes) fn begin_closing(self: &Rc<Self>, world: &Rc<NodeWorld>) {
        let Some(mean) = self.plan.faults.close else { return };
        let mean = u64::try_from(mean.as_micros()).expect("seconds");
        let mut chance = Rng::of(world.parts.plan.seed, "sockets: close");
        let (sockets, world) = (Rc::clone(self), Rc::clone(world));
        spawn_local(async move {
            loop {
                sleep(chance.duration(mean / 4..=mean * 7 / 4)).await;
                if world.phase.get() != NodeWorldPhase::Faults {
                    return;
                }
                let running = world.running();
                if running.is_empty() {
                    continue;
                }
                let node = *chance.pick(&running);
                world.note("close", &[u64::from(node.0)], &[]);
                let door = sockets.doors.borrow_mut().remove(&node);
                if let Some(door) = door {
                    door.close().await;
                    world.open_door(node);
                }
            }
        });
    }

    /// Devices end what they have begun, and every user publishes once more; when all of that has
    /// arrived, nothing may be missing anywhere.
    pub(in crate::nodes) async fn judge(&self, world: &Rc<NodeWorld>) {
        let devices = self.plan.devices.len();
        self.wait_for(world, devices).await;
        if !world.is_wrong() {
            world.settle().await;
        }
        for user in 0..self.plan.users {
            self.assign(user, ClientAction::Publish { body: verdict::last_words(user) });
        }
        self.wait_for(world, devices).await;
        if !world.is_wrong() {
            world.settle().await;
        }
        if !world.is_wrong()
            && let Err(what) = self.compare(world).await
        {
            world.blame(Oracle::Sockets.finds(what));
        }
        for device in self.living.take() {
            if device.is_finished() {
                world.blame(Oracle::Panic.finds("a device panicked"));
            }
            device.abort();
        }
    }

    /// Compares what is there with what devices have seen, once they have had time to see all of it.
    async fn compare(&self, world: &Rc<NodeWorld>) -> Result<(), String> {
        let truth = FinalStreams::read(self, world).await?;
        let all_is_seen = || verdict::behind(self, &truth).is_none();
        self.wait_until(world, "devices do not get all that there is", all_is_seen).await;
        for ((_, topic), seen) in &mut *self.seen.borrow_mut() {
            seen.is_blind |= *topic == FollowedChannel::Feed;
        }
        self.wait_for(world, self.plan.devices.len()).await;
        verdict::judge(self, &truth)
    }

    /// A device is to do something.
    fn assign(&self, device: usize, deed: ClientAction) {
        self.todo.borrow_mut()[device].push_back(deed);
    }

    /// Waits until the first `devices` devices have done their tasks, and follow all their
    /// channels.
    async fn wait_for(&self, world: &NodeWorld, devices: usize) {
        self.idle.borrow_mut().fill(false);
        let are_idle = || self.idle.borrow()[..devices].iter().all(|it| *it);
        self.wait_until(world, "devices are not done", are_idle).await;
    }

    async fn wait_until(&self, world: &NodeWorld, otherwise: &str, is_so: impl Fn() -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !is_so() && !world.is_wrong() {
            if Instant::now() > deadline {
                return world.blame(Oracle::Sockets.finds(otherwise));
            }
            sleep(PERIOD).await;
        }
    }
}
