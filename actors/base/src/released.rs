//! Helpers for rolling upgrades: earlier layouts of a type, and commands that the previous release lacks.

use entity::{Command, Kind, Never, Operating, Query, Stop};

/// A field of a patch in an earlier layout: left out, cleared, or set.
pub type Patched<T> = Option<Option<T>>;

/// Asks a query that tells whether the cluster is finalized. A leader of the previous release does not know it.
///
/// # Errors
///
/// [`Stop::Suspended`]
pub fn ask_finalized<Q: Query<Reply = bool, Error = Never>>(
    of: &<Q::Kind as Kind>::Key,
    query: &Q,
    cx: &mut Operating<'_>,
) -> Result<bool, Stop> {
    Ok(cx.if_supported(|cx| cx.ask(of, query))? == Some(Ok(true)))
}

/// Sends a command that is new in this release.
///
/// # Errors
///
/// [`Stop`], with the refusal of the entity, or with `unsupported` if a node of the previous release leads its shard.
pub fn call_new<C: Command>(
    to: &<C::Kind as Kind>::Key,
    command: &C,
    unsupported: C::Error,
    cx: &mut Operating<'_>,
) -> Result<C::Reply, Stop> {
    Ok(cx.if_supported(|cx| cx.call(to, command))?.unwrap_or(Err(unsupported))?)
}

/// Declares layouts that are only read, with their conversions: the fields in stored order, then the values of those
/// that were added.
///
/// Arguments of `#[data]` follow the name in parentheses. A field whose type has changed too names how it holds that
/// type: `=> one`, `=> option`, `=> list`, `=> boxed` for an optional box, or `=> options` for a list of options.
#[macro_export]
macro_rules! old_layouts {
    ($($public:vis struct $old:ident $(($($argument:tt)+))? for $new:ident {
        $($field:ident: $type:ty $(=> $shape:ident)?),+ $(; $added:ident = $value:expr)*
    })+) => { $(
        #[doc = concat!("The layout before `", stringify!($new), "`.")]
        #[::entity::data($($($argument)+)?)]
        $public struct $old { $($field: $type),+ }

        impl From<$old> for $new {
            fn from(old: $old) -> Self {
                Self {
                    $($field: $crate::layouts!(@field old.$field, From::from $(, $shape)?),)+
                    $($added: $value),*
                }
            }
        }
    )+ };
}

/// As [`old_layouts!`], for the layouts of the previous release, which are written until the cluster is finalized.
#[macro_export]
macro_rules! layouts {
    (@field $value:expr, $by:expr) => { $value };
    (@field $value:expr, $by:expr, one) => { $by($value) };
    (@field $value:expr, $by:expr, option) => { $value.map($by) };
    (@field $value:expr, $by:expr, boxed) => { $value.map(|it| Box::new($by(*it))) };
    (@field $value:expr, $by:expr, list) => { $value.into_iter().map($by).collect() };
    (@field $value:expr, $by:expr, options) => { $value.into_iter().map(|it| it.map($by)).collect() };
    ($($public:vis struct $old:ident $(($($argument:tt)+))? for $new:ident {
        $($field:ident: $type:ty $(=> $shape:ident)?),+ $(; $added:ident = $value:expr)*
    })+) => { $(
        #[doc = concat!("The layout before `", stringify!($new), "`.")]
        #[::entity::data($($($argument)+)?)]
        $public struct $old { $($field: $type),+ }

        impl From<$new> for $old {
            fn from(new: $new) -> Self {
                Self { $($field: $crate::layouts!(@field new.$field, From::from $(, $shape)?)),+ }
            }
        }

        impl ::entity::Upgrade<$old> for $new {
            fn up(old: $old) -> Self {
                Self {
                    $($field: $crate::layouts!(@field old.$field, ::entity::Upgrade::up $(, $shape)?),)+
                    $($added: $value),*
                }
            }

            fn down(&self) -> $old {
                self.clone().into()
            }
        }
    )+ };
}
