//! Ctrl-C ends a cluster and all of its processes.

use rustix::process::{Signal, kill_process_group, test_kill_process_group};
use testkit::TIMEOUT;
use tokio::runtime::Builder;
use tokio::sync::watch;

use crate::author::Author;
use crate::client::Client;
use crate::cluster::Cluster;

/// Posts published before the signal.
const POSTS: usize = 20;

#[test]
fn ctrl_c_ends_all_of_it_and_it_goes_on_from_there() {
    let mut cluster = Cluster::new("interrupted", 3);
    let (places, urls) = watch::channel(cluster.urls());
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let author = runtime.block_on(Author::register(&Client::new(&urls), 0));
    for post in 0..POSTS {
        runtime.block_on(author.publish(post));
    }
    // A terminal sends the signal to the whole process group.
    let group = cluster.dev.supervisor.pid();
    kill_process_group(group, Signal::INT).unwrap();
    let ended = cluster.dev.supervisor.wait(TIMEOUT).unwrap();
    assert!(ended.success(), "{ended}");
    assert!(test_kill_process_group(group).is_err(), "a process is left");
    cluster.restart(|_| {});
    places.send_replace(cluster.urls());
    runtime.block_on(async {
        author.check(POSTS).await;
        author.publish(POSTS).await;
        author.check(POSTS + 1).await;
    });
}
