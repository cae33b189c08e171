//! A bank: every read shows the same total, and no debt.
//!
//! Balances repeat, so they prove no level. But transfers that read and write both accounts keep
//! these invariants from consistent view on, so a wrong read refutes those levels.

use testimony_core::{Answer, Call, History, Level, Operation, Outcome, Value};

use super::assessment::{Assessment, Contradiction, Question};
use crate::spec::explanation::Explanation;
use crate::spec::verdict::{ConfirmedBy, Counterexample, Standing, Verdict, Witness};

const WEAKEST: [Level; 2] = [Level::ConsistentView, Level::RepeatableRead];

type Audit = Operation<Call, Answer>;

/// Judges the reads of all balances, `audits`, in a history of `count` operations.
///
/// A wrong read refutes every level that implies one of [`WEAKEST`]. The verdict is a violation if
/// such a level was asked for, or none at all.
pub(super) fn assess(audits: &[Audit], count: usize, question: &Question) -> (Verdict, Assessment) {
    let found = contradiction(audits, count, question);
    let is_broken =
        |level: &Level| found.is_some() && WEAKEST.iter().any(|weakest| level.implies(*weakest));

    // The verdict is about the first broken level that was asked for, if there is one.
    let asked = question
        .levels
        .iter()
        .copied()
        .find(is_broken)
        .or(question.levels.first().copied());
    let verdict = match &found {
        Some(found) if asked.as_ref().is_none_or(is_broken) => {
            Verdict::Illegal(Box::new(found.evidence.clone()))
        }
        _ => Verdict::Linearizable(Witness::default()),
    };

    // Balances repeat, so they can refute a level but prove none.
    let mut levels = Vec::new();
    for level in Level::all().iter().filter(|level| question.admits(**level)) {
        let standing = if is_broken(level) {
            Standing::Broken
        } else {
            Standing::Undecided
        };
        levels.push((*level, standing));
    }

    let assessment = Assessment {
        asked,
        levels,
        broken_at: WEAKEST.into_iter().filter(is_broken).collect(),
        anomalies: found
            .iter()
            .flat_map(|contradiction| contradiction.anomalies.clone())
            .collect(),
        contradictions: found.into_iter().collect(),
        ..Assessment::default()
    };
    (verdict, assessment)
}

fn balances(audit: &Audit) -> Vec<(String, &Value)> {
    let Outcome::Completed(answer) = &audit.outcome else {
        return Vec::new();
    };
    match &answer.value {
        Some(Value::Map(accounts)) => accounts
            .iter()
            .map(|(account, balance)| (account.to_string(), balance))
            .collect(),
        Some(Value::List(balances)) => (0..)
            .map(|account: u32| account.to_string())
            .zip(&**balances)
            .collect(),
        _ => Vec::new(),
    }
}

/// The balances in full, so that a reader can add them up.
fn listed(number: u32, audit: &Audit) -> String {
    let all = balances(audit)
        .into_iter()
        .map(|(account, balance)| format!("{account}: {balance}"));
    format!("T{number} read {}.", Vec::from_iter(all).join(", "))
}

fn sum(audit: &Audit) -> i128 {
    let amounts = balances(audit)
        .into_iter()
        .map(|(_, balance)| match balance {
            Value::Int(amount) => i128::from(*amount),
            _ => 0,
        });
    amounts.sum()
}

/// The name and the words of what is wrong with one account.
fn wrong_account(audit: &Audit, question: &Question) -> Option<(&'static str, String)> {
    balances(audit)
        .into_iter()
        .find_map(|(account, balance)| match balance {
            Value::Null => Some((
                "missing balance",
                format!("T1 found no balance in account {account}"),
            )),
            Value::Int(debt @ ..0) if !question.allows_debts => Some((
                "negative balance",
                format!(
                    "T1 found {debt} in account {account} (--allow-negative-balances accepts that)"
                ),
            )),
            _ => None,
        })
}

/// The evidence for the first read of all balances that is wrong: an account is missing or has a
/// forbidden debt, or the balances do not add up to the total. `None` if all `audits` are right.
/// `count` is the number of operations in the history.
fn contradiction(audits: &[Audit], count: usize, question: &Question) -> Option<Contradiction> {
    // Unless the total is stated, the first read sets it.
    let first = audits.first()?;
    let total = question.total.map_or_else(|| sum(first), i128::from);

    let (name, gist, shown) = audits.iter().find_map(|audit| {
        if let Some((name, gist)) = wrong_account(audit, question) {
            return Some((name, gist, vec![audit.clone()]));
        }
        let sum = sum(audit);
        if sum == total {
            return None;
        }
        if question.total.is_some() {
            let gist = format!("T1's balances add up to {sum}, not {total}");
            Some(("wrong total", gist, vec![audit.clone()]))
        } else {
            let gist = format!("T1's balances add up to {total}, and T2's to {sum}");
            Some(("wrong total", gist, vec![first.clone(), audit.clone()]))
        }
    })?;

    let explanation = Explanation {
        headline: format!("{name}: {gist}."),
        sentences: (1..)
            .zip(&shown)
            .map(|(number, audit)| listed(number, audit))
            .collect(),
        marked: shown.iter().map(|audit| audit.call.index).collect(),
        ..Explanation::default()
    };
    Some(Contradiction {
        first_values: testimony_core::FirstValues::new(),
        rests_on_deletes: false,
        levels: WEAKEST.to_vec(),
        name,
        anomalies: vec![name.replace(' ', "-")],
        dependencies: Vec::new(),
        evidence: Counterexample {
            key: None,
            operations: History::from_operations(shown),
            notes: Vec::new(),
            confirmed_by: ConfirmedBy::Balances,
            explanation,
            original_operations: count,
        },
    })
}
