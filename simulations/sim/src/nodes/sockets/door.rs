//! Where clients come in: the gateway that ships, on a simulated machine.

use std::sync::Arc;

use boot::secret::{OperatorToken, Secret};
use centrifugo::Centrifugo;
use config::Config;
use gateway::part::Configured;
use gateway::{ConnectionTracker, Gateway, Ports, Remote, Setup};
use runtime::client::Client;
use runtime::clock::Clock;
use tasks::{NodeContext, Offload, Shared};
use tokio::sync::mpsc;

use super::pipe::{PipeBehavior, SimulatedPipe};
use crate::chance::Rng;

/// What all nodes of a world know, and nobody else.
const SECRET: &[u8] = b"not known to anybody outside";

/// Where clients come in. It ends with its node.
pub struct SimulatedGateway {
    arrivals: mpsc::UnboundedSender<SimulatedPipe>,
    connections: ConnectionTracker,
}

impl SimulatedGateway {
    /// Serves clients on a node.
    pub fn open(
        context: &NodeContext,
        client: &Client,
        clock: &Arc<dyn Clock>,
        realtime: Centrifugo,
    ) -> Self {
        let (ports, config) = (ports(context.seed(), Arc::clone(clock)), config());
        let setup = Setup {
            services: actors::services(),
            parts: vec![Configured::of(realtime)],
            limits: gateway::limits(&config).expect("the defaults are sound"),
            client: client.clone(),
            ports,
        };
        let opened = Gateway::open(setup, &config, &Secret::of(SECRET));
        let router = opened.expect("it needs nothing of the machine").router;
        let (connections, (arrivals, mut arriving)) =
            (ConnectionTracker::new(&config), mpsc::unbounded_channel());
        let (tracker, node) = (connections.clone(), context.clone());
        context.spawn(async move {
            loop {
                let held = tracker.enter().await;
                let Some(pipe) = arriving.recv().await else { return };
                node.spawn(tracker.clone().serve(pipe, Remote::LOCAL, router.clone(), held));
            }
        });
        Self { arrivals, connections }
    }

    /// The token that opens the routes for operators.
    pub fn operator_token() -> OperatorToken {
        OperatorToken::of(&Secret::of(SECRET))
    }

    /// The end of a connection that a client holds. None if nobody is there.
    pub fn connect(&self, nature: &PipeBehavior, chance: &mut Rng) -> Option<SimulatedPipe> {
        let (here, there) = SimulatedPipe::pair(nature, chance);
        self.arrivals.send(there).ok().map(|()| here)
    }

    /// Ends in order: whoever is connected is told, and has a moment to end what is under way.
    pub async fn close(self) {
        let Self { arrivals, connections } = self;
        drop(arrivals);
        connections.close().await;
    }
}

/// The ports of a simulated gateway.
pub(in crate::nodes) fn ports(seed: u64, clock: Arc<dyn Clock>) -> Ports {
    let chance = Shared::new(Rng::of(seed, "entropy"));
    let fill = move |bytes: &mut [u8]| {
        chance.with(|it| bytes.fill_with(|| it.draw().to_le_bytes()[0]));
    };
    Ports {
        clock,
        entropy: Arc::new(fill),
        offload: Offload::inline(),
        interactive: Offload::inline(),
        hashes_max: 2,
    }
}

/// Its settings: passwords cost next to nothing.
pub(in crate::nodes) fn config() -> Config {
    Config { argon2_memory_kib: 8, argon2_iterations: 1, ..Config::default() }
}
