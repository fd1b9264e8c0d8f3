//! Finds the backend that hangs. Its client only waits for it, and is often the first to show errors.

use super::Search;
use protocol_changes::ServiceNow;

impl Search<'_> {
    /// The deepest service that `hangs`, among those that the service of the check uses, also by way of others.
    ///
    /// `None` for a site, which has no restart of its own, and if any of the services is down.
    pub fn hanging_backend<'a>(
        &self,
        involved: &'a [ServiceNow],
        hangs: impl Fn(&str) -> bool,
    ) -> Option<&'a str> {
        if self.site().is_some() || involved.iter().any(|it| it.down_since.is_some()) {
            return None;
        }
        let uses = |client: &str, name: &String| {
            let both = self.services.get(client).zip(self.services.get(name));
            both.is_some_and(|(client, other)| client.needs.contains(name) || client.uses(other))
        };
        let mut chain = vec![involved.first()?.name.as_str()];
        for one in &involved[1..] {
            if chain.iter().any(|client| uses(client, &one.name)) {
                chain.push(&one.name);
            }
        }
        chain.into_iter().skip(1).rfind(|it| hangs(it))
    }
}
