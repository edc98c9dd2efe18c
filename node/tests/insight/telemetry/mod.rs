//! Traces and logs of a whole node, with OpenTelemetry's SDKs and with bad input.
//!
//! Covers: `telemetry`.

mod bad_input;
mod operator;
mod sdks;
mod searches;
