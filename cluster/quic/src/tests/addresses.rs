//! Names with several addresses.

use std::net::{Ipv6Addr, SocketAddr};

use cluster::transport::NodeId;
use tokio::time::timeout;

use super::world::{ROUND, place, simulate};
use crate::endpoint::connect_any;
use crate::identity::name;

#[test]
fn every_address_that_the_socket_can_reach_is_tried() {
    simulate(1, async |world| {
        let (one, _two, _three) = (world.start(1), world.start(2), world.start(3));
        let (inner, ipv6) = (&one.quic.0, SocketAddr::from((Ipv6Addr::LOCALHOST, 4_100)));
        let connect = async |addresses| {
            let (name, mut failure) = (name(NodeId(2), &inner.label), None);
            let connecting = connect_any(inner, addresses, &name, &mut failure);
            timeout(ROUND, connecting).await.expect("it ends").map(|it| it.remote_address())
        };
        let (silent, other_node) = (place(9), place(3));
        assert_eq!(connect(vec![ipv6, silent, other_node, place(2)]).await, Ok(place(2)));
        let why = connect(vec![ipv6, other_node]).await.unwrap_err();
        assert!(why.contains("another node answers"), "{why}");
        let why = connect(vec![ipv6]).await.unwrap_err();
        assert!(why.contains("reaches none of [[::1]:4100]"), "{why}");
    });
}
