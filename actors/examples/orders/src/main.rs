//! The program. It has no authentication, so only the users of `dev` can order. Any of them may name any wallet.

use orders::{order, wallet};

fn main() -> std::process::ExitCode {
    roost::App::new("orders").service(order::service()).service(wallet::service()).main()
}
