//! Tables: an array for the keys from 1 on, and a hash table in order of insertion. Every probe costs a step, so keys
//! that collide only spend the budget.

use std::mem;

use crate::meter::BudgetMeter;
use crate::value::{LuaValue, TableId, hash_bytes};

#[derive(Default)]
pub(crate) struct LuaTable {
    /// May have holes, but does not end in one.
    array: Vec<LuaValue>,
    /// Has no key from 1 to one past the array. A removed entry keeps its key, so that `next` can continue from it.
    entries: Vec<(LuaValue, LuaValue)>,
    /// Open addressing, at most half full: positions in `entries`, from 1 on.
    slots: Vec<u32>,
    pub(crate) metatable: Option<TableId>,
    pub(crate) is_readonly: bool,
}

impl LuaTable {
    pub(crate) fn array(&self) -> &[LuaValue] {
        &self.array
    }

    pub(crate) fn bytes(&self) -> usize {
        (self.array.capacity() + 2 * self.entries.capacity()) * size_of::<LuaValue>()
            + self.slots.len() * size_of::<u32>()
    }

    pub(crate) fn get(&self, key: &LuaValue, meter: &BudgetMeter) -> LuaValue {
        if let Some(value) = array_index(key).and_then(|it| self.array.get(it)) {
            return value.clone();
        }
        self.find(key, meter).map_or(LuaValue::Nil, |it| self.entries[it].1.clone())
    }

    pub(crate) fn field(&self, name: &str, meter: &BudgetMeter) -> LuaValue {
        let is_key = |key: &LuaValue| matches!(key, LuaValue::Text(it) if **it == *name.as_bytes());
        let found = self.probe(|| hash_bytes(name.as_bytes()), is_key, meter);
        found.map_or(LuaValue::Nil, |it| self.entries[it].1.clone())
    }

    /// `key` is neither nil nor NaN.
    pub(crate) fn set(&mut self, key: LuaValue, value: LuaValue, meter: &BudgetMeter) {
        match array_index(&key) {
            Some(index) if index < self.array.len() => {
                self.array[index] = value;
                self.trim();
            }
            Some(index) if index == self.array.len() && !value.is_nil() => {
                self.array.push(value);
                self.settle(meter);
            }
            _ => match self.find(&key, meter) {
                Some(at) => self.entries[at].1 = value,
                None if value.is_nil() => {}
                None => self.add(key, value, meter),
            },
        }
    }

    /// Sets the keys after `offset`. Nils between the values become holes, so `#{1, nil, 3}` is 3.
    pub(crate) fn set_list(&mut self, offset: usize, values: Vec<LuaValue>, meter: &BudgetMeter) {
        let end = offset + values.len();
        self.array.reserve(end.saturating_sub(self.array.len()));
        while self.array.len() < end {
            meter.spend(1);
            let value = self.take_successor(meter);
            self.array.push(value);
        }
        self.array.splice(offset..end, values);
        self.settle(meter);
    }

    /// `index` counts from 0, and is within the array.
    pub(crate) fn insert(&mut self, index: usize, value: LuaValue, meter: &BudgetMeter) {
        meter.spend((self.array.len() - index) / 4);
        self.array.insert(index, value);
        self.settle(meter);
    }

    /// `index` counts from 0, and is within the array.
    pub(crate) fn remove(&mut self, index: usize, meter: &BudgetMeter) -> LuaValue {
        meter.spend((self.array.len() - index) / 4);
        let value = self.array.remove(index);
        self.trim();
        value
    }

    /// The position of the pair after that of `key`, for [`Self::pair_from`]. None if the table never had the key.
    pub(crate) fn position_after(&self, key: &LuaValue, meter: &BudgetMeter) -> Option<usize> {
        if key.is_nil() {
            return Some(0);
        }
        match self.find(key, meter) {
            Some(at) => Some(self.array.len() + at + 1),
            // The array shrinks when a traversal removes its end.
            None => array_index(key).map(|index| self.array.len().min(index + 1)),
        }
    }

    /// The first pair at or after `position`, which moves past it.
    pub(crate) fn pair_from(
        &self,
        position: &mut usize,
        meter: &BudgetMeter,
    ) -> Option<(LuaValue, LuaValue)> {
        loop {
            meter.spend(1);
            let at = *position;
            *position += 1;
            let (key, value) = if let Some(value) = self.array.get(at) {
                (&LuaValue::from(at + 1), value)
            } else {
                let (key, value) = self.entries.get(at - self.array.len())?;
                (key, value)
            };
            if !value.is_nil() {
                return Some((key.clone(), value.clone()));
            }
        }
    }

    /// Moves the keys that continue the array into it.
    fn settle(&mut self, meter: &BudgetMeter) {
        loop {
            let value = self.take_successor(meter);
            if value.is_nil() {
                return self.trim();
            }
            self.array.push(value);
        }
    }

    fn take_successor(&mut self, meter: &BudgetMeter) -> LuaValue {
        let found = self.find(&LuaValue::from(self.array.len() + 1), meter);
        found.map_or(LuaValue::Nil, |at| mem::take(&mut self.entries[at]).1)
    }

    fn trim(&mut self) {
        while self.array.pop_if(|it| it.is_nil()).is_some() {}
    }

    fn find(&self, key: &LuaValue, meter: &BudgetMeter) -> Option<usize> {
        self.probe(|| key.hash(), |it| it.is(key, meter), meter)
    }

    fn probe(
        &self,
        hash: impl Fn() -> u64,
        is_key: impl Fn(&LuaValue) -> bool,
        meter: &BudgetMeter,
    ) -> Option<usize> {
        let mask = self.slots.len().checked_sub(1)?;
        let mut slot = hash() as usize & mask;
        loop {
            meter.spend(self.probe_steps());
            let at = (self.slots[slot] as usize).checked_sub(1)?;
            if is_key(&self.entries[at].0) {
                return Some(at);
            }
            slot = (slot + 1) & mask;
        }
    }

    /// A large table does not fit the processor's caches.
    fn probe_steps(&self) -> usize {
        if self.slots.len() > 1 << 15 { 5 } else { 1 }
    }

    fn add(&mut self, key: LuaValue, value: LuaValue, meter: &BudgetMeter) {
        if 2 * self.entries.len() >= self.slots.len() {
            meter.spend(8 + self.entries.len());
            self.entries.retain(|(_, value)| !value.is_nil());
            self.slots = vec![0; (3 * self.entries.len()).next_power_of_two().max(8)];
            (0..self.entries.len()).for_each(|at| self.link(at, meter));
        }
        self.entries.push((key, value));
        self.link(self.entries.len() - 1, meter);
    }

    fn link(&mut self, at: usize, meter: &BudgetMeter) {
        let mask = self.slots.len() - 1;
        let mut slot = self.entries[at].0.hash() as usize & mask;
        while self.slots[slot] != 0 {
            meter.spend(1);
            slot = (slot + 1) & mask;
        }
        self.slots[slot] = at as u32 + 1;
    }
}

/// Where an array would have the key, from 0 on.
pub(crate) fn array_index(key: &LuaValue) -> Option<usize> {
    let LuaValue::Number(number) = *key else { return None };
    let index = number as u32;
    (f64::from(index) == number).then(|| (index as usize).checked_sub(1))?
}
