//! A node that votes, and waits for the decision.

use super::{
    Output, TwoPhaseCommit, TwoPhaseMessage, TwoPhaseRecord, TwoPhaseRole, TwoPhaseTransaction,
};
use crate::machine::StateMachine;

/// The ticks between two inquiries of a participant that waits for a decision.
const INQUIRY_TICKS: u64 = 10;

impl<M: StateMachine> TwoPhaseCommit<M> {
    /// Votes for a transaction. `after` says what became of the one that was voted on before.
    pub(super) fn prepare(
        &mut self,
        transaction: TwoPhaseTransaction<M::Command>,
        after: u64,
        outputs: &mut Vec<Output<Self>>,
    ) {
        let number = transaction.number;
        match self.waits_for() {
            Some(waiting) if waiting < number => self.end(waiting, waiting == after, outputs),
            Some(waiting) if waiting == number => return self.vote(number, outputs),
            // This is a delayed request for an earlier transaction.
            Some(_) => return,
            None => {}
        }
        // This node has committed every committed transaction by now. So a request whose `after` is
        // not its last commit is a delayed one too.
        let TwoPhaseRole::Participant { prepared } = &mut self.role else {
            return;
        };
        if self.committed == after {
            outputs.push(Output::Save(TwoPhaseRecord::Prepared(transaction.clone())));
            *prepared = Some(transaction);
            self.vote(number, outputs);
        }
    }

    /// The transaction that the node has voted for without knowing the decision.
    pub(super) fn waits_for(&self) -> Option<u64> {
        match &self.role {
            TwoPhaseRole::Participant { prepared } => {
                prepared.as_ref().map(|waiting| waiting.number)
            }
            TwoPhaseRole::Coordinator { .. } => None,
        }
    }

    fn vote(&self, number: u64, outputs: &mut Vec<Output<Self>>) {
        outputs.push(Output::Send {
            to: self.coordinator,
            message: TwoPhaseMessage::Prepared { number },
        });
    }

    /// Commits or aborts the prepared transaction, as the coordinator has decided.
    pub(super) fn end(&mut self, number: u64, commits: bool, outputs: &mut Vec<Output<Self>>) {
        let TwoPhaseRole::Participant { prepared } = &mut self.role else {
            return;
        };
        let Some(transaction) = prepared.take_if(|waiting| waiting.number == number) else {
            return;
        };
        outputs.push(Output::Save(TwoPhaseRecord::Ended { commits }));
        if commits {
            // A participant drops the replies, since the coordinator has answered the clients.
            self.execute(&transaction);
            self.compact_if_due(outputs);
        }
    }

    pub(super) fn tick_participant(&mut self, outputs: &mut Vec<Output<Self>>) {
        if let Some(number) = self.waits_for()
            && self.now.is_multiple_of(INQUIRY_TICKS)
        {
            outputs.push(Output::Send {
                to: self.coordinator,
                message: TwoPhaseMessage::Inquiry { number },
            });
        }
    }
}
