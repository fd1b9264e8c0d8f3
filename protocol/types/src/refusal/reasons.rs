//! The reasons of the three refusals that many rules share.
//!
//! They are sent as their texts. A host of any release must be able to show them, most of all one that is refused for its
//! release.

use crate::{
    document_key::DocumentKey,
    format::Format,
    id::{Name, RaftId},
    operators::{Role, Scope},
    time::format_span,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

pub const REPAIRS_ARE_OFF: &str =
    "an upgraded leader starts crashed services, but other repairs are off";

macro_rules! reasons {
    ($(#[$doc:meta])* $name:ident { $($variants:tt)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Eq, Serialize, Deserialize, thiserror::Error)]
        #[serde(into = "String", from = "String")]
        pub enum $name {
            $($variants)*
            /// The error of another crate, or a reason that another host has sent.
            #[error("{0}")]
            Text(String),
        }

        impl $name {
            pub fn of(error: impl std::error::Error) -> Self {
                Self::Text(error.to_string())
            }
        }

        /// A reason equals its copy from the log.
        impl PartialEq for $name {
            fn eq(&self, other: &Self) -> bool {
                self.to_string() == other.to_string()
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self::Text(text)
            }
        }

        impl From<$name> for String {
            fn from(reason: $name) -> Self {
                reason.to_string()
            }
        }
    };
}

reasons! {
    /// Why a host may not write a record.
    Violation {
        #[error("a host writes in its own name only")]
        ForeignName,
        #[error("only the host itself can report this")]
        ForeignFact,
        #[error("a host can only report about itself")]
        ForeignEntry,
        #[error("a host can only pause itself")]
        ForeignPause,
        #[error("a mesh can be founded only once")]
        SecondFounding,
        #[error("only the leader decides")]
        NotLeader,
        #[error("only the worker of an attempt can report its outcome")]
        NotWorker,
        #[error("only the host that collects the evidence can report it")]
        NotEvidenceTaker,
        #[error("only the worker of a running step with `replaces_host` can create its token")]
        NotReplacing,
        #[error("only a failed notification opens an incident about a notifier")]
        NotifierIncident,
        #[error("the incident of a storm must name the leader that sees it")]
        ForeignStorm,
        #[error("this pause needs the signature of an operator")]
        UnsignedPause,
        #[error("it was decided before the time of the log was corrected")]
        BeforeCorrection,
        #[error("an action from a browser must expire within ten minutes")]
        LongBrowserOrder,
        #[error("a host keeps its key")]
        OtherKey,
        #[error("a host can't take or give up a name that has a [[host]] document: use `hearten host rename`")]
        DescribedName,
        #[error("store {store} belongs to another host")]
        ForeignStore { store: RaftId },
        #[error("the host was already started {starts} times, so its data directory is an old copy")]
        OldCopy { starts: u64 },
        #[error("the mesh uses format {mesh}, but {host} only supports format {own}: install the version of the other hosts")]
        OldRelease { mesh: Format, host: Name, own: Format },
        #[error("the log has this start already")]
        KnownStart,
        #[error("the start lacks its check or its report")]
        IncompleteStart,
        #[error("the runbook of this check has no start")]
        NoStart,
        #[error("the journal does not match its budget")]
        OtherJournal,
        #[error("evidence can be kept on at most {most} hosts")]
        TooManyKeepers { most: usize },
        #[error("there are too many risks")]
        TooManyRisks,
        #[error("there are too many trials")]
        TooManyTrials,
        #[error("the hold has another end now")]
        HoldHasChanged,
        #[error("it must be about one trial or one hold")]
        UnclearProgress,
        #[error("this person may not answer through this notifier")]
        ForeignAnswer,
        #[error("this step needs the key of an operator")]
        AnswerNeedsKey,
    }
}

reasons! {
    /// Why an operator or a client may not do something.
    Prohibition {
        #[error("the mesh still uses format {format}: upgrade all hosts first")]
        OldFormat { format: Format },
        #[error("{REPAIRS_ARE_OFF}: upgrade all hosts")]
        OldHosts,
        #[error("there is no operator \"{name}\": see `hearten operator list`")]
        UnknownOperator { name: Name },
        #[error("this key of {name} was revoked: name your new key with --key, or ask an admin to run `hearten operator add`")]
        RevokedKey { name: String },
        #[error("an admin wants to revoke this key, so it can't sign documents: see `hearten review {proposal}`")]
        SuspendedKey { proposal: String },
        #[error("{name} has the role {}, but this needs {}: `hearten operator list` shows whom to ask", has.as_str(), needs.as_str())]
        Role { name: Name, has: Role, needs: Role },
        #[error("{name} may only act on {has}, but this affects {needs}: `hearten operator list` shows whom to ask")]
        Scope { name: Name, has: Scope, needs: Scope },
        #[error("{key} is not limited to {scope}, because {because}: ask an author of the whole mesh to apply it")]
        WideDocument { key: DocumentKey, scope: Scope, because: String },
        #[error("{key} has a step with `replaces_host`, so an admin has to sign it: `hearten operator list` shows whom to ask")]
        ReplacesHost { key: DocumentKey },
        #[error("this needs the signatures of {needed} operators: use the command line")]
        BrowserAlone { needed: u32 },
        #[error("only its proposer can withdraw a change of trust: leave it unsigned, and it expires")]
        NotProposer,
        #[error("this pause needs the signature of an operator")]
        UnsignedPause,
        #[error("{host} may not accept silences: an operator can allow it with `silences` in the [mesh] document, see `hearten help silences`")]
        NoSilences { host: Name },
        #[error("the [mesh] document allows no silences for {host}: use `hearten maintenance start`")]
        ExcludedHost { host: String },
        #[error("the end of a silence must be in the future, and after its start")]
        SilenceIsOver,
        #[error("a silence must start within {}", format_span(*within))]
        LateSilence { within: Duration },
        #[error("a silence can last at most {}: shorten it, or use `hearten maintenance start`", format_span(*longest))]
        LongSilence { longest: Duration },
        #[error("there are {most} silences, including those that ended within a day: use `hearten maintenance start`")]
        TooManySilences { most: usize },
    }
}

reasons! {
    /// Why a revision is not valid.
    DocumentFault {
        #[error("the recipients of a secret are left out: run `hearten secret set` again")]
        AbridgedSecret,
        #[error("the signed list of valid documents is not that of this mesh: apply the documents from another host, because this one may be compromised")]
        OtherList,
        #[error("{key} is still {canary}: apply its file without --canary, or run `hearten document rollback {stable}`")]
        StillCanary { key: DocumentKey, canary: String, stable: u64 },
        #[error("{key} can't start on a few hosts, because {because}: apply it without --canary")]
        NoCanary { key: DocumentKey, because: String },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{decode, encode};

    #[test]
    fn reason_is_sent_as_its_text() {
        let (reason, text) = (Violation::OtherKey, "a host keeps its key");
        assert_eq!(encode(&reason), encode(text));
        assert_eq!(decode(&encode(text)), Ok(reason));
    }
}
