//! Writes a recipe as a standing rule: signed once, and bound by each host to what it runs.
//!
//! Placeholders become `*` or variables, so no value from a host gets into a document.

use crate::{
    finding::label_key,
    plan::{set, tables_of},
    recipe::{Recipe, Rule, Values},
};
use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, Value};

const ITEM: &str = "$HEARTEN_ITEM";

/// The value of a label that excludes its host.
pub(crate) const OPT_OUT: &str = "no";

pub(crate) fn documents(recipe: &Recipe, name: &str) -> Result<DocumentMut, String> {
    let values = [
        ("name", name),
        ("unit", ITEM),
        ("path", ITEM),
        ("instance", "*"),
        ("address", "*"),
        ("ip", "$HEARTEN_IP"),
        ("port", "$HEARTEN_PORT"),
    ];
    let text = recipe.fill(&Values::from(values.map(|(key, value)| (key, value.to_owned()))));
    let text = text.replace(
        &format!("{{ journal = {{ unit = \"{ITEM}\" }} }}"),
        &format!("{{ run = [\"journalctl\", \"-n\", \"200\", \"-u\", \"{ITEM}\"] }}"),
    );
    let mut tables: DocumentMut = text.parse().map_err(|error| format!("{error}"))?;
    tables_of(&mut tables, "check").for_each(|check| bind(check, recipe));
    let example = recipe.rule.unit.iter().chain(&recipe.rule.timer).next();
    let example = example.map_or_else(|| "/example".to_owned(), |unit| unit.replace('*', "1"));
    for test in tables_of(&mut tables, "test") {
        let events = test.get_mut("given").and_then(Item::as_array_mut).into_iter();
        for event in events.flat_map(Array::iter_mut).filter_map(Value::as_inline_table_mut) {
            if event.contains_key("check") && !event.contains_key("item") {
                event.insert("item", example.as_str().into());
                event.fmt();
            }
        }
    }
    crate::version_marks::mark(recipe, &mut tables)?;
    Ok(tables)
}

fn bind(check: &mut Table, recipe: &Recipe) {
    let rule = &recipe.rule;
    for kind in ["unit", "smart"] {
        if check.get(kind).and_then(Item::as_str) == Some(ITEM) {
            set(check, kind, "*".into());
        }
    }
    // The checks of one service depend on each other anyway.
    check.remove("depends_on");
    if rule.logs_connections && check.contains_key("tcp") {
        check.retain(|key, _| key == "name");
        check
            .decor_mut()
            .set_prefix("\n# It logs each connection, so its ports are watched without one.\n");
        set(check, "listener", "*".into());
    }
    if !rule.without_program.is_empty() && check.remove("command").is_some() {
        check.remove("exit_codes");
        for (key, value) in &rule.without_program {
            set(
                check,
                key,
                value.to_string().parse().unwrap_or_else(|_| unreachable!("it is TOML")),
            );
        }
    }
    let has_address = check.contains_key("tcp") || check.contains_key("command");
    set(check, "each", each(rule, has_address).into());
    if rule.certificate.is_empty() && rule.drive.is_empty() {
        set(check, "service", true.into());
    }
    let mut hosts = check.get("where").and_then(Item::as_inline_table).cloned().unwrap_or_default();
    hosts.insert(label_key(&recipe.name), InlineTable::from_iter([("not", OPT_OUT)]).into());
    hosts.fmt();
    set(check, "where", hosts.into());
}

fn each(rule: &Rule, has_address: bool) -> InlineTable {
    let all = |is_wanted: bool| Vec::from_iter(is_wanted.then(|| "*".to_owned()));
    let lists = [
        ("unit", if rule.systemd { all(true) } else { rule.unit.clone() }),
        ("timer", rule.timer.clone()),
        ("container", all(rule.containers)),
        ("certificate", rule.certificate.clone()),
        ("drive", rule.drive.clone()),
        ("sockets", if has_address { rule.sockets.clone() } else { Vec::new() }),
        ("program", Vec::from_iter(rule.program.clone())),
    ];
    let mut each = InlineTable::new();
    for (key, list) in lists {
        match &list[..] {
            [] => None,
            [one] => each.insert(key, one.into()),
            _ => each.insert(key, Array::from_iter(&list).into()),
        };
    }
    if has_address && !rule.ports.is_empty() {
        each.insert(
            "ports",
            Array::from_iter(rule.ports.iter().map(|port| i64::from(*port))).into(),
        );
    }
    each
}
