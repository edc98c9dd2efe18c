//! The program. Players are guests: any client may use any name. `roost::auth::Jwt` verifies real users.

use roost::auth::{AuthError, User};

fn main() -> std::process::ExitCode {
    roost::App::new("game-room")
        .service(game_room::room::service())
        .service(game_room::map::service())
        .authenticate(async |token: String| {
            token.strip_prefix("guest-").map(User::new).ok_or(AuthError::Invalid)
        })
        .main()
}
