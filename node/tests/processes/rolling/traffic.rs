//! Users who repeat `journey.txt` all the time. Each request goes to the next node that is in service.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::thread::{Builder, JoinHandle};

use testkit::{JpegScanLayout, flat_jpeg, wait_until};

use super::user::User;
use crate::machines::{Machines, url};

/// The names of the nodes.
pub(super) const NODES: [char; 3] = ['a', 'b', 'c'];

/// A load balancer that retries nothing.
#[derive(Default)]
pub(super) struct Balancer {
    is_out: [AtomicBool; NODES.len()],
    in_flight: [AtomicUsize; NODES.len()],
    turn: AtomicUsize,
    answered: AtomicUsize,
}

impl Balancer {
    /// Has a request sent to the next node.
    pub(super) fn pass<T>(
        &self,
        send: impl FnOnce(&str) -> Result<T, String>,
    ) -> Result<T, String> {
        let node = loop {
            let node = self.turn.fetch_add(1, SeqCst) % NODES.len();
            self.in_flight[node].fetch_add(1, SeqCst);
            if !self.is_out[node].load(SeqCst) {
                break node;
            }
            self.in_flight[node].fetch_sub(1, SeqCst);
        };
        let answer = send(&url(NODES[node]));
        self.in_flight[node].fetch_sub(1, SeqCst);
        self.answered.fetch_add(1, SeqCst);
        answer.map_err(|why| format!("at {}: {why}", NODES[node]))
    }
}

/// Running users.
pub(super) struct Traffic {
    balancer: Arc<Balancer>,
    picture: String,
    is_over: Arc<AtomicBool>,
    /// Each yields its journeys, and what has failed in them.
    threads: Vec<JoinHandle<(Vec<User>, Vec<String>)>>,
}

impl Traffic {
    /// Starts this many users side by side.
    pub(super) fn new(machines: &Machines, users: usize) -> Self {
        let picture = machines.folder.join("picture.jpg");
        // Too long to be stored in a row.
        let comment = testkit::jpeg_segment(0xfe, &vec![b'-'; 20_000]);
        fs::write(&picture, flat_jpeg((64, 64), &[(1, 128)], JpegScanLayout::One, &comment))
            .expect("ours");
        let (balancer, is_over, threads) = Default::default();
        let mut traffic =
            Self { balancer, picture: picture.display().to_string(), is_over, threads };
        for number in 0..users {
            let (balancer, picture) = (Arc::clone(&traffic.balancer), traffic.picture.clone());
            let user = move |run| User::new(&balancer, &format!("{number}x{run}"), &picture);
            let is_over = Arc::clone(&traffic.is_over);
            let thread = Builder::new().spawn(move || travel(user, &is_over));
            traffic.threads.push(thread.expect("the system has threads"));
        }
        traffic
    }

    /// A user with a script of the test's own.
    pub(super) fn user(&self) -> User {
        User::new(&self.balancer, "own", &self.picture)
    }

    /// Waits until this many more requests are answered.
    pub(super) fn goes_on(&self, requests: usize) {
        let answered = || self.balancer.answered.load(SeqCst);
        for count in answered()..answered() + requests {
            wait_until("a request is answered", || answered() > count);
        }
    }

    /// Takes a node out of service, restarts it, and puts it back when it is ready.
    pub(super) fn restart(&self, machines: &mut Machines, node: usize) {
        self.balancer.is_out[node].store(true, SeqCst);
        wait_until("its requests end", || self.balancer.in_flight[node].load(SeqCst) == 0);
        machines.stop(NODES[node]);
        machines.start(&NODES[node].to_string());
        self.balancer.is_out[node].store(false, SeqCst);
    }

    /// Stops, and checks that no request has failed, and that all observed data still exists.
    pub(super) fn check(mut self) {
        self.is_over.store(true, SeqCst);
        let (mut journeys, mut failures) = (0, Vec::new());
        for thread in std::mem::take(&mut self.threads) {
            let (users, failed) = thread.join().expect("a user does not panic");
            journeys += users.len();
            failures.extend(failed);
            for mut user in users {
                let reads = journey().filter(|it| it.contains(" | has "));
                failures.extend(reads.filter_map(|it| user.run(it).err()));
            }
        }
        let requests = self.balancer.answered.load(SeqCst);
        eprintln!("{journeys} journeys, {requests} requests, {} failed", failures.len());
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.is_over.store(true, SeqCst);
    }
}

fn journey() -> impl Iterator<Item = &'static str> {
    include_str!("journey.txt").lines().filter(|it| !it.is_empty() && !it.starts_with('#'))
}

/// Repeats the journey with new accounts. One ends at its first failure, since later lines depend on earlier ones.
fn travel(user: impl Fn(usize) -> User, is_over: &AtomicBool) -> (Vec<User>, Vec<String>) {
    let (mut users, mut failures) = (Vec::new(), Vec::new());
    while !is_over.load(SeqCst) {
        let mut user = user(users.len() + failures.len());
        match journey().try_for_each(|line| user.run(line)) {
            Ok(()) => users.push(user),
            Err(why) => {
                eprintln!("{why}");
                failures.push(why);
            }
        }
    }
    (users, failures)
}
