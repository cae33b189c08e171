//! Draws the transactions of `bank`: transfers between accounts, and reads of all balances.

use testimony_core::{Call, Function, Header, Transfer, Value};

use super::transactions::{key_name, keyless};
use crate::chance::Chance;
use crate::cluster::node::ProcessId;
use crate::units::nanos::Nanos;
use crate::workload::generator::Generator;
use crate::workload::params::WorkloadParams;

const AMOUNT_MAX: u64 = 100;

#[derive(Clone, Debug)]
pub(in crate::workload) struct Bank {
    params: WorkloadParams,
    chance: Chance,
    /// The map of all accounts. Only a read of all of them shows the total.
    accounts: [Value; 1],
    /// The reads that are due after a fault.
    reads_due: u32,
    /// The index of the account that paid last.
    payer: usize,
}

impl Bank {
    pub(in crate::workload) fn new(seed: u64, params: &WorkloadParams) -> Self {
        let accounts = (1..=params.keys).map(|number| (key_name(number).into(), Value::Null));
        Bank {
            params: params.clone(),
            chance: Chance::new(seed, "transactions"),
            accounts: [Value::Map(accounts.collect())],
            reads_due: 0,
            payer: 0,
        }
    }

    /// Tells the checker that the balances sum to 0 and may be negative. Accounts start absent, so
    /// no set-up can fail half-way.
    pub(in crate::workload) fn describe(header: &mut Header) {
        header.set("total", Value::Int(0));
        header.set("negative-balances", true.into());
    }
}

impl Generator for Bank {
    fn next(&mut self, _process: ProcessId, _now: Nanos) -> Call {
        if self.reads_due > 0 || self.params.draw(&mut self.chance) != "transfer" {
            self.reads_due = self.reads_due.saturating_sub(1);
            return self.final_read(&self.accounts[0], 0);
        }
        let accounts = usize::try_from(self.params.keys).expect("a checked number of keys");
        if !self.chance.percent(self.params.contention) {
            self.payer = self.chance.index(accounts);
        }
        let payee = (self.payer + 1 + self.chance.index(accounts - 1)) % accounts;
        let transfer = Transfer {
            from: Value::str(&key_name(self.payer + 1)),
            to: Value::str(&key_name(payee + 1)),
            amount: self.chance.between(1, AMOUNT_MAX).cast_signed(),
        };
        keyless(Function::Transfer, transfer.encode())
    }

    /// Makes the next calls read all balances, after a fault or a change of leader.
    fn look_back(&mut self, _now: Nanos) {
        self.reads_due = self.params.read_back;
    }

    fn final_keys(&self) -> &[Value] {
        &self.accounts
    }

    fn final_read(&self, accounts: &Value, _shown: u64) -> Call {
        keyless(Function::Read, accounts.clone())
    }
}
