//! Before format 9, agents know neither `revive` nor `heal`. Such a mesh keeps the recipes of release 0.4.0.

use crate::recipe::{Recipe, RecipeError};
use protocol::types::since;

/// Each text of today, and that of format 8.
const WORDS: [(&str, &str); 6] = [
    ("on_unknown = \"retry\"    # it collects its evidence again\n", ""),
    (r#""repair", "revive""#, r#""repair", "start""#),
    (r#""repair", "heal""#, r#""repair", "restart""#),
    (r#""start it unless it was stopped""#, r#""start it if it has crashed""#),
    (r#""restart it if it serves no one""#, r#""restart it if it is frozen""#),
    (r#""start it if it serves no one""#, r#""start it if it has crashed or is frozen""#),
];

/// These had fewer steps, or warned in place of a risk.
const RECIPES: [(&str, &str); 5] = [
    ("certificate", include_str!("../format-8/certificate.toml")),
    ("containers", include_str!("../format-8/containers.toml")),
    ("memory", include_str!("../format-8/memory.toml")),
    ("sites", include_str!("../format-8/sites.toml")),
    ("work", include_str!("../format-8/work.toml")),
];

/// Leaves out the recipes that a mesh of this format can't read, and gives the others a form that it can.
pub fn fit_format(recipes: &mut Vec<Recipe>, format: u32) -> Result<(), RecipeError> {
    recipes.retain(|recipe| recipe.fits_format(format));
    for recipe in recipes.iter_mut().filter(|it| it.file.is_none() && format < since::HEALING.0) {
        let text = match RECIPES.iter().find(|(name, _)| *name == recipe.name) {
            Some((_, text)) => (*text).to_owned(),
            None => text_for_format(&recipe.text, format),
        };
        let is_requested = recipe.is_requested;
        *recipe = Recipe::new(&recipe.name, None, text)?;
        recipe.is_requested = is_requested;
    }
    Ok(())
}

pub fn text_for_format(text: &str, format: u32) -> String {
    let words = WORDS.iter().filter(|_| format < since::HEALING.0);
    words.fold(text.to_owned(), |text, (new, old)| text.replace(new, old))
}

/// Whether these documents let a host do more without a question than those of release 0.4.0.
pub fn has_healing(text: &str) -> bool {
    WORDS.iter().any(|(new, _)| text.contains(new))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mesh_of_format_8_gets_no_repair_that_its_agents_lack() {
        let healing = |format| {
            let mut all = crate::recipe::load(Some(tempfile::tempdir().unwrap().path())).unwrap();
            fit_format(&mut all, format).unwrap();
            all.iter().for_each(|it| it.validate().unwrap());
            all.iter().filter(|it| has_healing(&it.text)).count()
        };
        assert_eq!(healing(8), 0);
        assert!(healing(9) > 10);
    }
}
