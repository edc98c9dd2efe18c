//! The program. It has no authentication, so only the users of `dev` can buy. The provider's address is `url` in `[bank]`.
//!
//! `OpenSale` and `SetSecret` have no route: an operator sends them with `tickets entities call`.

use std::time::Duration;

use roost::prelude::*;
use tickets::checkout::Checkout;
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
        .route(Route::start::<Checkout>("/orders/{order}").wait(Duration::from_secs(5)))
        .route(Route::outcome::<Checkout>("/orders/{order}"))
        .route(webhook.anyone().header("webhook-secret", "secret"));
    roost::App::new("tickets").service(service).settings::<Bank>("bank").main()
}
