//! The probe macros. Each has two definitions: one for simulations, and a no-op.

/// Whether a [`Mutant`](crate::Mutant) is active. With `one in N`, in one of N cases only.
#[cfg(feature = "simulated")]
#[macro_export]
macro_rules! mutant {
    ($name:ident) => {
        $crate::setting::is_broken($crate::Mutant::$name)
    };
    ($name:ident, one in $of:expr) => {
        $crate::setting::is_broken_now($crate::Mutant::$name, $of)
    };
}

/// Always false: mutants exist only in simulations.
#[cfg(not(feature = "simulated"))]
#[macro_export]
macro_rules! mutant {
    ($name:ident) => {
        false
    };
    ($name:ident, one in $of:expr) => {
        false
    };
}

/// Counts that a [`Rare`](crate::Rare) state was reached, optionally only if a condition holds.
#[cfg(feature = "simulated")]
#[macro_export]
macro_rules! sometimes {
    ($name:ident) => {
        $crate::setting::reached($crate::Rare::$name)
    };
    ($name:ident, $holds:expr) => {
        if $holds {
            $crate::setting::reached($crate::Rare::$name);
        }
    };
}

/// Outside of simulations nothing is counted.
#[cfg(not(feature = "simulated"))]
#[macro_export]
macro_rules! sometimes {
    ($name:ident) => {
        ()
    };
    ($name:ident, $holds:expr) => {
        if false {
            let _: bool = $holds;
        }
    };
}

/// Whether a fault injection [`Point`](crate::Point) fires this time.
#[cfg(feature = "simulated")]
#[macro_export]
macro_rules! buggify {
    ($name:ident) => {
        $crate::setting::fires($crate::Point::$name)
    };
}

/// Always false: points fire only in simulations.
#[cfg(not(feature = "simulated"))]
#[macro_export]
macro_rules! buggify {
    ($name:ident) => {
        false
    };
}

/// The value of a [`Knob`](crate::Knob): the given default, unless a simulation overrides it.
#[cfg(feature = "simulated")]
#[macro_export]
macro_rules! knob {
    ($name:ident, $usual:expr) => {
        $crate::setting::value($crate::Knob::$name, $usual)
    };
}

/// Always the default: only simulations set knobs.
#[cfg(not(feature = "simulated"))]
#[macro_export]
macro_rules! knob {
    ($name:ident, $usual:expr) => {
        $usual
    };
}

/// Reports the fill level of a bounded resource. Exceeding the bound fails the simulation.
#[cfg(feature = "simulated")]
#[macro_export]
macro_rules! bound {
    ($what:literal, $filled:expr, $max:expr) => {
        $crate::setting::filled($what, $filled, $max)
    };
}

/// Outside of simulations nothing is checked.
#[cfg(not(feature = "simulated"))]
#[macro_export]
macro_rules! bound {
    ($what:literal, $filled:expr, $max:expr) => {
        if false {
            let _ = (&$filled, &$max);
        }
    };
}
