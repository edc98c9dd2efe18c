//! An event, whose seats are held for a while and then sold or freed.

use std::time::Duration;

use roost::prelude::*;

/// The time within which the checkout of held seats has to begin.
pub const HOLD_TIMEOUT: Duration = Duration::from_mins(10);

/// Most seats of one order.
pub const SEATS_MAX: usize = 10;

#[data]
#[derive(Default)]
pub struct Event {
    seat_count: u32,
    cents_per_seat: u32,
}

/// The seats of one order.
#[data]
pub struct Hold {
    pub seats: Vec<u32>,
    pub status: HoldStatus,
}

#[data]
#[derive(Copy)]
pub enum HoldStatus {
    /// It expires.
    Open,
    /// Its checkout runs, and will end it.
    Pinned,
    Sold,
}

tables! {
    1: pub Holds "holds": Id => Hold;
    /// The order of each seat that is held or sold.
    2: pub Seats "seats": u32 => Id;
}

#[actor("event", key = String, tables(Holds, Seats))]
impl Event {
    /// Puts the seats from 0 to `seat_count - 1` on sale.
    #[command(1)]
    fn open_sale(&mut self, _: &mut Context, seat_count: u32, cents_per_seat: u32) {
        *self = Self { seat_count, cents_per_seat };
    }

    /// Holds seats for ten minutes. The client draws the order's id at random, and keeps it to itself.
    #[command(2)]
    fn hold_seats(
        &mut self,
        cx: &mut Context,
        order: Id,
        seats: Vec<u32>,
    ) -> Result<(), HoldError> {
        if !(1..=SEATS_MAX).contains(&seats.len()) {
            return Err(HoldError::Count);
        }
        if cx.get::<Holds>(&order).is_some() {
            return Err(HoldError::Exists);
        }
        for &seat in &seats {
            if seat >= self.seat_count || cx.get::<Seats>(&seat).is_some() {
                return Err(HoldError::Unavailable { seat });
            }
            cx.put::<Seats>(&seat, &order);
        }
        cx.put::<Holds>(&order, &Hold { seats, status: HoldStatus::Open });
        cx.set_timer(&order.to_string(), cx.now() + HOLD_TIMEOUT, &ExpireHold { order });
        Ok(())
    }

    /// Keeps a hold from expiring, and replies with its price in cents.
    #[command(3)]
    fn pin_hold(&mut self, cx: &mut Context, order: Id) -> Result<u64, PinError> {
        let hold = cx.get::<Holds>(&order).filter(|it| it.status == HoldStatus::Open);
        let hold = Hold { status: HoldStatus::Pinned, ..hold.ok_or(PinError::NoHold)? };
        cx.put::<Holds>(&order, &hold);
        cx.cancel_timer(&order.to_string());
        Ok(hold.seats.len() as u64 * u64::from(self.cents_per_seat))
    }

    /// Sells or frees the seats of a hold, if it is pinned.
    #[command(4)]
    fn end_hold(&mut self, cx: &mut Context, order: Id, is_sold: bool) {
        match cx.get::<Holds>(&order).filter(|it| it.status == HoldStatus::Pinned) {
            Some(hold) if is_sold => {
                cx.put::<Holds>(&order, &Hold { status: HoldStatus::Sold, ..hold });
            }
            Some(_) => self.expire_hold(cx, order),
            None => {}
        }
    }

    /// Frees the seats of a hold.
    #[command(5)]
    fn expire_hold(&mut self, cx: &mut Context, order: Id) {
        for seat in cx.get::<Holds>(&order).into_iter().flat_map(|it| it.seats) {
            cx.remove::<Seats>(&seat);
        }
        cx.remove::<Holds>(&order);
    }

    /// Shows the seats of an order.
    #[query(1)]
    fn show_hold(&self, cx: &Context, order: Id) -> Option<Hold> {
        cx.get::<Holds>(&order)
    }
}

refusals! {
    pub HoldError {
        Count => 422 "seat_count" "An order has 1 to {SEATS_MAX} seats.",
        Exists => 409 "order_exists" "This order has seats already; take another id.",
        Unavailable { seat: u32 } => 409 "seat_unavailable" "The seat {seat} is not available.",
    }
    pub PinError { NoHold => 409 "hold_expired" "This order holds no seats; hold them again under a new id." }
}
