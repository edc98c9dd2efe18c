//! Numbered objects of one type, which count as memory of the run. The number of a freed one is given out again.

use std::mem;
use std::ops::{Index, IndexMut};

use crate::api::Stop;
use crate::meter::Meter;

pub(crate) struct Arena<T> {
    /// Each with whether the collector has reached it.
    slots: Vec<(Option<T>, bool)>,
    free: Vec<usize>,
    /// What an object takes besides its slot. Code that changes an object settles the difference with the meter.
    bytes: fn(&T) -> usize,
}

impl<T> Arena<T> {
    const SLOT_BYTES: usize = size_of::<(Option<T>, bool)>();

    pub(crate) fn new(bytes: fn(&T) -> usize) -> Self {
        Self { slots: Vec::new(), free: Vec::new(), bytes }
    }

    /// Adds an object that is never freed, and whose slot is not counted.
    pub(crate) fn with_root(mut self, object: T) -> Self {
        self.slots.push((Some(object), false));
        self
    }

    pub(crate) fn add(&mut self, object: T, meter: &Meter) -> Result<usize, Stop> {
        meter.reserve(Self::SLOT_BYTES + (self.bytes)(&object))?;
        let id = self.free.pop().unwrap_or_else(|| {
            self.slots.push((None, false));
            self.slots.len() - 1
        });
        self.slots[id].0 = Some(object);
        Ok(id)
    }

    /// Marks an object as reachable, and tells whether that is new.
    pub(crate) fn mark(&mut self, id: usize) -> bool {
        !mem::replace(&mut self.slots[id].1, true)
    }

    pub(crate) fn is_marked(&self, id: usize) -> bool {
        self.slots[id].1
    }

    /// Frees the objects without a mark, and clears the marks. Yields the number of slots.
    pub(crate) fn sweep(&mut self, meter: &Meter) -> usize {
        for (id, (slot, is_marked)) in self.slots.iter_mut().enumerate() {
            if let Some(object) = slot.take_if(|_| !mem::take(is_marked)) {
                meter.release(Self::SLOT_BYTES + (self.bytes)(&object));
                self.free.push(id);
            }
        }
        self.slots.len()
    }
}

impl<T> Index<usize> for Arena<T> {
    type Output = T;

    fn index(&self, id: usize) -> &T {
        self.slots[id].0.as_ref().expect("what is reachable is not freed")
    }
}

impl<T> IndexMut<usize> for Arena<T> {
    fn index_mut(&mut self, id: usize) -> &mut T {
        self.slots[id].0.as_mut().expect("what is reachable is not freed")
    }
}
