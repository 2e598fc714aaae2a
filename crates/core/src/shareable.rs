//! Text and bytes that an entry owns, or shares with the other entries of its request.

use ::bytes::Bytes;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// A namespace, a workload, a pod or a container. The lines of a stream share theirs.
pub type Tag = Shareable<String, Arc<str>>;

/// A line, which may be a part of its request's buffer.
pub type EntryBody = Shareable<Vec<u8>, Bytes>;

/// A value whose clones need no allocation if it is shared. Mutable access copies a shared one.
#[derive(Clone)]
pub enum Shareable<O, S> {
    /// It has its own buffer.
    Owned(O),
    /// Others may use the same buffer.
    Shared(S),
}

impl<O, S> Shareable<O, S>
where
    O: Deref<Target: ToOwned<Owned = O>> + Default,
    S: Deref<Target = O::Target>,
{
    /// Returns the value in its own buffer.
    pub fn into_owned(self) -> O {
        if let Self::Owned(own) = self { own } else { (*self).to_owned() }
    }

    /// Returns the value for modification.
    pub fn to_mut(&mut self) -> &mut O {
        match self {
            Self::Owned(own) => own,
            Self::Shared(shared) => {
                *self = Self::Owned((**shared).to_owned());
                self.to_mut()
            }
        }
    }
}

impl<O: Deref, S: Deref<Target = O::Target>> Deref for Shareable<O, S> {
    type Target = O::Target;

    #[inline]
    fn deref(&self) -> &O::Target {
        match self {
            Self::Owned(own) => own,
            Self::Shared(shared) => shared,
        }
    }
}

impl<O: Default, S> Default for Shareable<O, S> {
    fn default() -> Self {
        Self::Owned(O::default())
    }
}

impl<O: Deref<Target: fmt::Debug>, S: Deref<Target = O::Target>> fmt::Debug for Shareable<O, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl Tag {
    /// Returns the text.
    #[inline]
    #[must_use]
    pub fn as_str(&self) -> &str {
        self
    }
}

impl EntryBody {
    /// Returns the bytes.
    #[inline]
    #[must_use]
    pub fn as_slice(&self) -> &[u8] {
        self
    }
}

impl AsRef<str> for Tag {
    fn as_ref(&self) -> &str {
        self
    }
}

impl AsRef<[u8]> for EntryBody {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl<T: AsRef<str> + ?Sized> PartialEq<T> for Tag {
    fn eq(&self, other: &T) -> bool {
        **self == *other.as_ref()
    }
}

impl<T: AsRef<[u8]> + ?Sized> PartialEq<T> for EntryBody {
    fn eq(&self, other: &T) -> bool {
        **self == *other.as_ref()
    }
}

impl<T: Into<String>> From<T> for Tag {
    fn from(text: T) -> Self {
        Self::Owned(text.into())
    }
}

impl<T: Into<Vec<u8>>> From<T> for EntryBody {
    fn from(bytes: T) -> Self {
        Self::Owned(bytes.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_does_not_affect_clones() {
        let shared = Tag::Shared("cart".into());
        let mut changed = shared.clone();
        assert_eq!(changed.as_ptr(), shared.as_ptr());
        changed.to_mut().push('s');
        assert_eq!([shared, changed], ["cart", "carts"]);
    }
}
