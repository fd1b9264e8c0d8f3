//! Runs one check once, on request of an operator who wants to see its result.

use crate::{
    agent::{Agent, environment, output::Variables},
    document::Check,
    types::id::Name,
};

/// Why this host refuses to run the check.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ManualRunError {
    #[error("there is no check \"{check}\": `hearten check list` names them")]
    Unknown { check: Name },
    #[error("check \"{check}\" is not for this host: it is for hosts with {selector}")]
    NotMeant { check: Name, selector: String },
    /// This host could not verify that enough operators signed the check.
    #[error("check \"{check}\" is not signed by operators that this host trusts")]
    NotAuthorised { check: Name },
}

impl Agent {
    /// Returns a check and the variables for its program, to run it once on this host. The usual
    /// conditions apply: the check is meant for this host, and enough operators signed it.
    ///
    /// # Errors
    /// Returns a [`ManualRunError`] if the check does not exist or must not run here.
    pub fn signed_check(&self, name: &Name) -> Result<(Check, Variables), ManualRunError> {
        let documents = self.context.ledger.documents_for(self.context.info.id);
        let unknown = || ManualRunError::Unknown { check: name.clone() };
        let check = documents.check(name).ok_or_else(unknown)?;
        if !check.selector.fits(&self.context.labels()) {
            let selector = check.selector.to_string();
            return Err(ManualRunError::NotMeant { check: name.clone(), selector });
        }

        if !self.context.is_signed_check(self.context.info.id, check) {
            return Err(ManualRunError::NotAuthorised { check: name.clone() });
        }
        let check = check.for_host(&self.context.labels());
        let mut check = match name.item() {
            Some(item) => check.for_item(item).ok_or_else(unknown)?,
            None => check.clone(),
        };
        check.from = None;
        let variables = environment::for_check(&self.context, &check);
        Ok((check, variables))
    }
}
