//! The flags of `hearten approve` for standing approvals. They edit `approve_always` in the document of a host, or of the mesh.

use super::{
    arguments::{ApproveOptions, ChangeOptions, StandingApprovalOptions, common::Shown},
    documents,
    format::{
        self,
        table::{self, cells},
    },
    host_changes, operator_commands,
    session::{Session, needs_host},
};
use node_api::{
    Exit, Failure, Query,
    views::{
        PeerRow, SCHEMA,
        full_status::FullStatus,
        service_names::is_name_of,
        standing_approvals::{ApprovalSubject, StandingApprovalRow},
    },
};
use protocol::{
    document::{parse::standing_approval::StandingApproval, problem::did_you_mean},
    types::{
        healing::RepairKind,
        id::IncidentId,
        time::{Timestamp, format_span},
    },
};
use serde::Deserialize;
use toml_edit::{Array, InlineTable, Item, Table, Value, value};

const KEY: &str = "approve_always";

#[derive(Deserialize)]
struct Status {
    #[serde(flatten)]
    full: FullStatus,
    #[serde(default)]
    standing_approvals: Vec<StandingApprovalRow>,
}

#[derive(Deserialize)]
struct Question {
    host: String,
    next: Option<Next>,
}

#[derive(Deserialize)]
struct Next {
    standing_approval: Option<ApprovalSubject>,
}

pub(super) fn approve(session: &Session, options: ApproveOptions) -> Result<(), Failure> {
    let ApproveOptions { approval, standing: options, shown } = options;
    if options.list {
        return list(session, shown);
    } else if !options.always && !options.withdraw {
        if options.service.is_some() || options.propose || options.cleanup || options.leaks {
            return Err(Failure::new(
                Exit::Usage,
                "--service, --cleanup, --leaks and --propose need --always or --withdraw",
            ));
        }
        return operator_commands::approve(session, approval);
    }
    let status: Status = session.ask_for(Query::Status)?;
    super::upgrade::require_upgraded(status.full.mesh.format)?;
    let message = approval.reason.clone().unwrap_or_default();
    let change = ChangeOptions {
        propose: options.propose,
        message,
        key: approval.key.clone(),
        shown,
        dry_run: false,
    };
    let operator = documents::author(session, &change)?;
    let now = operator.as_ref().map(|it| it.mesh.now).unwrap_or_default();
    if options.cleanup || options.leaks {
        let source =
            host_changes::mesh_with_edit(session, |table| edit_for_all(table, &options, now))?;
        documents::apply_sources(session, operator, vec![source], Vec::new(), change)?;
        if options.always && !options.propose {
            format::message(
                "That is approved for good on all hosts. To end it, repeat this with --withdraw in place of --always.",
            );
        }
        return Ok(());
    }
    let (host, subject) = match &options.service {
        Some(name) => named_subject(session, &status, name, &options)?,
        None => {
            let found = subject_of(session, approval.incident())?;
            operator_commands::approve(session, approval)?;
            found
        }
    };
    let source =
        host_changes::with_edit(session, &host, |table| edit(table, &subject, &options, now))?;
    documents::apply_sources(session, operator, vec![source], Vec::new(), change)?;
    if options.always && !options.propose {
        let ApprovalSubject { service, repair, .. } = &subject;
        let service = shlex::try_quote(service)
            .map_err(|error| Failure::new(Exit::Usage, error.to_string()))?;
        format::message(&format!(
            "The {repair} of {service} on {host} is approved for good. To end that: `hearten approve --withdraw --service {service} --host {host}`"
        ));
    }
    Ok(())
}

fn subject_of(session: &Session, id: IncidentId) -> Result<(String, ApprovalSubject), Failure> {
    let Question { host, next } = session.ask_for(Query::Incident { id })?;
    let subject = next.and_then(|it| it.standing_approval).ok_or_else(|| {
        let message = format!(
            "nothing was approved: {id} waits for no step that can be approved for good. That is a restart, the undo of an edit of settings, or a cleanup without a named risk. Try it without --always"
        );
        Failure::new(Exit::Conflict, message)
    })?;
    Ok((host, subject))
}

fn named_subject(
    session: &Session,
    status: &Status,
    typed: &str,
    options: &StandingApprovalOptions,
) -> Result<(String, ApprovalSubject), Failure> {
    if options.host.is_none() && session.is_remote() {
        return Err(needs_host());
    }
    let name = options.host.clone().unwrap_or_else(|| status.full.mesh.own.clone());
    let host = session.ask_for::<PeerRow>(Query::Peer { name })?.name;
    let (known, place): (Vec<&str>, _) = if options.withdraw {
        let all = status.standing_approvals.iter();
        let own = all.filter(|it| it.host == host && it.subject.service != StandingApproval::ANY);
        (own.map(|it| it.subject.service.as_str()).collect(), "hearten approve --list")
    } else {
        let services = status.full.services().iter().filter(|it| !it.is_site);
        (services.map(|it| it.name.as_str()).collect(), "hearten status")
    };
    let Some(service) = known.iter().find(|it| is_name_of(typed, it)) else {
        let hint =
            did_you_mean(typed, known.iter().copied()).unwrap_or_else(|| format!("see `{place}`"));
        let what = if options.withdraw {
            format!("{host} has no standing approval for")
        } else {
            "no host has the service".to_owned()
        };
        return Err(Failure::not_found(format!("{what} \"{typed}\"; {hint}")));
    };
    let repair = options.repair.clone().unwrap_or_else(|| "restart".to_owned());
    Ok((host, ApprovalSubject { service: (*service).to_owned(), repair, change: None }))
}

fn edit_for_all(
    mesh: &mut Table,
    options: &StandingApprovalOptions,
    now: Timestamp,
) -> Result<(), Failure> {
    let wanted = [(options.cleanup, RepairKind::Cleanup), (options.leaks, RepairKind::Leak)];
    wanted.into_iter().filter(|it| it.0).try_for_each(|(_, kind)| {
        let (service, repair) = (StandingApproval::ANY.to_owned(), kind.as_str().to_owned());
        edit(mesh, &ApprovalSubject { service, repair, change: None }, options, now)
    })
}

/// An approval that is given again takes the place of the earlier one.
fn edit(
    host: &mut Table,
    subject: &ApprovalSubject,
    options: &StandingApprovalOptions,
    now: Timestamp,
) -> Result<(), Failure> {
    let written = host.remove(KEY).map_or(Ok(Array::new().into()), Item::into_value);
    let Ok(Value::Array(mut all)) = written else {
        return Err(Failure::new(
            Exit::Failed,
            format!("\"{KEY}\" can't be changed: edit the file of this document"),
        ));
    };
    all.retain(|one| {
        let text = |key| one.as_inline_table().and_then(|it| it.get(key)?.as_str());
        let is_same_repair = text("repair") == Some(&subject.repair);
        let is_meant = match options.withdraw {
            true => is_same_repair || (options.repair.is_none() && options.service.is_some()),
            false => is_same_repair && text("change") == subject.change.as_deref(),
        };
        text("service") != Some(&subject.service) || !is_meant
    });
    if !options.withdraw {
        let keys = [
            ("service", Some(Value::from(&subject.service))),
            ("repair", Some(Value::from(&subject.repair))),
            ("change", subject.change.as_ref().map(Value::from)),
            ("times", options.times.map(|it| i64::from(it).into())),
            ("if_unanswered", options.if_unanswered.map(|it| format_span(it).into())),
            ("given", Some(now.to_string().into())),
        ];
        all.push(InlineTable::from_iter(keys.into_iter().filter_map(|(key, it)| Some((key, it?)))));
    }
    all.iter_mut().for_each(|one| one.decor_mut().set_prefix("\n    "));
    all.set_trailing_comma(true);
    all.set_trailing("\n");
    if !all.is_empty() {
        host.insert(KEY, value(all));
    }
    Ok(())
}

fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    let Status { standing_approvals: rows, .. } = session.ask_for(Query::Status)?;
    let row = |one: &StandingApprovalRow| {
        let ApprovalSubject { service, repair, change } = &one.subject;
        let repair = match (repair.as_str(), change) {
            (_, Some(change)) => format!("{repair} of {change}"),
            ("undo", None) => "undo if it can't start".to_owned(),
            (_, None) => repair.clone(),
        };
        let applies = one
            .if_unanswered
            .as_ref()
            .map_or("applies".to_owned(), |it| format!("applies if unanswered for {it}"));
        let (used, state) = (
            format!("{} of {} in {}", one.used, one.times, one.within),
            one.suspension.clone().unwrap_or(applies),
        );
        cells!(host = one.host, service = service, repair = repair, used = used, state = state)
    };
    let answer = serde_json::json!({ "schema": SCHEMA, "standing_approvals": rows });
    format::show(shown, &answer, || {
        table::of(rows.iter().map(row), "No repair is approved for good.\n")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use toml_edit::DocumentMut;

    #[test]
    fn approval_replaces_its_earlier_form_and_a_withdrawal_leaves_other_services() {
        let text = "[[approve_always]]\nservice = 'shop'\nrepair = 'restart'\ntimes = 2\n[[approve_always]]\nservice = 'blog'\nrepair = 'undo'";
        let mut host: DocumentMut = text.parse().unwrap();
        let subject = ApprovalSubject {
            service: "shop".to_owned(),
            repair: "restart".to_owned(),
            change: None,
        };
        for (withdraw, count) in [(false, 1), (true, 0)] {
            let options =
                StandingApprovalOptions { withdraw, ..StandingApprovalOptions::default() };
            edit(&mut host, &subject, &options, Timestamp::default()).unwrap();
            let text = host.to_string();
            assert_eq!(text.matches("shop").count(), count, "{text}");
            assert!(
                text.contains("blog")
                    && !text.contains("times")
                    && text.parse::<DocumentMut>().is_ok(),
                "{text}"
            );
        }
    }
}
