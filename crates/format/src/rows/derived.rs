//! Values that are computed from rows on first use.

use super::Rows;
use std::any::Any;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// Holds a value once it is computed. Copies and comparisons ignore it.
#[derive(Debug, Default)]
pub struct DerivedValue<T>(pub(super) OnceLock<T>);

impl<T> Clone for DerivedValue<T> {
    fn clone(&self) -> Self {
        Self(OnceLock::new())
    }
}

impl<T> PartialEq for DerivedValue<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for DerivedValue<T> {}

/// The key, the size and the value of each recently extracted column, newest first.
pub(super) type RecentColumns = Mutex<Vec<(Box<str>, usize, Arc<dyn Any + Send + Sync>)>>;

impl Rows {
    /// Room for the few columns of a dashboard.
    pub(super) fn recent_bytes_max(&self) -> usize {
        (256 * self.len()).min(4096) + 48 * self.len()
    }

    /// Returns the value of `build`, which also returns its size, or that of a recent call with this key.
    pub fn cached<T: Any + Send + Sync, E>(
        &self,
        key: &str,
        build: impl FnOnce() -> Result<(T, usize), E>,
    ) -> Result<Arc<T>, E> {
        let recent =
            || self.recent.0.get_or_init(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner);
        let known = recent()
            .iter()
            .filter(|(own, ..)| **own == *key)
            .find_map(|(.., value)| Arc::clone(value).downcast().ok());
        known.map_or_else(
            || {
                let (value, bytes) = build()?;
                let value = Arc::new(value);
                let mut recent = recent();
                recent.insert(0, (key.into(), key.len() + bytes, value.clone()));
                let mut room = self.recent_bytes_max();
                recent.retain(|(_, bytes, _)| room.checked_sub(*bytes).map(|rest| room = rest).is_some());
                Ok(value)
            },
            Ok,
        )
    }
}
