//! Operation that generates ids.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::ids::api::{GeneratorId, Place, Take, TakeError};
use crate::ids::format::{IdFormat, write};

/// Makes unique ids that sort by the time when they were made. None of them is ever given out again.
#[data]
pub struct MakeIds {
    /// `snowflake` (64 bits), `ulid` or `uuid` (version 7); `snowflake` when not given.
    #[serde(default)]
    pub format: IdFormat,
    /// How many: 1 to 1,000, one when not given.
    #[serde(default = "one")]
    pub count: u32,
}

fn one() -> u32 {
    1
}

/// Ids that were made.
#[data]
pub struct MadeIds {
    /// In the order in which they were made, at most [`IDS_MAX`](crate::ids::api::IDS_MAX).
    pub ids: Vec<String>,
}

impl Operation for MakeIds {
    type Reply = MadeIds;

    fn problems() -> Vec<ProblemClass> {
        TakeError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<MadeIds, Stop> {
        let generator = GeneratorId::of(cx.account()?);
        let seed = if self.format == IdFormat::Snowflake { [0; 32] } else { cx.secret()? };
        let first = cx.call(&generator, &Take { count: self.count })??.first.0;
        let places = (first..first + u64::from(self.count)).map(Place);
        Ok(MadeIds { ids: places.map(|it| write(self.format, generator, it, &seed)).collect() })
    }
}
