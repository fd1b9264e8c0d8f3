//! `hearten recipe`. It works without an agent.

use super::{
    arguments::{RecipeCommand, RecipeFolder},
    format::{
        self,
        table::{self, cells},
    },
};
use node_api::{Exit, Failure, views::SCHEMA};
use node_recipes::Recipe;
use protocol::document::{parse::parse_tests, problem::did_you_mean};
use serde::Serialize;
use serde_json::json;

#[derive(Serialize)]
struct RecipeRow<'a> {
    name: &'a str,
    summary: &'a str,
    /// `None` for one of ours.
    file: Option<&'a std::path::Path>,
}

pub(super) fn load(folder: &RecipeFolder) -> Result<Vec<Recipe>, Failure> {
    node_recipes::load(folder.recipes.as_deref())
        .map_err(|error| Failure::new(Exit::Failed, error.to_string()))
}

pub(super) fn run(command: RecipeCommand) -> Result<u8, Failure> {
    match command {
        RecipeCommand::List { folder, shown } => {
            let recipes = load(&folder)?;
            let rows = recipes.iter().map(|one| RecipeRow {
                name: &one.name,
                summary: one.summary(),
                file: one.file.as_deref(),
            });
            let rows: Vec<RecipeRow<'_>> = rows.collect();
            let row = |row: &RecipeRow<'_>| cells!(row: name, own = row.file.is_some(), summary);
            format::show(shown, &json!({ "schema": SCHEMA, "recipes": rows }), || {
                table::of(rows.iter().map(row), "")
            })?;
        }
        RecipeCommand::Show { name, folder } => format::data(&named(&load(&folder)?, &name)?.text)?,
        RecipeCommand::Test { names, folder } => return test(&load(&folder)?, &names),
    }
    Ok(Exit::Done.code())
}

pub(super) fn named<'a>(recipes: &'a [Recipe], name: &str) -> Result<&'a Recipe, Failure> {
    recipes.iter().find(|recipe| recipe.name == name).ok_or_else(|| {
        let hint = did_you_mean(name, recipes.iter().map(|recipe| recipe.name.as_str()));
        let hint = hint.unwrap_or_else(|| "`hearten recipe list` names them".to_owned());
        Failure::not_found(format!("there is no recipe \"{name}\"; {hint}"))
    })
}

fn test(recipes: &[Recipe], names: &[String]) -> Result<u8, Failure> {
    let chosen: Vec<&Recipe> = if names.is_empty() {
        recipes.iter().collect()
    } else {
        names.iter().map(|name| named(recipes, name)).collect::<Result<_, _>>()?
    };
    let (tested, untested): (Vec<_>, Vec<_>) = chosen
        .into_iter()
        .map(Recipe::example)
        .partition(|source| parse_tests(source).is_ok_and(|tests| !tests.is_empty()));
    for source in untested {
        format::message(&format!("warning: {} has no [[test]]", source.file));
    }
    Ok(simulator::cli::test_sources(tested))
}
