//! Refusals: HTTP status, stable code, and a message that says what to do.

use crate::kind::JsonOutput;
use crate::{Data, Never};

/// An error response: the problem details of RFC 9457.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Problem {
    /// Its HTTP status and stable code.
    pub class: ProblemClass,
    /// A sentence that describes this occurrence, and says what to do.
    pub detail: String,
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.detail)
    }
}

impl std::error::Error for Problem {}

impl<R: Refusal> From<R> for Problem {
    fn from(refusal: R) -> Self {
        refusal.problem()
    }
}

/// A type of error response, as part of an API's contract.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct ProblemClass {
    /// HTTP status.
    pub status: u16,
    /// Stable: never changes once released.
    pub code: &'static str,
}

impl ProblemClass {
    /// An occurrence of this problem.
    pub fn because(self, detail: impl Into<String>) -> Problem {
        Problem { class: self, detail: detail.into() }
    }
}

/// Why an entity refuses a command or a query. Write [`refusals!`](crate::refusals) to implement it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the error of a handler",
    note = "declare the error with refusals!, which gives each case a status, a code and a sentence"
)]
#[doc(alias("error"))]
pub trait Refusal: Data + JsonOutput {
    /// Every problem that [`Refusal::problem`] can yield, except those of retired cases.
    const PROBLEMS: &'static [ProblemClass];

    /// The error response for the caller.
    fn problem(&self) -> Problem;
}

impl Refusal for Never {
    const PROBLEMS: &'static [ProblemClass] = &[];

    fn problem(&self) -> Problem {
        match *self {}
    }
}

/// Declares refusals: each with its fields, HTTP status, stable code and sentence, once.
///
/// The sentence also serves as its documentation. A name in braces is a field of the refusal, or a constant. The fields
/// have no comments, so their names should include the unit.
///
/// Mark a case `#[retired]` if no handler produces it but stored replies may hold it. It still decodes and has its problem,
/// but the description of the API leaves it out.
///
/// ```
/// # use entity::{refusals, Refusal};
/// refusals! {
///     /// Why a door stays shut.
///     pub OpenError {
///         Teeth { teeth: u32 } => 422 "door_key_teeth" "The key has {teeth} teeth; use one with 5.",
///         #[retired]
///         Rusty => 409 "door_rusty" "The lock was stuck; try again.",
///         Night => 409 "door_night" "It is night; come back tomorrow.",
///     }
/// }
/// assert_eq!(OpenError::Teeth { teeth: 3 }.problem().detail, "The key has 3 teeth; use one with 5.");
/// assert_eq!(OpenError::PROBLEMS.len(), 2);
/// ```
#[macro_export]
macro_rules! refusals {
    (@with $data:ident $(
        $(#[$meta:meta])*
        $vis:vis $name:ident { $(
            $(#[$retired:ident])?
            $variant:ident $({ $($(#[$of_field:meta])* $field:ident: $type:ty),+ $(,)? })?
                => $status:literal $code:literal $detail:literal
        ),+ $(,)? }
    )+) => { $(
        #[$crate::export::$data]
        $(#[$meta])*
        $vis enum $name { $(
            #[doc = $detail]
            $variant $({ $(
                #[doc = stringify!($field)]
                $(#[$of_field])*
                $field: $type,
            )+ })?,
        )+ }

        impl $crate::Refusal for $name {
            const PROBLEMS: &'static [$crate::ProblemClass] = &[$(
                $(#[cfg(false)] #[$retired])?
                $crate::ProblemClass { status: $status, code: $code },
            )+];

            fn problem(&self) -> $crate::Problem {
                $($($crate::refusals! { @mark $retired })?)+
                match self { $(
                    Self::$variant $({ $($field),+ })? =>
                        $crate::ProblemClass { status: $status, code: $code }.because(format!($detail)),
                )+ }
            }
        }
    )+ };
    (@mark retired) => {};
    (@mark $other:ident) => { compile_error!("the only attribute of a case is #[retired]"); };
    (@with $($other:tt)*) => {
        compile_error!(
            "write refusals! { pub CartError { Closed => 409 \"cart_closed\" \"It is closed.\", Full { max: u32 } => 409 \"cart_full\" \"At most {max} fit.\" } }"
        );
    };
    ($($refusals:tt)*) => { $crate::refusals! { @with data $($refusals)* } };
}

/// Declares the errors of an application's handlers, each with an HTTP status, a stable code and a sentence. The syntax
/// is that of [`refusals!`](crate::refusals). Cases can be added and reordered without a new version.
#[macro_export]
macro_rules! application_refusals {
    ($($refusals:tt)*) => { $crate::refusals! { @with application_refusal $($refusals)* } };
}

/// Gives a type whose text form is in `Display` and `FromStr` the same form in JSON.
macro_rules! text_in_json {
    ($type:ty, $schema:tt) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = String::deserialize(from)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }

        impl schemars::JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!($schema)
            }
        }
    };
}
pub(crate) use text_in_json;
