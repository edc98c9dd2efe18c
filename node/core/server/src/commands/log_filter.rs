//! Log filter.

use config::Config;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

use super::error::CommandError;

/// Applies unless the filter names this target. The library of S3 logs every refusal as an error, also a missing key.
const QUIET: &str = "s3s=off";

/// The filter that the configuration names.
pub(super) fn filter(config: &Config) -> Result<EnvFilter, CommandError> {
    let refused = |error: ParseError| {
        let (filter, error) = (config.log.clone(), error.to_string());
        CommandError::Log { filter, error }
    };
    EnvFilter::try_new(format!("{QUIET},{}", config.log)).map_err(refused)
}
