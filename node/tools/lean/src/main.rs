//! `roost-lean`: the services with search and no other plugin. It is built again in minutes after a change to the core.

use std::process::ExitCode;

fn main() -> ExitCode {
    roost::App::platform().services(actors::services()).with(search_plugin::plugin()).main()
}
