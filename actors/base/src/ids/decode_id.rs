//! Decode operation: time, generator and sequence of an id.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::ids::api::DecodeError;
use crate::ids::format::{IdFields, IdFormat, read};

/// Tells when an id was made, and where. Ids of other systems have a time, too, if they are ULIDs or UUIDs of version 7.
#[data]
pub struct DecodeId {
    /// The id, as it was answered.
    pub id: String,
}

/// The decoded fields of an id.
#[data]
pub struct IdView {
    /// Its format.
    pub format: IdFormat,
    /// When it was made, to the millisecond.
    pub time: Time,
    /// The generator that made it, if roost did.
    pub generator: u16,
    /// Its number within the millisecond, if roost made it.
    pub sequence: u16,
}

impl Operation for DecodeId {
    type Reply = IdView;

    fn problems() -> Vec<ProblemClass> {
        DecodeError::PROBLEMS.to_vec()
    }

    fn run(&self, _: &mut Operating<'_>) -> Result<IdView, Stop> {
        let IdFields { format, time, generator, sequence } =
            read(&self.id).ok_or(DecodeError::Unknown)?;
        Ok(IdView { format, time, generator: generator.0, sequence })
    }
}
