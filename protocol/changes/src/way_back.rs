//! Chooses the changes that go back after a failure: the one that has caused it, with all that belongs to it.

use crate::{
    change::Change,
    diagnosis::Undo,
    offer::UndoPlan,
    plan::PlanOnHost,
    ranked::{Link, Origin, Ranked},
    ranking::Failure,
    refusal::{MustNot, Refusal},
    risk::Risk,
    suspects::ONE_CHANGE_WITHIN,
    version::{Kind, Subject},
    writers::is_known_setting,
};
use std::{collections::BTreeSet, time::Duration};

/// A command writes its next file within this time.
const SAME_COMMAND: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Choice {
    /// The likeliest cause comes first.
    pub(crate) all: Vec<Ranked>,
    /// The path that is tried alone, before the others.
    pub(crate) first: Option<String>,
    /// Nothing tells which of them is wrong.
    pub(crate) is_guess: bool,
    is_widened: bool,
    risks: BTreeSet<Risk>,
    left: BTreeSet<String>,
}

impl Choice {
    pub(crate) fn of<'a>(all: impl IntoIterator<Item = &'a Ranked>) -> Self {
        Self { all: all.into_iter().cloned().collect(), ..Self::default() }
    }

    fn has(&self, subject: &Subject) -> bool {
        self.all.iter().any(|it| it.change.subject == *subject)
    }
}

impl Failure<'_> {
    /// `all` has the strongest first. With `leads`, the failure points to each of them. `None` if no change is a suspect.
    pub(crate) fn way_back(
        &self,
        all: &[Ranked],
        leads: bool,
        on_host: PlanOnHost<'_>,
    ) -> Option<Result<(Choice, UndoPlan), Refusal>> {
        let record = self.record();
        let nearby = Vec::from_iter(all.iter().filter(|one| {
            one.link >= Link::Near && !one.has_worked && one.change.began_at <= self.failed_at
        }));
        // The kernel doesn't report that a service misses a file. So time alone counts if nothing was loaded.
        let weakest = nearby.iter().map(|one| one.link.min(Link::Loaded)).max();
        let suspects = Vec::from_iter(nearby.iter().copied().filter(|it| Some(it.link) >= weakest));
        let lead = *suspects.first()?;
        if (!self.shortages.is_empty() && !leads) || record.known().next().is_none() {
            return None;
        }
        let choice = match &lead.change.subject {
            Subject::Container(_) => self.containers_with(lead, &suspects, on_host),
            Subject::File(_) if record.is_release(lead) => Ok(self.release_with(lead, &suspects)),
            Subject::File(_) if leads => Ok(self.named_change(&suspects)),
            Subject::File(_) => Ok(self.change_by_time(&suspects)?),
            Subject::Packages | Subject::Firewall | Subject::Mounts => Ok(Choice::of([lead])),
        };
        Some(choice.and_then(|it| self.whole_plan(it, on_host)).or_else(|refusal| {
            let is_rename =
                |one: &&&Ranked| record.part(one).is_ok_and(|it| it.risks.contains(&Risk::Renamed));
            let renamed = nearby.iter().find(is_rename).map(|it| Choice::of([*it]));
            renamed.and_then(|it| self.whole_plan(it, on_host).ok()).ok_or(refusal)
        }))
    }

    /// The service gets its last good state as a whole, so an edit that it would load goes back too.
    fn whole_plan(
        &self,
        mut choice: Choice,
        on_host: PlanOnHost<'_>,
    ) -> Result<(Choice, UndoPlan), Refusal> {
        let record = self.record();
        let mut undo = Vec::new();
        for one in &choice.all {
            undo.extend(record.part(one)?.all);
        }
        let moves = record.moves_of_data();
        choice.first.take_if(|first| moves.iter().any(|it| it.subject.path() != Some(first)));
        for change in moves.into_iter().chain(record.other_edits(&undo)) {
            if choice.has(&change.subject) {
                continue;
            }
            let (name, other) = (change.name(), record.candidate(change, Origin::Failure));
            if record.part(&other).is_err() {
                return Err(Refusal::of(choice.all[0].change.name(), MustNot::LoadEdit(name)));
            }
            choice.risks.insert(Risk::OtherEdit(name));
            choice.all.push(other);
            choice.first = None;
        }
        let mut plan = record.plan(&choice.all, on_host)?;
        plan.risks.append(&mut choice.risks);
        plan.is_widened = choice.is_widened;
        (plan.first, plan.left) = (choice.first.take(), std::mem::take(&mut choice.left));
        Ok((choice, plan))
    }

    /// The latest change that the failure points to. A path in an error says more than a word.
    fn named_change(&self, suspects: &[&Ranked]) -> Choice {
        let has_path = suspects.iter().any(|one| one.has_path);
        let named = suspects.iter().copied().filter(|one| one.has_path == has_path);
        let latest = named.clone().map(|one| one.change.at).max().unwrap_or_default();
        let mut choice =
            Choice::of(named.filter(|it| it.change.at.plus(ONE_CHANGE_WITHIN) >= latest));
        // A server stops at its first error, so the next file of that command may be wrong too.
        let lead = choice.all[0].clone();
        let is_alike = |it: &Ranked| {
            lead.word.as_deref().is_some_and(|word| it.change.changed_words().contains(word))
        };
        let others = self.of_same_command(&lead).into_iter();
        let (alike, others): (Vec<_>, Vec<_>) =
            others.filter(|it| !choice.has(&it.change.subject)).partition(is_alike);
        choice.all.extend(alike);
        let is_own = |it: &Ranked| !it.change.is_of_other_site(self.sites, self.summary);
        let others = Vec::from_iter(others.into_iter().filter(is_own));
        if !others.is_empty() && choice.all.len() == 1 && lead.parts.is_empty() {
            choice.first = lead.change.subject.path().map(str::to_owned);
            choice.all.extend(others);
            choice.is_widened = true;
        }
        choice
    }

    /// The further files of the involved services that were written with this one, and can go back without a risk.
    fn of_same_command(&self, lead: &Ranked) -> Vec<Ranked> {
        let (record, history) = (self.record(), self.history);
        let is_loaded = |path: &str| record.known().any(|(_, it)| !it.only_accesses(path));
        let own = history.subjects().filter(|it| it.path().is_some_and(is_loaded));
        let mut times = Vec::from_iter(own.filter_map(|it| Some((history.changed_at(it)?, it))));
        times.sort_unstable();
        let mut runs = times.chunk_by(|a, b| b.0.since(a.0) <= SAME_COMMAND);
        let run = runs.find(|run| run.iter().any(|(_, it)| **it == lead.change.subject));
        let changes = run.into_iter().flatten().filter_map(|(_, subject)| {
            history.change_since(subject, self.good_at(subject), self.host)
        });
        let is_of_it = |it: &Change| {
            let is_copy = it.before.is_none()
                && it
                    .after
                    .as_ref()
                    .zip(lead.change.before.as_ref())
                    .is_some_and(|(a, b)| a.has_content_of(b));
            it.is_significant()
                && !is_copy
                && it.began_at <= self.failed_at
                && it.author.as_ref().zip(lead.change.author.as_ref()).is_none_or(|(a, b)| a == b)
        };
        let all = changes.filter(is_of_it).map(|it| record.candidate(it, Origin::Failure));
        let is_plain = |it: UndoPlan| !it.needs_person() && it.releases.is_empty();
        all.filter(|it| record.part(it).is_ok_and(is_plain)).collect()
    }

    fn release_with(&self, lead: &Ranked, suspects: &[&Ranked]) -> Choice {
        let is_rival = |other: &&Ranked| {
            other.change.subject != lead.change.subject
                && lead.link < Link::InLog
                && other.change.kinds()[0] == Some(Kind::File)
                && !self.record().is_new_data(other)
        };
        self.with_rivals(lead, &Vec::from_iter(suspects.iter().copied().filter(is_rival)))
    }

    /// One change is tried alone. Its rivals follow if that doesn't help, as far as they can go back.
    fn with_rivals(&self, lead: &Ranked, rivals: &[&Ranked]) -> Choice {
        let (record, mut choice) = (self.record(), Choice::of([lead]));
        for rival in rivals {
            let name = rival.change.name();
            if record.part(rival).is_err() {
                choice.left.insert(name);
                continue;
            } else if record.is_only_likely_code(rival) {
                choice.risks.insert(Risk::Rival(name));
            }
            choice.all.push((*rival).clone());
        }
        choice.is_guess = choice.all.len() > 1;
        let latest = self.latest_if_each_stands_alone(&choice.all);
        let is_single = lead.parts.is_empty() || record.is_release(lead);
        let lead = lead.change.subject.path().filter(|_| is_single).map(str::to_owned);
        choice.first = latest.or(lead).filter(|_| choice.is_guess);
        choice
    }

    /// The path of the latest one, if each can go back with or without the others, and surely holds no data.
    fn latest_if_each_stands_alone(&self, all: &[Ranked]) -> Option<String> {
        let latest = all.iter().max_by_key(|one| one.change.at)?;
        all.iter().all(|one| self.stands_alone(one)).then(|| latest.change.subject.to_string())
    }

    fn stands_alone(&self, one: &Ranked) -> bool {
        let record = self.record();
        let is_single = |undo: Undo| {
            let is_setting = record.owner(one).is_some_and(|it| is_known_setting(it, &undo.path));
            !undo.is_recursive() && (is_setting || undo.is_of_same_file() || record.is_program(one))
        };
        one.parts.is_empty()
            && one.change.undo().is_some_and(is_single)
            && !record.part(one).is_ok_and(|it| it.has_credentials())
    }

    /// Whether one command has removed these settings, as when it disables a module.
    fn is_one_removal(&self, all: &[&Ranked]) -> bool {
        let is_with = |one: &Ranked, other: &Ranked| {
            one.change.author == other.change.author
                && other.change.at.since(one.change.at) <= ONE_CHANGE_WITHIN
        };
        all.iter().all(|one| {
            one.change.after.is_none()
                && self.stands_alone(one)
                && self.record().part(one).is_ok()
                && all.iter().all(|other| is_with(one, other))
        })
    }

    /// No error names a change. A plain setting is then likelier than code, a password or a name.
    fn change_by_time(&self, suspects: &[&Ranked]) -> Option<Choice> {
        let record = self.record();
        // Removing the link to a new file is enough.
        let is_behind_new_link = |one: &Ranked| {
            let mut links = self.history.links_to(one.change.subject.path().unwrap_or_default());
            let is_new = |link| {
                suspects
                    .iter()
                    .any(|it| it.change.before.is_none() && it.change.subject.path() == Some(link))
            };
            one.change.before.is_none() && links.any(is_new)
        };
        let all = Vec::from_iter(suspects.iter().copied().filter(|one| !is_behind_new_link(one)));
        let is_likely = |one: &&Ranked| record.is_only_likely_code(one);
        let is_setting = |one: &&Ranked| {
            !is_likely(one)
                && match record.part(one) {
                    Ok(plan) => !plan.has_credentials() && !plan.risks.contains(&Risk::Renamed),
                    Err(refusal) => !refusal.is_about_data(),
                }
        };
        let find = |is_it: &dyn Fn(&&Ranked) -> bool| all.iter().copied().find(|it| is_it(it));
        let best = find(&is_setting)
            .or_else(|| find(&is_likely))
            .or_else(|| find(&|it| record.part(it).is_ok()));
        let Some(lead) = best else { return Some(Choice::of([*all.first()?])) };
        // Data comes all the time. It only counts if it could be code that has come later.
        let is_rival = |other: &&Ranked| {
            let is_later = other.change.at.plus(ONE_CHANGE_WITHIN) >= lead.change.at;
            let may_be_code = other.change.before.is_some() && !record.changes_by_itself(other);
            other.change.subject != lead.change.subject
                && (is_setting(other) || (is_later && may_be_code))
        };
        // A deploy that copies its files.
        let is_copied_with_it = |other: &&Ranked| {
            let Ranked { change, .. } = other;
            change.author.is_some()
                && change.author == lead.change.author
                && change.began_at.plus(ONE_CHANGE_WITHIN) >= lead.change.at
                && (record.is_program(other) || is_likely(other))
        };
        let rivals = Vec::from_iter(all.iter().copied().filter(is_rival));
        let group = [&[lead], &rivals[..]].concat();
        Some(if group.len() > 1 && group.iter().all(is_copied_with_it) {
            let mut choice = Choice::of(all.iter().copied().filter(is_copied_with_it));
            // The search only compares the latest files of a large deploy.
            let rest = self.of_same_command(lead).into_iter();
            let rest = Vec::from_iter(rest.filter(|it| !choice.has(&it.change.subject)));
            choice.all.extend(rest);
            choice.first = self.latest_if_each_stands_alone(&choice.all);
            Choice { is_guess: choice.first.is_some(), ..choice }
        } else if self.is_one_removal(&group) {
            Choice::of(group)
        } else {
            self.with_rivals(lead, &rivals)
        })
    }
}
