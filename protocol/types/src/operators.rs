//! Operators, their roles, and how many of them must sign a change.

use crate::{
    id::{Labels, Name},
    word_enum,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

word_enum! {
    /// Each role includes the ones before it.
    pub enum Role {
        /// Reads evidence.
        Viewer = "viewer",
        /// Approves steps, runs runbooks, and stops repairs.
        Approver = "approver",
        /// Changes documents.
        Author = "author",
        /// Changes operators and hosts.
        Admin = "admin",
    }
}

/// How dangerous a change is. This decides the role and the number of its signers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Risk {
    /// Stops something. One signature is always enough, because it can be urgent.
    Stop,
    /// Starts a repair, or hides a problem.
    Action,
    /// Adds commands that hosts run.
    Documents,
    /// Changes who belongs to the mesh.
    Trust,
}

impl Risk {
    pub const fn role(self) -> Role {
        match self {
            Self::Stop | Self::Action => Role::Approver,
            Self::Documents => Role::Author,
            Self::Trust => Role::Admin,
        }
    }
}

/// How many different operators must sign a change of each [`Risk`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thresholds {
    pub actions: u32,
    pub documents: u32,
    pub trust: u32,
}

impl Thresholds {
    pub const fn of(self, risk: Risk) -> u32 {
        match risk {
            Risk::Stop => 1,
            Risk::Action => self.actions,
            Risk::Documents => self.documents,
            Risk::Trust => self.trust,
        }
    }
}

impl fmt::Display for Thresholds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { actions, documents, trust } = self;
        write!(f, "{actions} for actions, {documents} for documents, {trust} for trust")
    }
}

/// The hosts that have all of these labels. The empty scope is the whole mesh.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope(pub Labels);

impl Scope {
    pub const MESH: Self = Self(Labels::new());

    pub fn contains(&self, other: &Self) -> bool {
        self.0.iter().all(|(label, value)| other.0.get(label) == Some(value))
    }

    /// The smallest scope that contains both.
    pub fn union(mut self, other: Self) -> Self {
        self.0.retain(|label, value| other.0.get(label) == Some(value));
        self
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "the whole mesh" } else { "hosts with" })?;
        self.0.iter().try_for_each(|(label, value)| write!(f, " {label}={value}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operator {
    /// An Ed25519 public key.
    pub key: [u8; 32],
    pub role: Role,
    pub scope: Scope,
}

impl Operator {
    pub fn may(&self, role: Role, scope: &Scope) -> bool {
        self.role >= role && self.scope.contains(scope)
    }
}

/// Whose signatures count. This is a part of the trust document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trust {
    pub version: u64,
    pub operators: BTreeMap<Name, Operator>,
    pub thresholds: Thresholds,
    /// This key alone can sign the next trust document. It signs nothing else.
    pub recovery_key: Option<[u8; 32]>,
    /// The hash of the `Endorsed` revisions.
    pub endorsed: [u8; 32],
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperatorsError {
    #[error("the key of {0} would be used twice: use a new key")]
    KeyUsedTwice(Name),
    #[error("{0} can't be an operator and a browser: use another name")]
    AlsoABrowser(Name),
    #[error("an admin can't have a scope: choose another role")]
    ScopedAdmin,
    #[error("every change needs at least one signature")]
    NoSignatures,
    #[error("too few operators could sign as an {} of the whole mesh ({found} of {needed}): add one first, or require fewer signatures", role.as_str())]
    TooFew { role: Role, found: usize, needed: u32 },
}

impl Trust {
    /// The first version, with one admin.
    pub fn founded_by(name: Name, key: [u8; 32]) -> Self {
        Self {
            version: 1,
            operators: [(name, Operator { key, role: Role::Admin, scope: Scope::MESH })].into(),
            thresholds: Thresholds { actions: 1, documents: 1, trust: 1 },
            recovery_key: None,
            endorsed: [0; 32],
        }
    }

    /// Like [`Trust::founded_by`], with the name "admin".
    pub fn of_admin(key: &ed25519_dalek::SigningKey) -> Self {
        let Ok(name) = Name::parse(Role::Admin.as_str()) else { unreachable!("roles are names") };
        Self::founded_by(name, key.verifying_key().to_bytes())
    }

    pub fn operator(&self, key: &[u8; 32]) -> Option<(&Name, &Operator)> {
        self.operators.iter().find(|(_, operator)| operator.key == *key)
    }

    /// Whether this key belongs to an operator who has this role for all of these hosts.
    pub fn permits(&self, key: &[u8; 32], role: Role, scope: &Scope) -> bool {
        self.operator(key).is_some_and(|(_, operator)| operator.may(role, scope))
    }

    /// Whether the same signatures are valid for both versions.
    pub fn has_same_operators(&self, other: &Self) -> bool {
        *self == Self { version: self.version, ..other.clone() }
    }

    /// Checks that the operators can't lock themselves out, and that no key counts twice.
    pub fn validate(&self, browsers: &BTreeMap<Name, [u8; 32]>) -> Result<(), OperatorsError> {
        let mut keys: BTreeSet<_> = browsers.values().chain(&self.recovery_key).collect();
        for (name, operator) in &self.operators {
            if !keys.insert(&operator.key) {
                return Err(OperatorsError::KeyUsedTwice(name.clone()));
            }
            if browsers.contains_key(name) {
                return Err(OperatorsError::AlsoABrowser(name.clone()));
            }
            if operator.role == Role::Admin && operator.scope != Scope::MESH {
                return Err(OperatorsError::ScopedAdmin);
            }
        }
        for risk in [Risk::Trust, Risk::Documents, Risk::Action] {
            let (role, needed) = (risk.role(), self.thresholds.of(risk));
            let found = self.operators.values().filter(|one| one.may(role, &Scope::MESH)).count();
            if needed == 0 {
                return Err(OperatorsError::NoSignatures);
            }
            if u32::try_from(found).is_ok_and(|found| found < needed) {
                return Err(OperatorsError::TooFew { role, found, needed });
            }
        }
        Ok(())
    }
}
