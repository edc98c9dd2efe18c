//! Macros that declare a kind with its commands and queries.

/// Declares kinds: the key, the name, and every command and query with its tag, reply and refusal.
///
/// A call that cannot fail names no refusal. The tag of a kind follows from its name ([`tag_of`](crate::kind::tag_of));
/// one that was released under another tag keeps it, behind the name. `ephemeral` behind both is
/// [`Durability::Ephemeral`](crate::Durability::Ephemeral). `#[frees_space]` before a command is
/// [`Command::FREES_SPACE`](crate::Command::FREES_SPACE).
///
/// ```
/// # use entity::{contract, data, refusals, Command, Kind, Time};
/// contract! {
///     /// The family of doors, by their numbers.
///     pub Doors(u64) "house.door" {
///         commands {
///             1: Open -> Time | OpenError,
///             2: Shut -> (),
///         }
///     }
/// }
///
/// /// Opens the door.
/// #[data]
/// pub struct Open {}
///
/// /// Shuts the door.
/// #[data]
/// pub struct Shut {}
///
/// refusals! {
///     /// Why a door stays shut.
///     pub OpenError {
///         Night => 409 "door_night" "It is night; come back tomorrow.",
///     }
/// }
///
/// assert_eq!((Doors::NAME, Shut::TAG), ("house.door", 2));
/// ```
#[macro_export]
macro_rules! contract {
    (@kinds $tag_of:ident $(
        $(#[$meta:meta])*
        $vis:vis $kind:ident($key:ty) $name:literal $(= $tag:literal)? $($durability:ident)? {
            $(commands { $(
                $(#[$flag:ident])?
                $command_tag:literal: $command:ident -> $reply:ty $(| $error:ty)?
            ),+ $(,)? })?
            $(queries { $(
                $query_tag:literal: $query:ident -> $answer:ty $(| $refusal:ty)?
            ),+ $(,)? })?
        }
    )+) => { $(
        $(#[$meta])*
        #[derive(Debug)]
        $vis enum $kind {}

        impl $crate::Kind for $kind {
            const NAME: &'static str = $name;
            const TAG: u16 = $crate::contract!(@first $($tag,)? $crate::kind::$tag_of($name),);
            $($crate::contract! { @flag $durability })?
            type Key = $key;
            type Commands = ($($($command,)+)?);
            type Queries = ($($($query,)+)?);
        }

        $($(
            impl $crate::Command for $command {
                type Kind = $kind;
                const TAG: u16 = $command_tag;
                type Reply = $reply;
                type Error = $crate::contract!(@type $($error,)? $crate::Never,);
                $($crate::contract! { @flag $flag })?
            }
        )+)?

        $($(
            impl $crate::Query for $query {
                type Kind = $kind;
                const TAG: u16 = $query_tag;
                type Reply = $answer;
                type Error = $crate::contract!(@type $($refusal,)? $crate::Never,);
            }
        )+)?
    )+ };
    (@first $first:expr, $($other:expr,)?) => { $first };
    (@type $first:ty, $($other:ty,)?) => { $first };
    (@flag ephemeral) => {
        const DURABILITY: $crate::Durability = $crate::Durability::Ephemeral;
    };
    (@flag frees_space) => {
        const FREES_SPACE: bool = true;
    };
    (@flag $other:ident) => {
        compile_error!("write `ephemeral` behind the name of a kind, or #[frees_space] before a command");
    };
    (@kinds $($other:tt)*) => {
        compile_error!(
            "write contract! { pub Carts(String) \"shop.cart\" { commands { 1: Add -> u64 | AddError, 2: Clear -> () } queries { 1: Count -> u64 } } }"
        );
    };
    ($($kinds:tt)*) => { $crate::contract! { @kinds tag_of $($kinds)* } };
}

/// Declares kinds of an application apart from their handlers, which `#[actor]` does in one block. The syntax is that
/// of [`contract!`](crate::contract!), and the ids are among [`APPLICATION_TAGS`](crate::kind::APPLICATION_TAGS).
#[macro_export]
macro_rules! application_contract {
    ($($kinds:tt)*) => { $crate::contract! { @kinds application_tag_of $($kinds)* } };
}
