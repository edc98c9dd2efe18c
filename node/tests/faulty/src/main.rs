//! An application whose handlers crash and hang on demand.

mod robot;

fn main() -> std::process::ExitCode {
    roost::App::new("faulty").service(robot::service()).main()
}
