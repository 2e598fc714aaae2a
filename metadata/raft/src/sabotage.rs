//! Deliberate bugs, injected to prove that the simulation detects them.
//!
//! They exist only under `--cfg siltstone_sabotage`, which release builds never set. Otherwise every check is
//! `false` at compile time.

/// A deliberate bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sabotage {
    /// Votes are granted before they are durable (violates WA-1).
    ForgetVote,
    /// A leader without a quorum keeps sending heartbeats (violates LV-1).
    StubbornLeader,
    /// Appends are reported complete before they are durable (violates WA-1).
    AckBeforeDurable,
}

#[cfg(siltstone_sabotage)]
mod switch {
    use super::Sabotage;
    use std::cell::Cell;

    thread_local! {
        /// Each simulated group runs on its own thread.
        static SWITCH: Cell<Option<Sabotage>> = const { Cell::new(None) };
    }

    /// Sets the injected bug for all members on this thread.
    pub fn sabotage(kind: Option<Sabotage>) {
        SWITCH.set(kind);
    }

    pub(crate) fn is_sabotaged(kind: Sabotage) -> bool {
        SWITCH.get() == Some(kind)
    }
}

#[cfg(not(siltstone_sabotage))]
mod switch {
    use super::Sabotage;

    pub(crate) const fn is_sabotaged(_: Sabotage) -> bool {
        false
    }
}

pub(crate) use switch::is_sabotaged;
#[cfg(siltstone_sabotage)]
pub use switch::sabotage;
