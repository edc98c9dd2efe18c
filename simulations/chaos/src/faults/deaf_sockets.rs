//! Subscribers that never read their socket, and others that vanish without closing it.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, timeout};

use super::slow_clients::UPGRADE;
use crate::client::ChaosClient;
use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::load::ChaosUser;
use crate::machine;
use crate::wires::NamespaceClient;

/// Clients of each kind at each node.
const CLIENTS: u32 = 60;

/// Timeout for a node to detect them: it pings every 25 s, waits 10 s for the answer, and tries for 10 s to send its
/// close frame.
const NOTICED_MAX: Duration = Duration::from_secs(50);

/// Timeout for a subscription to the feed.
const BEGUN_MAX: Duration = Duration::from_secs(10);

/// Allowed growth of a node's memory: the largest backlog of each socket, and a margin for the other load.
const MORE_BYTES: u64 = (2 * CLIENTS as u64 + 100) << 20;

/// Size of the text that is published repeatedly meanwhile, in bytes.
const TEXT_BYTES: usize = 4_000;

/// Pause between posts.
const PACE: Duration = Duration::from_millis(50);

/// The metric of open sockets.
const GAUGE: &str = "roost_sockets";

pub(super) const DEAF_SOCKETS: ChaosFault = ChaosFault {
    name: "deaf-sockets",
    about: "at each node 60 clients follow a feed and read nothing of it, and 60 are gone without a word, while \
            long posts are published",
    network_mode: NetworkMode::Wires,
    passing: &[],
    unnoticed: true,
    possible: machine::has_wires,
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let urls = target.cluster.urls().to_vec();
    let (random_node, mut sockets, mut guests) = (ChaosClient::new(&[]), Vec::new(), Vec::new());
    let speaker = target.ask(ChaosUser::register(&random_node, &urls, "speaker"))?;
    let deaf = target.ask(ChaosUser::register(&random_node, &urls, "deaf"))?;
    target.ask(deaf.follow(&urls, &speaker))?;
    let memory = |target: &ClusterUnderTest<'_>| {
        (1..=NODES).map(|it| target.cluster.memory_bytes(it, "VmRSS")).collect::<Vec<_>>()
    };
    let before = memory(target);
    for node in 1..=NODES {
        let (guest, to) = (NamespaceClient::new(node)?, target.cluster.address(node));
        for _ in 0..CLIENTS {
            for from in [guest.address(), Ipv4Addr::UNSPECIFIED] {
                sockets.push(target.ask(follow(from, to, &deaf))?);
            }
        }
        guests.push(guest);
    }
    for url in &urls {
        let open = target.ask(target.operator.metric(url, GAUGE)).map_err(ChaosError::broken)?;
        if open < f64::from(2 * CLIENTS) {
            return Err(ChaosError::broken(format!("{url} has {open} sockets")));
        }
    }
    guests.iter_mut().try_for_each(NamespaceClient::vanish)?;
    let (began, text, mut more, mut posts) = (Instant::now(), "x".repeat(TEXT_BYTES), 0, 0);
    let took = target.until("nobody is left", NOTICED_MAX, |target| {
        let call = ChaosUser::publication(posts, &text);
        posts += 1;
        target.ask(speaker.client.must(&urls, &call))?;
        for (now, then) in memory(target).into_iter().zip(&before) {
            more = more.max(now.saturating_sub(*then));
        }
        target.rest(PACE)?;
        Ok(urls.iter().try_for_each(|url| {
            match target.ask(target.operator.metric(url, GAUGE))? {
                0.0 => Ok(()),
                open => Err(format!("{url} has {open} sockets after {:?}", began.elapsed())),
            }
        }))
    })?;
    drop(sockets);
    let (took, mib) = (took.as_secs_f64(), more >> 20);
    target.note(format!("the last was cut after {took:.1} s and {posts} posts; {mib} MiB more"));
    if more > MORE_BYTES {
        return Err(ChaosError::broken(format!("a node took {mib} MiB more")));
    }
    Ok(())
}

/// Subscribes to a user's feed from an address of this machine, and returns once the node has
/// confirmed.
async fn follow(
    from: Ipv4Addr,
    to: SocketAddr,
    whose: &ChaosUser,
) -> Result<TcpStream, ChaosError> {
    let work = async {
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::new(IpAddr::V4(from), 0))?;
        let mut stream = socket.connect(to).await?;
        stream.write_all(UPGRADE.as_bytes()).await?;
        let (token, user) = (whose.client.token(), &whose.user);
        let commands = format!(
            "{{\"id\":1,\"connect\":{{\"token\":\"{token}\"}}}}\n\
             {{\"id\":2,\"subscribe\":{{\"channel\":\"feed:{user}\"}}}}"
        );
        stream.write_all(&frame(&commands)).await?;
        let (mut said, mut bytes) = (String::new(), [0; 4_096]);
        while !said.contains("\"id\":2") {
            match stream.read(&mut bytes).await? {
                0 => return Ok(Err(ChaosError::broken(format!("a socket ended: {said}")))),
                read => said.push_str(&String::from_utf8_lossy(&bytes[..read])),
            }
        }
        Ok(Ok(stream))
    };
    let late = |_| ChaosError::broken("a socket does not begin");
    timeout(BEGUN_MAX, work).await.map_err(late)?.map_err(ChaosError::io("a deaf socket"))?
}

/// A client's text frame, with a mask of zeros.
fn frame(text: &str) -> Vec<u8> {
    const TEXT: u8 = 0x81;
    const MASKED: u8 = 0x80;
    const TWO_BYTES: u8 = 126;
    let length = u16::try_from(text.len()).expect("commands are short");
    let mut bytes = vec![TEXT, MASKED | TWO_BYTES];
    bytes.extend(length.to_be_bytes());
    bytes.extend([0; 4]);
    bytes.extend(text.as_bytes());
    bytes
}
