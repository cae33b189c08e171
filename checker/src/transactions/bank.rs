//! A bank: every read shows the same total, and no debt.
//!
//! Balances repeat, so they prove no level. But transfers that read and write both accounts keep
//! these invariants from consistent view on, so a wrong read refutes those levels.

use testimony_core::{Answer, Call, History, Level, Operation, Outcome, Value};

use super::assessment::{Assessment, Contradiction, Question};
use crate::spec::explanation::Explanation;
use crate::spec::verdict::{ConfirmedBy, Counterexample, Standing, Verdict, Witness};

const WEAKEST_REFUTED: [Level; 2] = [Level::ConsistentView, Level::RepeatableRead];

type Audit = Operation<Call, Answer>;

/// Judges the reads of all balances, `audits`, in a history of `operation_count` operations.
///
/// A wrong read refutes every level that implies one of [`WEAKEST_REFUTED`]. The verdict is a
/// violation if such a level was asked for, or none at all.
pub(super) fn assess(
    audits: &[Audit],
    operation_count: usize,
    question: &Question,
) -> (Verdict, Assessment) {
    let violation = contradiction(audits, operation_count, question);
    let is_broken = |level: &Level| {
        violation.is_some()
            && WEAKEST_REFUTED
                .iter()
                .any(|weakest| level.implies(*weakest))
    };

    // The verdict is about the first broken level that was asked for, if there is one.
    let asked = question
        .levels
        .iter()
        .copied()
        .find(is_broken)
        .or(question.levels.first().copied());
    let is_asked_broken = asked.as_ref().is_some_and(is_broken);
    let verdict = match &violation {
        Some(violation) if is_asked_broken || asked.is_none() => {
            Verdict::Illegal(Box::new(violation.evidence.clone()))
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
        broken_at: WEAKEST_REFUTED.into_iter().filter(is_broken).collect(),
        anomalies: violation
            .iter()
            .flat_map(|contradiction| contradiction.anomalies.clone())
            .collect(),
        contradictions: violation.into_iter().collect(),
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
fn describe_balances(number: u32, audit: &Audit) -> String {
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

/// What is wrong with a read of all balances.
struct WrongAudit {
    name: &'static str,
    /// The text after the name in the headline.
    gist: String,
    /// The wrong read, after the one that set the total if that is needed.
    shown: Vec<Audit>,
}

/// The evidence for the first read of all balances that is wrong: an account is missing or has a
/// forbidden debt, or the balances do not add up to the total. `None` if all `audits` are right.
fn contradiction(
    audits: &[Audit],
    operation_count: usize,
    question: &Question,
) -> Option<Contradiction> {
    let WrongAudit { name, gist, shown } = first_wrong_audit(audits, question)?;

    let explanation = Explanation {
        headline: format!("{name}: {gist}."),
        sentences: (1..)
            .zip(&shown)
            .map(|(number, audit)| describe_balances(number, audit))
            .collect(),
        marked: shown.iter().map(|audit| audit.call.index).collect(),
        ..Explanation::default()
    };
    Some(Contradiction {
        first_values: testimony_core::FirstValues::new(),
        rests_on_deletes: false,
        levels: WEAKEST_REFUTED.to_vec(),
        name,
        anomalies: vec![name.replace(' ', "-")],
        dependencies: Vec::new(),
        evidence: Counterexample {
            key: None,
            operations: History::from_operations(shown),
            notes: Vec::new(),
            confirmed_by: ConfirmedBy::Balances,
            explanation,
            original_operations: operation_count,
        },
    })
}

/// Finds the first read of all balances that has a wrong account or a wrong total.
fn first_wrong_audit(audits: &[Audit], question: &Question) -> Option<WrongAudit> {
    // Unless the total is stated, the first read sets it.
    let first = audits.first()?;
    let total = question.total.map_or_else(|| sum(first), i128::from);

    for audit in audits {
        if let Some((name, gist)) = wrong_account(audit, question) {
            let shown = vec![audit.clone()];
            return Some(WrongAudit { name, gist, shown });
        }
        let sum = sum(audit);
        if sum == total {
            continue;
        }

        let mut shown = vec![audit.clone()];
        let gist = if question.total.is_some() {
            format!("T1's balances add up to {sum}, not {total}")
        } else {
            shown.insert(0, first.clone());
            format!("T1's balances add up to {total}, and T2's to {sum}")
        };
        let name = "wrong total";
        return Some(WrongAudit { name, gist, shown });
    }
    None
}
