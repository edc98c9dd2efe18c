//! Probe entities for measuring a running cluster: each keeps one small value.

use entity::builtin::prelude::*;

/// Longest value of a probe, in bytes.
pub const VALUE_BYTES_MAX: usize = 4_096;

pub fn routes() -> Vec<Route> {
    let (path, of) = ("/v2/operator/probes/{number}", Of::Path("number"));
    vec![
        Route::command::<WriteProbe>(Method::Put, path, of)
            .scope(Permission::of("cluster").unaudited()),
        Route::query::<ReadProbe>(path, of).scope(Permission::of("cluster")),
    ]
}

#[data]
#[derive(Default)]
pub struct ProbeEntity {
    writes: u64,
    value: String,
}

/// What is in a probe.
#[data(json)]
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

#[actor("node.probe", key = u64, id = 60_001)]
impl ProbeEntity {
    /// Writes a value, and counts it.
    #[command(1, json)]
    fn write_probe(
        &mut self,
        cx: &mut Context,
        /// At most [`VALUE_BYTES_MAX`] bytes.
        value: String,
    ) -> Result<u64, ProbeError> {
        if *cx.caller() != Caller::Operator {
            return Err(ProbeError::Forbidden);
        }
        if value.len() > VALUE_BYTES_MAX {
            return Err(ProbeError::TooLong);
        }
        self.writes += 1;
        self.value = value;
        Ok(self.writes)
    }

    /// Asks what is in a probe.
    #[query(1, json)]
    fn read_probe(&self, cx: &Context) -> Result<ProbeView, ProbeError> {
        if *cx.caller() != Caller::Operator {
            return Err(ProbeError::Forbidden);
        }
        Ok(ProbeView { writes: self.writes, value: self.value.clone() })
    }
}
