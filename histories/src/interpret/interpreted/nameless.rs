//! The doubts about a file in which no field names the client, whatever its format and shape.

use std::sync::Arc;

use testimony_core::Order;

use crate::account::{Concern, Doubt};
use crate::interpret::interpreter::{Interpreter, RecordShape};
use crate::interpret::packed::Packed;
use crate::reading::definition::Entry;
use crate::reading::fields::Part;

impl Interpreter<'_> {
    /// Asks the user which field names the client, if none is known to. Without that field, the
    /// order of each client's calls is lost.
    pub(super) fn doubt_clients(&mut self, packed: &Packed) {
        let Some(line) = self.first_line_lacking_client() else {
            return;
        };
        let question = "no field names the client";
        let no_client_field = Entry::Fields(Part::Process, Vec::new(), None);
        let candidate_fields = self.possible_clients();

        // Two calls that times do not order are still ordered if they share a client. So knowing
        // the client may turn a pass into a violation under every property.
        let has_unordered_calls =
            self.clock_error() > 0 || (self.order == Order::Time && packed.has_ties());
        if has_unordered_calls {
            for field in &candidate_fields {
                let doubt = Doubt::new(Concern::Pass, line, question.to_owned(), field.clone());
                self.ledger
                    .doubt(doubt.confirmed_by(no_client_field.clone()));
            }
        }

        // Guarantees about a client's own session always depend on the answer.
        let question = question.to_owned();
        let mut doubt = Doubt::new(Concern::Sessions, line, question, no_client_field);
        doubt.further = candidate_fields;
        self.ledger.doubt(doubt);
    }

    /// Returns the line of the first operation, if the file should name clients and does not.
    fn first_line_lacking_client(&self) -> Option<u32> {
        if self.has_clients || self.shape == RecordShape::Unambiguous {
            return None;
        }
        let functions = &self.statistics.functions;
        if let Some(first_call) = functions.values().map(|calls| calls.place).min() {
            return Some(first_call.line);
        }

        // Elle's own examples have neither calls nor clients, and mean that there are no sessions.
        if !self.has_unread_fields_without_client {
            return None;
        }
        self.statistics.first_transaction.map(|place| place.line)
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
