//! The one planner: for the step, `hearten undo` and `hearten try`. Its callers only choose the changes.
//!
//! An undo keeps both versions, proves its result, and puts all back if that fails. So the planner refuses only what
//! can't be taken back. What a person should weigh first is a risk of the plan.

use crate::{
    change::Change,
    databases::databases_of,
    definition::ContainerVersion,
    diagnosis::Undo,
    installers::command_for,
    offer::UndoPlan,
    other_edits::is_place_of_data,
    plan::PlanOnHost,
    ranked::{Link, Origin, Ranked},
    record::Record,
    redaction::Privacy,
    refusal::{Cannot, MustNot, Refusal, Why},
    releases::install_command,
    risk::Risk,
    service::Service,
    values::is_code,
    version::{Kind, Subject},
};

impl Record<'_> {
    /// The changes go back as a whole, so a refusal of one is that of all. The first one names it.
    pub(crate) fn plan(
        self,
        chosen: &[Ranked],
        on_host: PlanOnHost<'_>,
    ) -> Result<UndoPlan, Refusal> {
        let mut plan = UndoPlan::default();
        for one in chosen {
            plan.merge(self.part(one)?);
        }
        let Some(lead) = chosen.first() else { return Ok(plan) };
        plan.put_in_order();
        plan.effects =
            on_host(&plan.all).map_err(|why| self.refusal_on_host(lead, &plan, why.into()))?;
        plan.effects.guests.retain(|name| plan.all.iter().all(|it| it.path != *name));
        plan.risks.extend(plan.effects.passwords.iter().cloned().map(Risk::Credentials));
        let databases = databases_of(&plan.all, self.services, self.host);
        plan.risks.extend(databases.into_iter().map(Risk::Database));
        Ok(plan)
    }

    /// The plan for one change, as far as the record knows it.
    pub(crate) fn part(self, one: &Ranked) -> Result<UndoPlan, Refusal> {
        let change = &one.change;
        let mut plan = match &change.subject {
            Subject::File(_) if change.checkout().is_some() || self.is_release(one) => {
                self.part_of_release(one)
            }
            Subject::File(_) => self.part_of_file(one).or_else(|why| self.rename(one).ok_or(why)),
            Subject::Packages => self.part_of_package(one),
            Subject::Container(name) => self.part_of_container(one, name),
            Subject::Firewall | Subject::Mounts => Err(Refusal::of(change.name(), Cannot::OfHost)),
        }?;
        plan.risks.extend(self.may_have_migrated(change, &plan).then_some(Risk::Migration));
        Ok(plan)
    }

    fn part_of_file(self, one: &Ranked) -> Result<UndoPlan, Refusal> {
        let (change, host) = (&one.change, self.host);
        let refuse = |why: Why| Refusal::of(change.name(), why);
        let undo = change.undo().ok_or_else(|| refuse(Cannot::NotRecorded.into()))?;
        let mut changes = one.parts.iter().chain([change]);
        if change.kinds().contains(&Some(Kind::Dependencies)) && !change.keeps_content() {
            return Err(Refusal {
                advice: command_for(change),
                ..refuse(Cannot::Dependencies.into())
            });
        } else if self.may_be_data(one, &undo) {
            return Err(refuse(self.why_no_setting(change)));
        } else if changes.any(|it| it.undo().is_none_or(|it| !host.can_undo(&it))) {
            return Err(refuse(Cannot::NotExactly.into()));
        }
        let all = Vec::from_iter(one.parts.iter().chain([change]).flat_map(Change::undos));
        let gains = all.iter().flat_map(|it| it.who_gains_access(host));
        let mut plan = UndoPlan { risks: gains.map(Risk::Access).collect(), ..UndoPlan::default() };
        if !plan.risks.is_empty() && change.is_of_secrets(host) {
            plan.risks.insert(Risk::AccessToKeys);
        }
        plan.risks.extend(all.iter().any(Undo::is_recursive).then_some(Risk::AccessToTree));
        plan.risks.extend(self.risks_of_content(one));
        Ok(UndoPlan { all, ..plan })
    }

    fn why_no_setting(self, change: &Change) -> Why {
        match &change.files[0] {
            Some(good) if change.lacks_copy(self.host) && good.content.is_empty() => {
                Cannot::NotRecorded.into()
            }
            Some(_) if change.lacks_copy(self.host) => Cannot::NoCopy.into(),
            Some(_) | None if self.history.lacks_fanotify => MustNot::UnknownWriter.into(),
            Some(_) | None => MustNot::MayBeData.into(),
        }
    }

    fn risks_of_content(self, one: &Ranked) -> Vec<Risk> {
        let (change, host) = (&one.change, self.host);
        // Settings without which the service can't start were not removed to replace a password.
        let is_down = one.owner.is_some_and(|place| self.involved[place].down_since.is_some());
        let is_missed =
            is_down && one.link == Link::InError && (change.after.is_none() || change.dangles);
        let has_credentials = |it: &&Change| {
            let is_named = one.word.is_some() || one.origin >= Origin::Target;
            !it.keeps_content()
                && (it.is_of_secrets(host)
                    || (it.lists_logins() && (is_missed || it.after.is_none()))
                    || (!is_missed && it.may_touch_credentials(is_named, host)))
        };
        let secrets = one.parts.iter().chain([change]).filter(has_credentials);
        let mut risks = Vec::from_iter(secrets.map(|it| Risk::Credentials(it.name())));
        let is_code = self.is_program(one)
            && change.after.is_some()
            && change.privacy != Privacy::Environment;
        if risks.is_empty() && change.is_loss() && one.link < Link::InLog && !is_code {
            risks.push(Risk::Removal);
        }
        if change.author.is_none() && self.is_only_likely_code(one) && !self.is_vouched_for(one) {
            risks.push(Risk::UnknownWriter);
        }
        risks
    }

    /// A name goes back even for data, because nothing is lost.
    fn rename(self, one: &Ranked) -> Option<UndoPlan> {
        let all = vec![self.undo_of_rename(&one.change)?];
        let is_secret = |it: &&Change| it.is_of_secrets(self.host) || it.lists_logins();
        let secrets = one.parts.iter().chain([&one.change]).filter(is_secret);
        let risks = secrets.map(|it| Risk::Credentials(it.name())).chain([Risk::Renamed]);
        Some(UndoPlan { all, risks: risks.collect(), ..UndoPlan::default() })
    }

    /// Whether other code has run for a service that has a database, or may reach one.
    fn may_have_migrated(self, change: &Change, plan: &UndoPlan) -> bool {
        let has_code = match &change.subject {
            Subject::File(path) => {
                !plan.releases.is_empty() || (is_code(path) && !change.keeps_content())
            }
            Subject::Container(_) => change.has_other_image(),
            Subject::Packages | Subject::Firewall | Subject::Mounts => true,
        };
        // Any other server may be a pooler or a proxy in front of a database.
        let has_database = |(name, it): (&String, &Service)| {
            it.keeps_data
                || !(it.written.is_empty() && it.needs.is_empty() && it.servers().is_empty())
                || self.services.iter().any(|other| other.0 != name && it.uses(other.1))
        };
        let has_volume = matches!(change.subject, Subject::Container(_))
            && change.texts.iter().flat_map(|[_, now]| now.lines()).any(is_place_of_data);
        let users = || self.users_of(&plan.all, false).into_iter();
        has_code
            && (has_volume
                || users().any(|it| self.services.get_key_value(&it).is_some_and(has_database)))
    }

    /// Adds the command with which a person can go back.
    fn refusal_on_host(self, lead: &Ranked, plan: &UndoPlan, why: Why) -> Refusal {
        let is_beyond_us = matches!(why, Why::Cannot(_));
        let (name, advice) = match &lead.change.subject {
            Subject::Container(name) => (name.clone(), self.advice_for_image(lead, name, &why)),
            Subject::Packages => (lead.change.name(), install_command(&plan.all, self.host)),
            Subject::File(_) | Subject::Firewall | Subject::Mounts => (lead.change.name(), None),
        };
        Refusal { name, why, advice: advice.filter(|_| is_beyond_us) }
    }

    fn advice_for_image(self, lead: &Ranked, name: &str, why: &Why) -> Option<String> {
        let [good, replaced] = lead.change.container_states()?;
        let (old, new) = ContainerVersion::of(&good).zip(ContainerVersion::of(&replaced))?;
        // Only an image with its own tag can be pulled again.
        let is_lost = old.image == new.image && *why == Cannot::RemovedImage.into();
        let image = if old.image == new.image { old.image_id } else { old.image };
        let recreate = self.services.get(name)?.recreation.as_ref();
        let recreate = recreate.map_or(format!("create {name} anew"), |it| format!("run `{it}`"));
        (lead.change.has_other_image() && !is_lost).then(|| {
            format!("set its image to {image}, and {recreate}. That removes all that it has written outside its volumes")
        })
    }
}
