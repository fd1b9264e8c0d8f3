//! Recipes: checks, runbooks and their tests for one kind of service, with a rule that recognizes it.
//!
//! - `recipe` reads them, and fills in their placeholders. Ours are the files in `shipped`.
//! - `finding` applies their rules to the inventory of a host.
//! - `plan` turns the findings of all hosts into the documents that the mesh still lacks.
//! - `replacement` renews the documents of earlier recipes, which are in `released`.
//!
//! **What a host reports is data.** It can only fill placeholders, and only with characters that mean
//! nothing to TOML or to a shell. Such a document then applies only to hosts that reported the same.

mod finding;
mod plan;
mod recipe;
#[doc(hidden)]
pub mod replacement;
#[cfg(test)]
mod tests;

pub use finding::{Finding, HostReport, Trial, findings};
pub use plan::{Existing, Host, Plan, Proposal, plan};
pub use recipe::{FOLDER, Recipe, RecipeError, load};
