//! Splits a long list of cases over several tests, so that each is short and they can run in parallel.

/// One of the four parts of a list.
#[derive(Clone, Copy)]
pub(crate) struct CasePart(pub(crate) usize);

impl CasePart {
    /// The cases of this part.
    pub(crate) fn of<T>(self, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
        cases.into_iter().skip(self.0).step_by(4)
    }
}

/// Makes a module of tests that call the function of that name, each with another [`CasePart`].
macro_rules! test_in_parts {
    ($check:ident) => {
        test_in_parts!($check: part_0 0, part_1 1, part_2 2, part_3 3);
    };
    ($check:ident: $($test:ident $index:literal),+) => {
        mod $check {
            $(#[test]
            fn $test() {
                super::$check($crate::parts::CasePart($index));
            })+
        }
    };
}

pub(crate) use test_in_parts;
