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

/// Checks a test that transfers money between bank accounts, and reports which isolation levels
/// the database violated. Each of the `audits` is a read of all balances.
///
/// `question` holds the levels that the user asked about. `operation_count` is only for the report.
pub(super) fn assess(
    audits: &[Audit],
    operation_count: usize,
    question: &Question,
) -> (Verdict, Assessment) {
    // A balance does not reveal which transfers produced it, so this test can refute a level but
    // never prove one. Every level therefore starts as undecided.
    let mut assessment = Assessment {
        asked: question.levels.first().copied(),
        levels: undecided_levels(question),
        ..Assessment::default()
    };

    // All checks share one verdict type, whose variant for a pass is `Linearizable`.
    let passed = Verdict::Linearizable(Witness::default());

    let Some(violation) = find_violation(audits, operation_count, question) else {
        return (passed, assessment);
    };

    let mut asked_levels = question.levels.iter().copied();
    let verdict = if question.levels.is_empty() {
        // The user named no level, so any wrong balance fails the test.
        Verdict::Illegal(Box::new(violation.evidence.clone()))
    } else if let Some(violated_level) = asked_levels.find(|&level| forbids_wrong_balances(level)) {
        // The report names only one of the asked levels, so make that the violated one.
        assessment.asked = Some(violated_level);
        Verdict::Illegal(Box::new(violation.evidence.clone()))
    } else {
        // The user asked only for weak levels, which allow wrong balances.
        passed
    };

    // Report the violation either way, because it still rules out the stronger levels.
    record_violation(&mut assessment, violation);
    (verdict, assessment)
}

/// Lists every level that the history can be judged by as undecided.
fn undecided_levels(question: &Question) -> Vec<(Level, Standing)> {
    let admitted = Level::all().iter().filter(|level| question.admits(**level));
    admitted
        .map(|level| (*level, Standing::Undecided))
        .collect()
}

/// Whether a wrong read of the balances refutes `level`.
fn forbids_wrong_balances(level: Level) -> bool {
    WEAKEST_REFUTED
        .iter()
        .any(|weakest| level.implies(*weakest))
}

/// Adds `violation` to `assessment`, and marks the levels that it refutes as broken.
fn record_violation(assessment: &mut Assessment, violation: Contradiction) {
    for (level, standing) in &mut assessment.levels {
        if forbids_wrong_balances(*level) {
            *standing = Standing::Violated;
        }
    }
    assessment.broken_at = WEAKEST_REFUTED.to_vec();
    assessment.anomalies.clone_from(&violation.anomalies);
    assessment.contradictions.push(violation);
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

/// Builds the failure report for the first wrong read of all balances: an account is missing or
/// has a forbidden debt, or the balances do not add up. Returns `None` if all `audits` are right.
fn find_violation(
    audits: &[Audit],
    operation_count: usize,
    question: &Question,
) -> Option<Contradiction> {
    let wrong_audit = first_wrong_audit(audits, question)?;
    let evidence = Counterexample {
        key: None,
        explanation: explain_wrong_audit(&wrong_audit),
        operations: History::from_operations(wrong_audit.shown),
        notes: Vec::new(),
        confirmed_by: ConfirmedBy::Balances,
        original_operations: operation_count,
    };
    Some(Contradiction {
        name: wrong_audit.name,
        anomalies: vec![wrong_audit.name.replace(' ', "-")],
        levels: WEAKEST_REFUTED.to_vec(),
        evidence,
        dependencies: Vec::new(),
        first_values: testimony_core::FirstValues::new(),
        rests_on_deletes: false,
    })
}

/// Says what is wrong with an audit, and lists the balances that show it.
fn explain_wrong_audit(wrong_audit: &WrongAudit) -> Explanation {
    let WrongAudit { name, gist, shown } = wrong_audit;
    Explanation {
        headline: format!("{name}: {gist}."),
        sentences: (1..)
            .zip(shown)
            .map(|(number, audit)| describe_balances(number, audit))
            .collect(),
        marked: shown.iter().map(|audit| audit.call.index).collect(),
        ..Explanation::default()
    }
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
