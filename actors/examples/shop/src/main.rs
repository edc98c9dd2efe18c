//! The program: `cargo run -- dev` serves three nodes, and `cargo run -- --help` lists all commands.

mod stock;
#[cfg(test)]
mod tests;

fn main() -> std::process::ExitCode {
    roost::App::new("shop").release(1).service(stock::service()).main()
}
