//! Lets a test bring a state machine, a generator of its operations and a model.

mod forgetful;
mod recorded_model;

use std::marker::PhantomData;

use testimony_checker::Model;
use testimony_consensus::Replica;
use testimony_consensus::machine::StateMachine;
use testimony_consensus::machine::store::Store;
use testimony_engine::workload::Draw;
use testimony_history::Value;
use testimony_sim::{Completed, Operation, OwnOperations, Simulator};

use super::watchdog::{self, OwnCall};
use crate::shell::limits::TestModel;

/// A state machine of your own, with a generator of its clients' operations and a model of the
/// correct responses.
pub trait Operations: StateMachine {
    /// Says which responses are right. The operations of each [key](Model::key) are checked apart,
    /// from [`Model::init`]. Without keys the check of a long run may end undecided.
    type Model: Model<Input = Operation<Self::Command, Self::Query>, Output = Self::Response>
        + Default;

    /// Makes a client's next operation, from the arguments alone. `last` is the last operation that
    /// this client has completed, for a response that the next one needs, such as a lock's token.
    ///
    /// A run's final reads are the queries that `generate` makes for each key when `last` is
    /// `None`.
    fn generate(
        draw: &mut Draw<'_>,
        last: Option<Completed<Self>>,
    ) -> Operation<Self::Command, Self::Query>;
}

/// A state machine that a test can call: [`Store`], or one that implements [`Operations`].
#[diagnostic::on_unimplemented(note = "implement `testimony::protocol::Operations` for `{Self}`")]
pub trait Testable: StateMachine {
    #[doc(hidden)]
    const MODEL: Option<TestModel>;

    #[doc(hidden)]
    fn simulator<R: Replica<Machine = Self>>() -> Simulator;

    #[doc(hidden)]
    fn can_show_losses() -> bool;
}

impl Testable for Store {
    const MODEL: Option<TestModel> = None;

    fn simulator<R: Replica<Machine = Self>>() -> Simulator {
        Simulator::of::<R>()
    }

    fn can_show_losses() -> bool {
        true
    }
}

impl<M: Operations> Testable for M {
    const MODEL: Option<TestModel> = Some(recorded_model::decide::<M>);

    fn simulator<R: Replica<Machine = Self>>() -> Simulator {
        Simulator::with_operations::<R, Simulated<M>>()
    }

    fn can_show_losses() -> bool {
        watchdog::during(OwnCall::Forgetful, forgetful::is_exposed::<M>)
    }
}

/// Adapts [`Operations`] to the simulator, which must not depend on the checker.
struct Simulated<M>(PhantomData<M>);

impl<M: Operations> OwnOperations for Simulated<M> {
    type Machine = M;

    fn generate(
        draw: &mut Draw<'_>,
        last: Option<Completed<M>>,
    ) -> Operation<M::Command, M::Query> {
        watchdog::during(OwnCall::Generator { key: draw.key }, || {
            M::generate(draw, last)
        })
    }

    fn key(operation: &Operation<M::Command, M::Query>) -> Option<Value> {
        M::Model::default().key(operation)
    }
}
