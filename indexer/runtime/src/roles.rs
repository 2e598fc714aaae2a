//! What a process may do of a cluster's work: its roles, as configurations write them.
//!
//! What is deliberately not here: which roles go together (`siltstone-node`).

use siltstone_core::ErrorKind;
use std::fmt;
use std::str::FromStr;

/// A part of a cluster's work that a process does or leaves to others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// A member of the metadata group runs inside. The indexer only knows its name.
    Metadata,
    /// Entries are taken in.
    Ingest,
    /// Chunks are sealed, segments merged, vectors of entries indexed, garbage is deleted.
    Build,
    /// Queries are answered.
    Search,
    /// Patterns get vectors.
    Embed,
    /// Hard searches of other members are done here, as a worker of the GPU pool.
    Gpu,
}

impl Role {
    /// All, in the order in which they are written.
    pub const ALL: [Self; 6] = [Self::Metadata, Self::Ingest, Self::Build, Self::Search, Self::Embed, Self::Gpu];

    /// As configurations write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Metadata => "metadata",
            Self::Ingest => "ingest",
            Self::Build => "build",
            Self::Search => "search",
            Self::Embed => "embed",
            Self::Gpu => "gpu",
        }
    }

    /// What it does, for whoever asked for that in vain.
    const fn work(self) -> &'static str {
        match self {
            Self::Metadata => "keep the manifest",
            Self::Ingest => "take entries in",
            Self::Build => "seal, merge and collect",
            Self::Search => "answer a query",
            Self::Embed => "make vectors of patterns",
            Self::Gpu => "search vectors for other indexers",
        }
    }

    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// Why a text names no roles, or why something is not done here.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RoleError {
    /// The text has a word that is no role.
    #[error("read roles {text:?}: {word:?} is none of them; they are {}, several with commas", Roles::from_iter(Role::ALL))]
    Unknown {
        /// The text.
        text: String,
        /// The word.
        word: String,
    },
    /// It takes a role that this process does not have.
    #[error("{}: this process does not have the role {}, it has {roles}; ask one that has it", role.work(), role.as_str())]
    Absent {
        /// The role that it takes.
        role: Role,
        /// Those that are here.
        roles: Roles,
    },
}

impl RoleError {
    /// What the caller should do about it.
    #[must_use]
    pub const fn kind(&self) -> ErrorKind {
        match self {
            Self::Unknown { .. } => ErrorKind::InvalidInput,
            Self::Absent { .. } => ErrorKind::Unsupported,
        }
    }
}

/// The roles of a process.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Roles(u8);

impl Roles {
    /// Every role that a cluster needs: all but [`Role::Gpu`].
    pub const ALL: Self = Self((1 << Role::ALL.len()) - 1).without(Role::Gpu);

    /// Whether this one is among them.
    #[must_use]
    pub const fn has(self, role: Role) -> bool {
        self.0 & role.bit() != 0
    }

    /// The others.
    #[must_use]
    pub const fn without(self, role: Role) -> Self {
        Self(self.0 & !role.bit())
    }

    /// Whether there is none.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Refuses what takes a role that is not among them.
    pub const fn check(self, role: Role) -> Result<(), RoleError> {
        if self.has(role) { Ok(()) } else { Err(RoleError::Absent { role, roles: self }) }
    }
}

impl FromIterator<Role> for Roles {
    fn from_iter<I: IntoIterator<Item = Role>>(roles: I) -> Self {
        Self(roles.into_iter().fold(0, |bits, role| bits | role.bit()))
    }
}

impl FromStr for Roles {
    type Err = RoleError;

    fn from_str(text: &str) -> Result<Self, RoleError> {
        let role = |word: &str| Role::ALL.into_iter().find(|role| role.as_str() == word);
        text.split(',')
            .map(str::trim)
            .map(|word| role(word).ok_or_else(|| RoleError::Unknown { text: text.to_owned(), word: word.to_owned() }))
            .collect()
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return f.write_str("none");
        }
        let names: Vec<_> = Role::ALL.into_iter().filter(|role| self.has(*role)).map(Role::as_str).collect();
        f.write_str(&names.join(","))
    }
}

impl fmt::Debug for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Roles({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn roles_are_read_as_they_are_written() {
        assert_eq!(Roles::ALL.to_string(), "metadata,ingest,build,search,embed");
        for bits in 1..1 << Role::ALL.len() {
            assert_eq!(Roles(bits).to_string().parse(), Ok(Roles(bits)));
        }
        assert_eq!(" search , ingest,search".parse(), Ok([Role::Ingest, Role::Search].into_iter().collect::<Roles>()));
    }

    #[test]
    fn what_is_no_role_is_named() {
        for (text, wrong) in [("", ""), ("ingest,", ""), ("ingest,find", "find"), ("Search", "Search"), ("none", "none")] {
            assert_eq!(text.parse::<Roles>(), Err(RoleError::Unknown { text: text.to_owned(), word: wrong.to_owned() }));
        }
    }

    #[test]
    fn what_takes_another_role_is_refused_with_the_reason() {
        let roles = Roles::ALL.without(Role::Search);
        assert_eq!(roles.check(Role::Ingest), Ok(()));
        let refused = roles.check(Role::Search).expect_err("it is left out").to_string();
        assert!(refused.starts_with("answer a query: ") && refused.contains("metadata,ingest,build,embed"), "{refused}");
    }
}
