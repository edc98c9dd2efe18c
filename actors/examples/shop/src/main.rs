//! The program: `cargo run -- dev` serves three nodes, and `cargo run -- --help` lists all commands.
//!
//! `dev` takes the token `dev-NAME` as a user. In production, add `.authenticate(..)` or `.with(roost::accounts())`.

mod stock;
#[cfg(test)]
mod tests;

fn main() -> std::process::ExitCode {
    roost::App::new("shop").release(1).service(stock::service()).main()
}
