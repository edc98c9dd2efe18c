//! The routes of indexes, on a node that has filled them by itself.
//!
//! Covers: `gateway`.

use rig::{Rig, ask, quick};
use roost::auth::{AuthError, User};
use roost::prelude::*;
use roost::{App, Config};
use serde_json::{Value, json};
use testkit::until;

#[data]
#[derive(Default)]
#[expect(unnameable_types, reason = "the requests that its handlers declare are public")]
pub struct Order {
    customer: Option<Id>,
    day: u32,
}

indexes! {
    pub MyOrders "my_orders": Order => Id, u32 = |order| Some((order.customer?, order.day));
    pub ByDay "by_day": Order => u32, () = |order| Some((order.day, ()));
}

#[actor("order", key = String, indexes(MyOrders, ByDay))]
impl Order {
    #[command(1)]
    fn place(&mut self, cx: &mut Context, day: u32) {
        if let Caller::Account(account) = cx.caller() {
            *self = Self { customer: Some(*account), day };
        }
    }
}

/// Waits until a list has exactly these orders.
async fn lists(rig: &Rig, token: &str, line: &str, orders: Value) {
    until(line, async || {
        let answer = rig.retry(ask(line).token(token), &["index_filling"]).await;
        let page = answer.json();
        let items = page["items"].as_array().unwrap_or_else(|| panic!("{page}"));
        items.iter().map(|it| it["actor"].clone()).collect::<Value>() == orders
    })
    .await;
}

#[tokio::test]
async fn users_list_their_own_orders_and_operators_those_of_a_day() {
    let service = Service::new("shop")
        .entity::<Order>()
        .route(Route::command::<Place>(Method::Post, "/orders/{order}", Of::Path("order")))
        .route(Route::own_index::<MyOrders>("/orders"))
        .route(Route::index::<ByDay, u32>("/days/{key}/orders"));
    let verify = async |token: String| Ok::<_, AuthError>(User::new(token));
    let app = App::new("shop").service(service).authenticate(verify);
    let rig = Rig::of(&Config { settings: [].into(), ..quick() }, app).await;
    for (user, order, day) in [("ann", "a", 5), ("ben", "b", 5), ("ann", "c", 5), ("ann", "a", 6)] {
        let request = ask(&format!("POST /orders/{order}")).token(user);
        assert_eq!(rig.send(request.json(json!({ "day": day }).to_string())).await.status, 204);
    }

    lists(&rig, "ann", "GET /orders", json!(["a", "c"])).await;
    lists(&rig, "ben", "GET /orders", json!(["b"])).await;
    lists(&rig, &rig.operator, "GET /days/5/orders", json!(["b", "c"])).await;
    lists(&rig, &rig.operator, "GET /days/6/orders", json!(["a"])).await;
    assert_eq!(rig.send(ask("GET /days/5/orders").token("ann")).await.status, 404);
}
