//! The protocols and workers of a node: the one entry of each is here.

use config::Section;
use gateway::part::PartType;
use gateway::site::SITE;

/// In the order in which they are opened: each may use what those above it provide.
pub const PARTS: &[PartType] = &[
    PartType::of::<gateway::keys::Keys>(),
    PartType::of::<storage::Storage>(),
    PartType::of::<senders::Notifications>(),
    PartType::of::<video::Video>(),
    PartType::of::<pictures::Pictures>(),
    PartType::of::<proxy::Proxy>(),
    PartType::of::<telemetry::TelemetryPart>(),
    PartType::of::<acme::Acme>(),
    PartType::of::<functions::FunctionsPart>(),
    PartType::of::<crawler_part::Crawler>(),
    PartType::of::<oidc::Oidc>(),
    PartType::of::<ofrep::Ofrep>(),
    PartType::of::<s3::S3>(),
    PartType::of::<sqs::Sqs>(),
    PartType::of::<redis_port::RedisPort>(),
    PartType::of::<uploads::Uploads>(),
    PartType::of::<drive_part::Drives>(),
    PartType::of::<streaming::Streaming>(),
    PartType::of::<search_part::Search>(),
    PartType::of::<warehouse_part::Warehouse>(),
    PartType::of::<backfill::Backfill>(),
    PartType::of::<backup::Backup>(),
    PartType::of::<backup::PartialRestore>(),
    PartType::of::<monitoring::Monitoring>(),
    // These stay last: the console shows the figures of all others, over a channel of Centrifugo's.
    PartType::of::<operator::Operator>(),
    PartType::of::<centrifugo::Centrifugo>(),
];

/// All sections of the configuration.
pub fn sections() -> Vec<Section> {
    PARTS.iter().flat_map(|it| it.sections).copied().chain([gateway::LIMITS, SITE]).collect()
}
