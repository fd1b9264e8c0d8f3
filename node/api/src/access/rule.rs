//! The parts of a row in the table of calls.

use protocol::types::operators::Role;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interface {
    Control,

    /// The action in a signed order, however it arrives.
    Order,
    Http,
    /// A kind of QUIC stream.
    Stream,
    /// A request on a `Forward` stream.
    Peer,
    /// A command on a machine outside the mesh.
    Remote,
}

/// Who may make a call. See [`Who::description`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Who {
    Owner,
    Group,
    Operator(Role),
    Anyone,
    SecretHolder,
    Sender,
    SenderWithKey,
    Reader,
    ScriptReader,
    Silencer,
    Applicant,
    Member,
    Voter,
    NoOne,
}

impl Who {
    pub const fn description(self) -> &'static str {
        match self {
            Self::Owner => "root and the agent's user",
            Self::Group => "root, the agent's user and the agent's group",
            Self::Operator(Role::Viewer) => "all operators",
            Self::Operator(Role::Approver) => "approvers, authors and admins",
            Self::Operator(Role::Author) => "authors and admins",
            Self::Operator(Role::Admin) => "admins",
            Self::Anyone => "everyone who can reach the address",
            Self::SecretHolder => "clients that know the secret of the job, surgeon or operation",
            Self::Sender => "senders",
            Self::SenderWithKey => "senders; the token can also be in the path or in `api_key`",
            Self::Reader => "readers",
            Self::ScriptReader => "readers, except for `http_users`",
            Self::Silencer => {
                "clients with a `silence` token; without tokens, root and the agent's user"
            }
            Self::Applicant => "hosts that know the ID of the mesh; only a join token admits them",
            Self::Member => "all hosts of the mesh",
            Self::Voter => "hosts that may vote",
            Self::NoOne => "no one; only root on a host can make these calls",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Call {
    pub interface: Interface,
    /// The variant of an enum, or the method and the path.
    pub name: &'static str,
    pub who: Who,
}

impl Call {
    /// The error message for a caller that the table doesn't allow.
    pub fn denial(&self, caller: &str) -> String {
        format!("{caller} may not call {}, which is only for {}", self.name, self.who.description())
    }
}

/// A request that has a row in the table.
pub trait Listed {
    fn call(&self) -> Call;
}
