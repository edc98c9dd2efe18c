//! The program. It has no authentication, so any client may order at the cost of any wallet.

use orders::{order, wallet};

fn main() -> std::process::ExitCode {
    roost::App::new("orders").service(order::service()).service(wallet::service()).main()
}
