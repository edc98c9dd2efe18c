//! Probe entities for measuring a running cluster: each keeps one small value.

use entity::route::{Method, Of, Route};
use entity::{Caller, Context, Entity, Handle, Permission, contract, data, refusals};

/// Longest value of a probe, in bytes.
pub const VALUE_BYTES_MAX: usize = 4_096;

contract! {
    /// The family of probes, by their numbers.
    pub Probes(u64) "node.probe" = 60_001 {
        commands {
            1: WriteProbe -> u64 | ProbeError,
        }
        queries {
            1: ReadProbe -> ProbeView | ProbeError,
        }
    }
}

/// HTTP routes of probes, for operators.
pub fn routes() -> Vec<Route> {
    let (path, of) = ("/v2/operator/probes/{number}", Of::Path("number"));
    vec![
        Route::command::<WriteProbe>(Method::Put, path, of)
            .scope(Permission::of("cluster").unaudited()),
        Route::query::<ReadProbe>(path, of).scope(Permission::of("cluster")),
    ]
}

/// A probe.
#[data]
#[derive(Default)]
pub struct Probe {
    writes: u64,
    value: String,
}

impl Entity for Probe {
    type Kind = Probes;
    type Tables = ();
}

/// What is in a probe.
#[data]
pub struct ProbeView {
    /// How often it was written. A write that was repeated under its name counts once.
    pub writes: u64,
    /// What was written last.
    pub value: String,
}

refusals! {
    /// Why a probe does nothing.
    pub ProbeError {
        Forbidden => 403 "forbidden" "Only operators may do this.",
        TooLong => 422 "probe_too_long" "A probe keeps at most {VALUE_BYTES_MAX} bytes.",
    }
}

/// Writes a value, and counts it.
#[data]
pub struct WriteProbe {
    /// At most [`VALUE_BYTES_MAX`] bytes.
    pub value: String,
}

impl Handle<WriteProbe> for Probe {
    fn handle(&mut self, write: WriteProbe, cx: &mut Context<'_, Self>) -> Result<u64, ProbeError> {
        if *cx.caller() != Caller::Operator {
            return Err(ProbeError::Forbidden);
        }
        if write.value.len() > VALUE_BYTES_MAX {
            return Err(ProbeError::TooLong);
        }
        self.writes += 1;
        self.value = write.value;
        Ok(self.writes)
    }
}

/// Asks what is in a probe.
#[data]
pub struct ReadProbe {}

impl entity::Answer<ReadProbe> for Probe {
    fn answer(&self, _: ReadProbe, cx: &Context<'_, Self>) -> Result<ProbeView, ProbeError> {
        if *cx.caller() != Caller::Operator {
            return Err(ProbeError::Forbidden);
        }
        Ok(ProbeView { writes: self.writes, value: self.value.clone() })
    }
}
