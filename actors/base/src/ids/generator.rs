//! Generator entity, which allocates ranges of ids, and the operations and formats of ids.

use entity::builtin::prelude::*;
use entity::digest::sha256;

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct GeneratorId(pub u16);

entity::key! { GeneratorId(u16) }

/// Most generators: their number has 10 bits of an id.
pub const GENERATORS_MAX: u16 = 1 << 10;

/// Most ids in one request.
pub const IDS_MAX: u32 = 1_000;

/// Places of one millisecond: the sequence has 12 bits of an id.
pub const SEQUENCE_MAX: u64 = 1 << 12;

/// How far the times of ids may run ahead of the clock, in milliseconds. Bounds how many are given out at once, and how
/// long a cluster has to be stopped before it continues from a backup.
pub const AHEAD_MILLIS_MAX: u64 = 1_000;

/// Where the time of 64-bit ids begins: 2026-01-01T00:00:00Z. It has 41 bits, which last until 2095.
pub const EPOCH: Time = Time(1_767_225_600_000_000);

impl GeneratorId {
    /// The generator of an account: the ids that it gets rise.
    pub fn of(account: Id) -> Self {
        let [.., high, low] = sha256(&account.0.to_be_bytes());
        Self(u16::from_be_bytes([high, low]) % GENERATORS_MAX)
    }
}

/// A place in the time of a generator: milliseconds since [`EPOCH`], times [`SEQUENCE_MAX`], and a sequence.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub struct IdPosition(pub u64);

/// A range of allocated places.
#[data]
pub struct AllocatedIdRange {
    /// The first place of the range, which is contiguous.
    pub first: IdPosition,
}

refusals! {
    /// Why no places are given out.
    pub TakeError {
        Count { count: u64 } => 422 "id_count" "{count} ids were asked for; ask for 1 to {IDS_MAX} at once.",
        Ahead => 429 "ids_too_fast" "More ids were made than a clock has room for. Wait for a second.",
    }

    /// Why an id is not decoded.
    pub DecodeError {
        Unknown => 422 "id_unknown" "This is neither a 64-bit id of roost, nor a ULID in capitals, nor a UUID of version 7.",
    }
}

/// A generator, whose state is the first unallocated place.
#[data]
#[derive(Default)]
pub struct IdGenerator {
    next: IdPosition,
}

#[actor("ids.generator", key = GeneratorId, inspection = Restricted)]
impl IdGenerator {
    /// Takes places that no other request gets.
    #[command(1, json)]
    fn take(
        &mut self,
        cx: &mut Context,
        /// How many: 1 to [`IDS_MAX`].
        count: u32,
    ) -> Result<AllocatedIdRange, TakeError> {
        if !(1..=IDS_MAX).contains(&count) {
            return Err(TakeError::Count { count: count.into() });
        }
        let millis = u64::try_from(cx.now().since(EPOCH).as_millis()).unwrap_or(u64::MAX);
        let now = IdPosition(millis.saturating_mul(SEQUENCE_MAX));
        // Positions never repeat, even after a clock went back or a state was restored from a backup.
        let first = self.next.max(now);
        let next = IdPosition(first.0 + u64::from(count));
        if next.0 > now.0 + AHEAD_MILLIS_MAX * SEQUENCE_MAX {
            return Err(TakeError::Ahead);
        }

        self.next = next;
        Ok(AllocatedIdRange { first })
    }
}

fn one() -> u32 {
    1
}

/// Ids that were made.
#[json]
pub struct GeneratedIds {
    /// In the order in which they were made, at most [`IDS_MAX`](crate::ids::api::IDS_MAX).
    pub ids: Vec<String>,
}

/// Makes unique ids that sort by the time when they were made. None of them is ever given out again.
#[operation(errors(TakeError))]
async fn make_ids(
    cx: &RequestContext,
    /// `snowflake` (64 bits), `ulid` or `uuid` (version 7); `snowflake` when not given.
    #[serde(default)]
    format: IdFormat,
    /// How many: 1 to 1,000, one when not given.
    #[serde(default = "one")]
    count: u32,
) -> Result<GeneratedIds, Problem> {
    let generator = GeneratorId::of(cx.account()?);
    let seed = if format == IdFormat::Snowflake { [0; 32] } else { cx.secret().await? };
    let first = cx.call(&generator, &Take { count }).await?.first.0;
    let places = (first..first + u64::from(count)).map(IdPosition);
    Ok(GeneratedIds { ids: places.map(|it| write(format, generator, it, &seed)).collect() })
}

/// The decoded fields of an id.
#[json]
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

/// Tells when an id was made, and where. Ids of other systems have a time, too, if they are ULIDs or UUIDs of version 7.
#[operation(errors(DecodeError))]
async fn decode_id(
    _: &RequestContext,
    /// The id, as it was answered.
    id: String,
) -> Result<IdView, Problem> {
    let IdFields { format, time, generator, sequence } = read(&id).ok_or(DecodeError::Unknown)?;
    Ok(IdView { format, time, generator: generator.0, sequence })
}

// Places of generators as ids: 64 bits, ULID and `UUIDv7`.
//
// | id | bits, from the highest |
// |---|---|
// | 64-bit | 0, 41 milliseconds since `EPOCH`, 10 generator, 12 sequence |
// | ULID | 48 milliseconds since 1970, 12 sequence, 10 generator, 58 random |
// | `UUIDv7` (RFC 9562) | 48 milliseconds since 1970, version, 12 sequence, variant, 10 generator, 52 random |

/// How an id is written.
#[json]
#[derive(Copy, Default)]
pub enum IdFormat {
    /// 64 bits as a decimal number; in JSON a string, since numbers there have 53 bits.
    #[default]
    Snowflake,
    /// 26 characters of Crockford's base 32.
    Ulid,
    /// A UUID of version 7.
    Uuid,
}

/// The fields of an id.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct IdFields {
    pub format: IdFormat,
    /// When it was made, to the millisecond.
    pub time: Time,
    /// Its generator, if roost made it.
    pub generator: GeneratorId,
    /// Its number within the millisecond, if roost made it.
    pub sequence: u16,
}

const ULID_CHARS: usize = 26;

const ULID_ALPHABET: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/// Where the dashes of a UUID are.
const UUID_DASHES: [usize; 4] = [8, 13, 18, 23];

const UUID_CHARS: usize = 36;

/// Microseconds of a millisecond.
const MILLI: u64 = 1_000;

/// Writes the id of a place. `seed` is secret: random bits come from it.
pub fn write(
    format: IdFormat,
    generator: GeneratorId,
    IdPosition(place): IdPosition,
    seed: &[u8; 32],
) -> String {
    let (millis, sequence) = (place / SEQUENCE_MAX, place % SEQUENCE_MAX);
    let generator = u64::from(generator.0);
    if format == IdFormat::Snowflake {
        return (millis << 22 | generator << 12 | sequence).to_string();
    }
    let digest = sha256(&[&seed[..], &place.to_be_bytes()].concat());
    let random = u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
    let time = u128::from(EPOCH.0 / MILLI + millis) << 80;
    match format {
        IdFormat::Uuid => {
            let low = 0b10 << 62 | generator << 52 | random >> 12;
            uuid(time | 7 << 76 | u128::from(sequence) << 64 | u128::from(low))
        }
        IdFormat::Ulid | IdFormat::Snowflake => {
            let low = u128::from(generator) << 58 | u128::from(random >> 6);
            ulid(time | u128::from(sequence) << 68 | low)
        }
    }
}

/// Reads an id of any format.
pub fn read(text: &str) -> Option<IdFields> {
    let parts = |format, millis: u64, generator: u128, sequence: u128| {
        let low = |bits: u128, end: u64| u16::try_from(bits % u128::from(end)).expect("few bits");
        let generator = GeneratorId(low(generator, GENERATORS_MAX.into()));
        let time = Time(millis.saturating_mul(MILLI)).min(Time::MAX);
        IdFields { format, time, generator, sequence: low(sequence, SEQUENCE_MAX) }
    };
    let since_1970 = |bits: u128| u64::try_from(bits >> 80).expect("48 bits are left");
    match text.len() {
        ULID_CHARS => {
            let digit = |it| ULID_ALPHABET.iter().position(|known| *known == it);
            let bits =
                text.bytes().try_fold(0_u128, |bits, it| Some(bits << 5 | digit(it)? as u128))?;
            (ulid(bits) == text)
                .then(|| parts(IdFormat::Ulid, since_1970(bits), bits >> 58, bits >> 68))
        }
        UUID_CHARS => {
            let bits = u128::from_str_radix(&text.replace('-', ""), 16).ok()?;
            let is_version_7 = bits >> 76 & 15 == 7 && bits >> 62 & 3 == 2;
            (is_version_7 && uuid(bits) == text.to_ascii_lowercase())
                .then(|| parts(IdFormat::Uuid, since_1970(bits), bits >> 52, bits >> 64))
        }
        _ => {
            let id =
                text.parse::<u64>().ok().filter(|it| it >> 63 == 0 && it.to_string() == text)?;
            let bits = u128::from(id);
            Some(parts(IdFormat::Snowflake, EPOCH.0 / MILLI + (id >> 22), bits >> 12, bits))
        }
    }
}

fn ulid(bits: u128) -> String {
    let digit = |place: usize| char::from(ULID_ALPHABET[(bits >> (5 * place) & 31) as usize]);
    (0..ULID_CHARS).rev().map(digit).collect()
}

fn uuid(bits: u128) -> String {
    let mut text = format!("{bits:032x}");
    for place in UUID_DASHES {
        text.insert(place, '-');
    }
    text
}
