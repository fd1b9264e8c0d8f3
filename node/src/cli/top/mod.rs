//! `hearten top`: the overview in a terminal, with the details of incidents and actions.

mod screen;

use super::{
    arguments::common::KeyOption,
    format::table,
    hosts, incidents,
    session::Session,
    status::{LINES_AROUND, services_table},
};
use crossterm::{
    event::{self, Event, KeyCode, KeyModifiers},
    style::Attribute,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        Health, IncidentRow, PeerRow, PeerState, full_status::FullStatus, services::ServiceRow,
    },
};
use protocol::{record::operator_command::Action, types::id::IncidentId};
use screen::{Line, Screen};
use std::{
    io::{self, IsTerminal},
    time::Duration,
};

const REFRESH: Duration = Duration::from_secs(1);

const KEYS: &str = "↑↓ Enter details  a approve  d deny  k ack  c close  f (un)freeze  q quit";

struct Top<'a> {
    session: &'a Session,
    /// Why no actions are possible, if there is no key.
    key: Result<KeyOption, Failure>,
    /// The state of the mesh in one line, or why it is unknown.
    headline: String,
    is_frozen: bool,
    services: Vec<ServiceRow>,
    hosts: Vec<PeerRow>,
    incidents: Vec<IncidentRow>,
    /// An ID and not a place, so that a new incident does not move the selection.
    selected: Option<IncidentId>,
    /// While details are shown: their lines, and the first visible one.
    details: Option<(Vec<Line>, usize)>,
    /// An action that waits for Enter, and its question.
    prompt: Option<(String, Action)>,
    message: String,
}

pub(super) fn run(session: &Session, key: KeyOption) -> Result<(), Failure> {
    if !io::stdout().is_terminal() {
        return Err(Failure::new(
            Exit::Usage,
            "this command needs a terminal: use `hearten status` in scripts",
        ));
    }
    // A passphrase can't be typed in full-screen mode.
    let key = session.operator(key.clone()).and_then(|one| Ok(one.key.prepare()?)).map(|()| key);
    let mut top = Top {
        session,
        key,
        headline: String::new(),
        is_frozen: false,
        services: Vec::new(),
        hosts: Vec::new(),
        incidents: Vec::new(),
        selected: None,
        details: None,
        prompt: None,
        message: String::new(),
    };
    top.refresh()?;
    top.show().map_err(|error| Failure::new(Exit::Failed, format!("the terminal: {error}")))
}

fn lines(style: Attribute, text: &str) -> Vec<Line> {
    text.lines().map(|line| (style, line.to_owned())).collect()
}

/// The reason that the user has to type, if the action has one.
fn reason(action: &mut Action) -> Option<&mut String> {
    let (Action::Deny { reason, .. } | Action::Close { reason, .. } | Action::Freeze { reason }) =
        action
    else {
        return None;
    };
    Some(reason)
}

impl Top<'_> {
    fn show(&mut self) -> io::Result<()> {
        let mut screen = Screen::open()?;
        loop {
            let footer = self.footer();
            screen.draw(|height| self.body(height), footer)?;
            if event::poll(REFRESH)?
                && let Event::Key(key) = event::read()?
            {
                let is_interrupt =
                    key.code == KeyCode::Char('c') && key.modifiers == KeyModifiers::CONTROL;
                if is_interrupt || (key.code == KeyCode::Char('q') && self.prompt.is_none()) {
                    return Ok(());
                }
                self.message.clear();
                if let Err(failure) = self.press(key.code) {
                    self.message = failure.message;
                }
            }
            if let Err(failure) = self.refresh() {
                self.headline = format!("OUT OF DATE: {failure}");
            }
        }
    }

    fn refresh(&mut self) -> Result<(), Failure> {
        let full: FullStatus = self.session.ask_for(Query::Status)?;
        self.services = full.services().to_vec();
        let status = full.mesh;
        (self.headline, self.is_frozen) = (status.headline(), status.frozen.is_some());
        self.hosts = status.hosts;
        self.hosts.sort_by_key(|host| {
            (
                host.state == PeerState::Up,
                host.health != Health::Failing,
                host.health == Health::Passing,
            )
        });
        self.incidents =
            self.session.rows(Query::Incidents { open: true, peer: None, since: None })?;
        if let (Some((text, _)), Some(id)) = (&mut self.details, self.selected) {
            let shown = incidents::incident(&self.session.ask_for(Query::Incident { id })?);
            let wrapped: String =
                shown.lines().map(|line| table::wrapped(line, "", "    ")).collect();
            *text = lines(Attribute::Reset, &wrapped);
        } else if self.place().is_none() {
            self.selected = self.incidents.first().map(|incident| incident.id);
        }
        Ok(())
    }

    fn place(&self) -> Option<usize> {
        self.incidents.iter().position(|incident| Some(incident.id) == self.selected)
    }

    fn body(&self, height: usize) -> Vec<Line> {
        let mut body = lines(Attribute::Bold, &(table::wrapped(&self.headline, "", "  ") + "\n"));
        if let Some((text, first)) = &self.details {
            body.extend(text.iter().skip(*first).cloned());
            return body;
        }
        // Services get all that incidents and hosts don't need.
        let others = body.len() + self.incidents.len() + self.hosts.len() + 2 * LINES_AROUND;
        let room = height.saturating_sub(others).max(height / 4).max(1);
        let services = lines(Attribute::Reset, &services_table(&self.services, Some(room)));
        let room = height.saturating_sub(services.len()) / 2;
        body.extend(services);
        let mut rows = lines(Attribute::Reset, &incidents::rows(&self.incidents));
        body.push(rows.remove(0));
        if let Some(place) = self.place() {
            rows[place].0 = Attribute::Reverse;
            // Incidents get half of the rest, and scroll with the selection.
            body.extend(rows.into_iter().skip((place + 1).saturating_sub(room)).take(room));
            let waits = self.incidents[place].waiting_for.as_deref();
            body.extend(
                waits.into_iter().flat_map(|why| lines(Attribute::Reset, &incidents::note(why))),
            );
        }
        body.extend(lines(Attribute::Reset, &format!("\n{}", hosts::narrow_table(&self.hosts))));
        body
    }

    fn footer(&mut self) -> Vec<Line> {
        let (text, keys) = match &mut self.prompt {
            Some((question, action)) => {
                let typed =
                    reason(action).map(|typed| format!(" Reason: {typed}_")).unwrap_or_default();
                (format!("{question}{typed}"), "Enter confirm  Esc cancel")
            }
            None => (self.message.clone(), KEYS),
        };
        [lines(Attribute::Bold, &table::wrapped(&text, "", "")), lines(Attribute::Reverse, keys)]
            .concat()
    }

    fn press(&mut self, key: KeyCode) -> Result<(), Failure> {
        if let Some((question, mut action)) = self.prompt.take() {
            match (key, reason(&mut action)) {
                (KeyCode::Esc, _) => return Ok(()),
                (KeyCode::Char(letter), Some(typed)) => typed.push(letter),
                (KeyCode::Backspace, Some(typed)) => drop(typed.pop()),
                (KeyCode::Enter, typed) if typed.as_ref().is_none_or(|typed| !typed.is_empty()) => {
                    self.session.order(&self.session.operator(self.key.clone()?)?, action)?;
                    self.message = "Done.".to_owned();
                    return Ok(());
                }
                _ => {}
            }
            self.prompt = Some((question, action));
            return Ok(());
        }
        let step = if key == KeyCode::Up { -1 } else { 1 };
        match (key, &mut self.details) {
            (KeyCode::Up | KeyCode::Down, Some((text, first))) => {
                *first = first.saturating_add_signed(step).min(text.len())
            }
            (KeyCode::Up | KeyCode::Down, None) => {
                let next = self.place().unwrap_or(0).saturating_add_signed(step);
                self.selected =
                    self.incidents.get(next).map(|incident| incident.id).or(self.selected);
            }
            (KeyCode::Enter | KeyCode::Esc, Some(_)) => self.details = None,
            (KeyCode::Enter, None) => self.details = self.selected.map(|_| (Vec::new(), 0)),
            (KeyCode::Char(letter), _) => self.prompt = self.ask(letter)?,
            _ => {}
        }
        Ok(())
    }

    /// The action of a key, and the question that confirms it.
    fn ask(&self, letter: char) -> Result<Option<(String, Action)>, Failure> {
        let reason = String::new();
        Ok(Some(match (letter, self.selected.zip(self.place())) {
            ('f', _) if self.is_frozen => ("Allow repairs again?".to_owned(), Action::Unfreeze),
            ('f', _) => ("Freeze all repairs?".to_owned(), Action::Freeze { reason }),
            ('k', Some((incident, _))) => {
                (format!("Acknowledge {incident}?"), Action::Acknowledge { incident })
            }
            ('c', Some((incident, _))) => {
                (format!("Close {incident}?"), Action::Close { incident, reason })
            }
            ('d', Some((incident, _))) => {
                (format!("Deny the step of {incident}?"), Action::Deny { incident, reason })
            }
            ('a', Some((id, place)))
                if self.incidents[place].next.as_ref().is_some_and(|next| next.needs_change) =>
            {
                let message =
                    format!("see what it would do first: `hearten incident explain {id}`");
                return Err(Failure::new(Exit::Conflict, message));
            }
            ('a', Some((_, place))) => {
                let (step, action) = super::operator_commands::approval(
                    &self.incidents[place],
                    String::new(),
                    None,
                )?;
                let does = table::text(&self.incidents[place].next.as_ref().map(|next| &next.does));
                (format!("Approve {step}? It {does}"), action)
            }
            _ => return Ok(None),
        }))
    }
}
