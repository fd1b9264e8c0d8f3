//! Recipes: checks, runbooks and their tests for one kind of service, with a rule that recognizes it.
//!
//! - `recipe` reads them, and fills in their placeholders. Ours are the files in `shipped`, and `template`
//!   adds the repairs that the services among them share.
//! - `finding` applies their rules to the inventory of a host.
//! - `mesh_wide` writes them as rules that each host binds, and `mesh_wide_plan` decides which the mesh lacks.
//! - `plan` writes documents for single hosts instead, and `conversion` decides whether those can be replaced.
//! - `watch` writes the documents for one service or site.
//! - `versions` finds the signed standing recipes that this binary has in another version, by their `version_marks`.
//! - `replacement` renews the documents of earlier recipes, which are in `released`.
//!
//! **What a host reports is data.** It can only fill placeholders, and only with characters that mean
//! nothing to TOML or to a shell. Such a document then applies only to hosts that reported the same.

mod conversion;
mod finding;
mod mesh_wide;
pub mod mesh_wide_plan;
#[cfg(test)]
mod mesh_wide_tests;
mod origin;
mod plan;
mod recipe;
pub mod replacement;
mod template;
#[cfg(test)]
mod tests;
mod version_marks;
pub mod versions;
pub mod watch;

pub use finding::{Finding, HostReport, Trial, findings};
pub use origin::is_of_recipe;
pub use plan::{Existing, Host, Plan, Proposal, plan};
pub use recipe::{FOLDER, Recipe, RecipeError, load};
