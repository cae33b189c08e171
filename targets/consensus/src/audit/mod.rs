//! One audit for any protocol with a log, and what a protocol declares about itself.
//!
//! A node implements [`ShowsLog`] and names [`LogAudit`] as its `Audit`. The audit then checks each
//! [`Rule`] at every step, so it sees a wrong step long before a client sees its harm.

mod commits;
mod elections;
mod log_audit;
mod promises;
mod rare_states;
mod reads;
mod saves;
mod shown;
#[cfg(test)]
mod tests;
mod verdicts;

pub use crate::replica::auditing::{AuditEvent, Member};
pub use crate::replica::guarantees::{Cuts, Guarantees, MemberChange, Rule};
pub use log_audit::LogAudit;
pub use shown::{Family, Promise, ShownEntry, ShowsLog, StoredLog, Vote};
