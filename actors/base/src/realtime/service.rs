//! Service definition of realtime: entities only. The gateway serves them in Centrifugo's protocols.

use entity::Service;

use crate::realtime::{ChannelLog, PresenceSet};

/// Entities of the channels in namespaces.
pub fn service() -> Service {
    Service::new("realtime").entity::<ChannelLog>().entity::<PresenceSet>()
}
