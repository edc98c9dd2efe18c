//! Progress bar of recoveries and restores.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// A bar on standard error. It is drawn from the first step on, and removed when it is dropped.
pub(super) struct RecoveryProgressBar(ProgressBar);

impl Default for RecoveryProgressBar {
    fn default() -> Self {
        let style = ProgressStyle::with_template("{msg} {wide_bar} {elapsed}");
        let bar = ProgressBar::no_length().with_style(style.expect("the template is right"));
        Self(bar.with_finish(ProgressFinish::AndClear))
    }
}

impl RecoveryProgressBar {
    /// Draws a text that ends like `3 of 8`. Returns false for other texts, and without a terminal.
    pub(super) fn show(&self, what: &str) -> bool {
        let Some((done, total)) = counts(what).filter(|_| !self.0.is_hidden()) else {
            return false;
        };
        if self.0.is_finished() {
            self.0.reset();
        }
        self.0.update(|state| {
            state.set_len(total);
            state.set_pos(done);
        });
        self.0.set_message(what.to_owned());
        if done == total {
            // Clears the bar, since logging continues between stages.
            self.0.finish_and_clear();
        }
        true
    }

    pub(super) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.0.suspend(print)
    }
}

fn counts(what: &str) -> Option<(u64, u64)> {
    let (before, total) = what.rsplit_once(" of ")?;
    Some((before.rsplit(' ').next()?.parse().ok()?, total.parse().ok()?))
}
