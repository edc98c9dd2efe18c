//! Macro for enums whose variants have a name and a description.

/// Declares an enum with a list of all variants, their names, and the first lines of their doc comments.
macro_rules! named {
    ($(#[doc = $doc:literal])+ pub enum $type:ident {
        $(#[doc = $what:literal] $(#[doc = $more:literal])* $name:ident,)+
    }) => {
        $(#[doc = $doc])+
        #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
        pub enum $type {
            $(#[doc = $what] $(#[doc = $more])* $name,)+
        }

        impl $type {
            /// All variants, in the order of declaration.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The name of the variant.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)+
                }
            }

            /// Finds a variant by its name.
            pub fn of(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|it| it.name() == name)
            }

            /// The first line of its doc comment.
            pub fn what(self) -> &'static str {
                match self {
                    $(Self::$name => $what.trim_ascii(),)+
                }
            }
        }
    };
}

pub(crate) use named;
