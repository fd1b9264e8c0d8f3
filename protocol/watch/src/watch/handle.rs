//! The entry of the watcher.

use super::{Watch, examined::lacks_visitors, forget_oldest};
use crate::{CheckKind, Input, Output, ServiceId, looks::Asker, rules::clients, service};
use protocol_types::time::Now;

impl Watch {
    pub fn handle(&mut self, now: Now, input: Input) -> Vec<Output> {
        forget_oldest(&mut self.services, |it| it.seen_at);
        let mut outputs = Vec::new();
        match input {
            Input::Started { has_booted } => self.resume(has_booted, now),
            Input::Lived { id, life } => self.change_history(&id, now, |it| it.follow(&life, now)),
            Input::Recorded { name, files } => self.record_files(&name, files.map(|it| *it)),
            Input::SitesListed { urls, servers } => self.follow_sites(&urls, &servers, now),
            Input::Sampled { check, id, sample } => {
                outputs = self.sampled(Asker { check: &check, id: &id, now }, &sample);
            }
            Input::Looked { check, id, look } => {
                let finding = self.look(Asker { check: &check, id: &id, now }, *look);
                outputs.extend(finding.map(|it| Output::Finding(it.into())));
            }
            Input::Checked { check, result } => outputs = self.checked(&check, *result, now),
            Input::Searched { check, outcome } => outputs = self.searched(&check, outcome, now),
            Input::Told { incident, found } => {
                self.is_unsaved |= self.told.explain(incident, &found, now.mono)
            }
            Input::Wished { id, step } => {
                let lacks_visitors = lacks_visitors(&step.evidence);
                let answer = self.decide(&id, *step, now.mono);
                outputs.extend(self.note_examination(&id, (&answer, lacks_visitors), now.mono));
                outputs.push(answer);
            }
            Input::Launching { has_ended: false, .. } => self.launches.0 += 1,
            Input::Launching { check, has_ended: true } => {
                self.change_history(&ServiceId::launch(&check), now, |it| {
                    it.was_seen_running = false
                });
                self.launches = (self.launches.0.saturating_sub(1), Some(now.mono));
            }
            Input::Repaired { check } => self.repaired(&check, now),
            Input::OfferEnded { check, incident } => {
                self.latest_of(&check, now).inquiry = None;
                self.told.forget_offer(incident);
                self.is_unsaved = true;
            }
            Input::StartFailed { check } => {
                self.latest_of(&check, now).inquiry = None;
                self.told.searched_at.clear();
            }
            Input::Cured { check, incident } => {
                self.latest_of(&check, now).cured_at = Some(now.mono);
                incident.into_iter().for_each(|it| self.told.confirm(it));
                self.is_unsaved = true;
            }
            Input::UndoFailed { undo } => {
                for check in self.checks.0.values_mut() {
                    check.latest.inquiry.take_if(|it| it.found.undo == undo);
                }
                self.useless.add(undo, now.wall);
                self.is_unsaved = true;
            }
            Input::Blamed { service, client, host, passed_at } => {
                let work = self.checks_of(&service, now.mono).find(|it| it.kind == CheckKind::Work);
                if let Some(own) =
                    work.and_then(|it| it.id.clone()).and_then(|it| self.services.get_mut(&it))
                {
                    clients::suspect(own, (&client, &host), passed_at, now);
                }
            }
            Input::Heard { check, client, fails } => {
                if let Some(service) = self.id_of(&check).and_then(|it| self.services.get_mut(&it))
                {
                    let before = service.deviations.confirmed().count();
                    clients::follow(service, &client, fails, now.mono);
                    self.is_unsaved |= service.deviations.confirmed().count() != before;
                }
            }
            Input::Closed { id, incident } => {
                if self.change_history(&id, now, |it| it.expected.accept(incident)) {
                    self.services.entry(id.clone()).and_modify(service::accept);
                    self.titles.forget(&id.name);
                }
            }
        }
        outputs.extend(self.take_unsaved(now.mono).then_some(Output::Store));
        outputs
    }
}
