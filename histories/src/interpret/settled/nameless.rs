//! The doubts about a file in which no field names the client, whatever its format and shape.

use std::sync::Arc;

use testimony_core::Order;

use crate::account::{Concern, Doubt};
use crate::interpret::packed::Packed;
use crate::interpret::raw::{Raw, RecordShape};
use crate::reading::definition::Entry;
use crate::reading::fields::Part;

impl Raw<'_> {
    /// Raises doubts if no field names the client, so that the order of each client's calls is
    /// lost. They offer the unread fields that may name it, and the choice of stating that none
    /// does.
    pub(super) fn doubt_clients(&mut self, packed: &Packed) {
        if self.has_clients || self.shape == RecordShape::Unambiguous {
            return;
        }
        let first_call = self
            .statistics
            .functions
            .values()
            .map(|calls| calls.place)
            .min();
        let Some(first_place) = first_call.or(self.statistics.first_transaction) else {
            return;
        };
        // Elle's own examples have neither calls nor clients, and mean that there are no sessions.
        if first_call.is_none() && !self.has_unread_fields_without_client {
            return;
        }

        let question = "no field names the client";
        let no_client_field = Entry::Fields(Part::Process, Vec::new(), None);
        let candidate_fields = self.possible_clients();

        // Two calls that times do not order are still ordered if they share a client. So knowing
        // the client may turn a pass into a violation under every property.
        let has_unordered_calls =
            self.clock_error() > 0 || (self.order == Order::Time && packed.has_ties());
        if has_unordered_calls {
            for entry in &candidate_fields {
                let doubt = Doubt::new(
                    Concern::Pass,
                    first_place.line,
                    question.to_owned(),
                    entry.clone(),
                );
                self.ledger
                    .doubt(doubt.confirmed_by(no_client_field.clone()));
            }
        }

        self.ledger.doubt(Doubt {
            further: candidate_fields,
            ..Doubt::new(
                Concern::Sessions,
                first_place.line,
                question.to_owned(),
                no_client_field,
            )
        });
    }

    /// An entry for each unread field that may name the client.
    fn possible_clients(&self) -> Vec<Entry> {
        let mut names = Vec::new();
        for (name, profile) in self.extras.unread() {
            if profile.may_be_client(self.statistics.calls)
                && self.pairing_field.as_ref() != Some(name)
            {
                names.push(name);
            }
        }
        names.extend(&self.pairing_field);

        names
            .into_iter()
            .filter(|name| self.ledger.account.unread.contains(name))
            .map(|name| Entry::Fields(Part::Process, vec![Arc::clone(name)], None))
            .collect()
    }
}
