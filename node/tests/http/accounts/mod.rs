//! Accounts: sessions, tokens, standing, the second factor, and the reset of a password.

mod reset_by_mail;
pub(crate) mod second_factor;
pub(crate) mod sessions;
mod standing;
mod tokens;
