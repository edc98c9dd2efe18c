//! The libraries `math` and `bit`.

use crate::machine::{LuaResult, LuaReturnValues, LuaVm, NativeArguments, one};
use crate::value::{LuaValue, NativeFunction};

pub(crate) static FUNCTIONS: &[NativeFunction] = &[
    ("abs", |vm, it| one(it.number(vm, 0)?.abs())),
    ("acos", |vm, it| one(it.number(vm, 0)?.acos())),
    ("asin", |vm, it| one(it.number(vm, 0)?.asin())),
    ("atan", |vm, it| one(it.number(vm, 0)?.atan())),
    ("atan2", |vm, it| one(it.number(vm, 0)?.atan2(it.number(vm, 1)?))),
    ("ceil", |vm, it| one(it.number(vm, 0)?.ceil())),
    ("cos", |vm, it| one(it.number(vm, 0)?.cos())),
    ("cosh", |vm, it| one(it.number(vm, 0)?.cosh())),
    ("deg", |vm, it| one(it.number(vm, 0)?.to_degrees())),
    ("exp", |vm, it| one(it.number(vm, 0)?.exp())),
    ("floor", |vm, it| one(it.number(vm, 0)?.floor())),
    ("fmod", remainder),
    ("frexp", split_exponent),
    ("ldexp", |vm, it| one(scale(it.number(vm, 0)?, it.integer(vm, 1)?))),
    ("log", |vm, it| one(it.number(vm, 0)?.ln())),
    ("log10", |vm, it| one(it.number(vm, 0)?.log10())),
    ("max", |vm, it| one(fold(vm, it, |a, b| if b > a { b } else { a })?)),
    ("min", |vm, it| one(fold(vm, it, |a, b| if b < a { b } else { a })?)),
    ("mod", remainder),
    ("modf", |vm, it| {
        let number = it.number(vm, 0)?;
        let fraction = if number.is_infinite() { 0.0 } else { number.fract() };
        Ok(vec![number.trunc().into(), fraction.into()])
    }),
    ("pow", |vm, it| one(it.number(vm, 0)?.powf(it.number(vm, 1)?))),
    ("rad", |vm, it| one(it.number(vm, 0)?.to_radians())),
    ("random", random),
    ("randomseed", |vm, it| {
        vm.random = (it.integer(vm, 0)? as u64) << 16 | 0x330e;
        Ok(Vec::new())
    }),
    ("sin", |vm, it| one(it.number(vm, 0)?.sin())),
    ("sinh", |vm, it| one(it.number(vm, 0)?.sinh())),
    ("sqrt", |vm, it| one(it.number(vm, 0)?.sqrt())),
    ("tan", |vm, it| one(it.number(vm, 0)?.tan())),
    ("tanh", |vm, it| one(it.number(vm, 0)?.tanh())),
];

pub(crate) static BIT_FUNCTIONS: &[NativeFunction] = &[
    ("arshift", |vm, it| shift(vm, it, i32::wrapping_shr)),
    ("band", |vm, it| combine(vm, it, |a, b| a & b)),
    ("bnot", |vm, it| one(f64::from(!bits(it.number(vm, 0)?)))),
    ("bor", |vm, it| combine(vm, it, |a, b| a | b)),
    ("bswap", |vm, it| one(f64::from(bits(it.number(vm, 0)?).swap_bytes()))),
    ("bxor", |vm, it| combine(vm, it, |a, b| a ^ b)),
    ("lshift", |vm, it| shift(vm, it, i32::wrapping_shl)),
    ("rol", |vm, it| shift(vm, it, i32::rotate_left)),
    ("ror", |vm, it| shift(vm, it, i32::rotate_right)),
    ("rshift", |vm, it| shift(vm, it, |a, by| (a as u32).wrapping_shr(by) as i32)),
    ("tobit", |vm, it| one(f64::from(bits(it.number(vm, 0)?)))),
    ("tohex", to_hex),
];

fn fold(vm: &LuaVm<'_>, it: &NativeArguments, join: impl Fn(f64, f64) -> f64) -> LuaResult<f64> {
    (1..it.values.len()).try_fold(it.number(vm, 0)?, |all, at| Ok(join(all, it.number(vm, at)?)))
}

fn remainder(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (dividend, divisor) = (it.number(vm, 0)?, it.number(vm, 1)?);
    // Long division, with up to one round for each bit between the exponents.
    vm.meter.spend(exponent_bits(dividend).abs_diff(exponent_bits(divisor)) as usize);
    one(dividend % divisor)
}

fn exponent_bits(number: f64) -> i64 {
    (number.to_bits() >> 52 & 0x7ff) as i64
}

fn split_exponent(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let number = it.number(vm, 0)?;
    let exponent = match number {
        _ if number.is_normal() => exponent_bits(number) - 1022,
        _ if number.is_subnormal() => exponent_bits(scale(number, 64)) - 1022 - 64,
        _ => 0,
    };
    Ok(vec![scale(number, -exponent).into(), exponent.into()])
}

/// In three parts, since the power alone may be out of range.
fn scale(number: f64, exponent: i64) -> f64 {
    let exponent = exponent.clamp(-3000, 3000) as i32;
    let third = 2f64.powi(exponent / 3);
    number * 2f64.powi(exponent % 3) * third * third * third
}

/// The generator is `lrand48` of POSIX, so a seed gives the numbers that it gives in Redis.
fn random(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    vm.random = vm.random.wrapping_mul(0x5_deec_e66d).wrapping_add(11) % (1 << 48);
    let fraction = f64::from((vm.random >> 17) as i32 % i32::MAX) / f64::from(i32::MAX);
    let (low, high) = match it.values.len() {
        0 => return one(fraction),
        1 => (1, it.integer(vm, 0)?),
        2 => (it.integer(vm, 0)?, it.integer(vm, 1)?),
        _ => return Err(vm.error("wrong number of arguments")),
    };
    if low > high {
        return Err(it.bad(vm, it.values.len() - 1, "interval is empty"));
    }
    one((fraction * (high - low + 1) as f64).floor() + low as f64)
}

/// The lowest 32 bits of the nearest integer.
fn bits(number: f64) -> i32 {
    number.round_ties_even() as i64 as i32
}

fn combine(vm: &LuaVm<'_>, it: &NativeArguments, join: fn(i32, i32) -> i32) -> LuaReturnValues {
    one(f64::from(bits(fold(vm, it, |a, b| join(bits(a), bits(b)).into())?)))
}

fn shift(vm: &LuaVm<'_>, it: &NativeArguments, apply: fn(i32, u32) -> i32) -> LuaReturnValues {
    one(f64::from(apply(bits(it.number(vm, 0)?), bits(it.number(vm, 1)?) as u32 & 31)))
}

fn to_hex(vm: &mut LuaVm<'_>, it: &NativeArguments) -> LuaReturnValues {
    let (number, width) = (bits(it.number(vm, 0)?), it.integer_or(vm, 1, 8)?);
    let digits = if width < 0 { format!("{number:08X}") } else { format!("{number:08x}") };
    vm.meter.spend(10);
    one(LuaValue::Text(vm.text(&digits[8 - width.unsigned_abs().min(8) as usize..])?))
}
