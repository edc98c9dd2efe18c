//! The program. It has no authentication, so only the users of `dev` can buy. The provider's address is `url` in `[bank]`.
//!
//! `OpenSale` and `SetSecret` have no route: an operator sends them with `tickets entities call`.

use roost::prelude::*;
use tickets::event::HoldSeats;
use tickets::provider::{Bank, Settle};

fn main() -> std::process::ExitCode {
    let webhook = Route::operation::<Settle>(Method::Post, "/webhooks/payment");
    let service = tickets::service()
        .route(Route::command::<HoldSeats>(
            Method::Post,
            "/events/{event}/holds",
            Of::Path("event"),
        ))
        .route(webhook.anyone().header("webhook-secret", "secret"));
    roost::App::new("tickets").service(service).settings::<Bank>("bank").main()
}
