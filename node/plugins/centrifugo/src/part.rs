//! The part: its routes, and the state that its sessions share.

use std::mem::take;
use std::sync::Arc;

use axum::routing::get;
use config::{Config, Section, SettingError};
use entity::Permission;
use gateway::Gateway;
use gateway::part::{Mount, OpenError, Part};
use gateway::status::StatusChannel;

use crate::channels::{ChannelHub, described};
use crate::description::describe;
use crate::knobs::SessionLimits;
use crate::namespaces::{self, Broker, RealtimeSettings};
use crate::socket::{self, RevocationWatcher};

/// Centrifugo's client protocol and server API. It serves the [`StatusChannel`] if an earlier part has provided one.
#[derive(Debug, Default)]
pub struct Centrifugo {
    settings: RealtimeSettings,
    knobs: SessionLimits,
}

/// What all sessions of a node share.
#[derive(Debug)]
pub(crate) struct RealtimeState {
    pub(crate) gateway: Arc<Gateway>,
    /// What clients follow.
    pub(crate) hub: ChannelHub,
    /// Channels in namespaces.
    pub(crate) broker: Broker,
    /// The tokens of connections.
    pub(crate) watchlist: RevocationWatcher,
}

impl Centrifugo {
    /// Without namespaces, and with other limits: for simulations.
    pub fn with_knobs(knobs: SessionLimits) -> Self {
        Self { knobs, ..Self::default() }
    }
}

impl Part for Centrifugo {
    const SECTIONS: &[Section] = &RealtimeSettings::SECTIONS;

    fn read(config: &Config) -> Result<Self, SettingError> {
        Ok(Self { settings: RealtimeSettings::read(config)?, knobs: SessionLimits::default() })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let (gateway, status) = (Arc::clone(&node.gateway), node.find::<StatusChannel>());
        let described = described(&node.channels, status.as_ref(), &mut node.description.generator);
        node.description.extensions.insert("x-channels".to_owned(), described);

        node.permit(
            Permission::of("realtime").unaudited(),
            &[namespaces::LEGACY_API.name, namespaces::SERVER_API.name],
        );

        let hub =
            ChannelHub::new(gateway.driver.clone(), take(&mut node.channels), self.knobs, status);
        let broker = Broker::new(self.settings, gateway.driver.clone(), hub.clone());
        let watchlist = RevocationWatcher::new(gateway.authenticator.clone());
        let state = Arc::new(RealtimeState { gateway, hub, broker, watchlist });
        node.route(socket::PATH, get(socket::upgrade).with_state(Arc::clone(&state)));
        node.adapter(socket::HTTP_STREAM, &state, socket::http_stream);
        node.adapter(socket::SSE, &state, socket::server_sent_events);
        node.adapter(socket::EMULATION, &state, socket::emulate);
        node.adapter(namespaces::SERVER_API, &state, namespaces::serve_api);
        node.adapter(namespaces::LEGACY_API, &state, namespaces::serve_api);
        describe(&mut node.description);
        Ok(())
    }
}
