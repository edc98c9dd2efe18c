//! Clips, the program that processes them, and what players would make of its output.

mod clip;
mod joined;
mod worker;

pub(crate) use clip::{Clip, decode, numbered};
pub(crate) use joined::{BITS_PER_SECOND_MAX, Joined, probe};
pub(crate) use worker::{refusal, run, start};
