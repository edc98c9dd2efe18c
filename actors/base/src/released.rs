//! Earlier layouts of a type.

/// A field of a patch in an earlier layout: left out, cleared, or set.
pub type LegacyPatchField<T> = Option<Option<T>>;

/// Declares earlier layouts with their conversions: the fields in stored order, then the values of those that were added.
///
/// Arguments of `#[data]` follow the name in parentheses. A field whose type has changed too names how it holds that
/// type: `=> one`, `=> option`, `=> list`, or `=> boxed` for an optional box.
///
/// `written` stands before the layouts of the previous release, which are written until the cluster is finalized.
#[macro_export]
macro_rules! old_layouts {
    (@field $value:expr) => { $value };
    (@field $value:expr, one) => { $value.into() };
    (@field $value:expr, option) => { $value.map(From::from) };
    (@field $value:expr, boxed) => { $value.map(|it| Box::new((*it).into())) };
    (@field $value:expr, list) => { $value.into_iter().map(From::from).collect() };
    (written $($public:vis struct $old:ident $(($($argument:tt)+))? for $new:ident {
        $($field:ident: $type:ty),+ $(; $added:ident = $value:expr)*
    })+) => { $(
        $crate::old_layouts! {
            $public struct $old $(($($argument)+))? for $new { $($field: $type),+ $(; $added = $value)* }
        }

        impl ::entity::Upgrade<$old> for $new {
            fn up(old: $old) -> Self {
                old.into()
            }

            fn down(&self) -> $old {
                let Self { $($field,)+ .. } = self.clone();
                $old { $($field),+ }
            }
        }
    )+ };
    ($($public:vis struct $old:ident $(($($argument:tt)+))? for $new:ident {
        $($field:ident: $type:ty $(=> $shape:ident)?),+ $(; $added:ident = $value:expr)*
    })+) => { $(
        #[doc = concat!("The layout before `", stringify!($new), "`.")]
        #[::entity::data($($($argument)+)?)]
        $public struct $old { $($field: $type),+ }

        impl From<$old> for $new {
            fn from(old: $old) -> Self {
                Self {
                    $($field: $crate::old_layouts!(@field old.$field $(, $shape)?),)+
                    $($added: $value),*
                }
            }
        }
    )+ };
}
