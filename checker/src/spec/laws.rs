//! Tests a model against the contract of [`Model`].

use super::model::Model;

/// A way in which a model violates the contract of [`Model`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Breach<S, I, O> {
    /// The step is legal with this answer seen, and illegal with no answer seen.
    UnseenIsIllegal(S, I, O),
    /// The step leads elsewhere when the answer is not seen.
    UnseenLeadsElsewhere(S, I, O),
    /// The step is called pure, yet it changes the state.
    PureChangesState(S, I, Option<O>),
    /// [`Model::advance`] does not do what [`Model::step`] does.
    AdvancesElsewhere(S, I, Option<O>),
    /// The step is said to overwrite, yet it is illegal, or leads elsewhere than from the start.
    OverwriteDependsOnState(S, I, Option<O>),
}

/// Tests a model against the contract of [`Model`] on all combinations of the samples, and returns
/// the first violation. It covers the model law, [`Model::is_pure`], [`Model::overwrites`] and
/// [`Model::advance`]. A successor counts as the same if it is equal.
pub(crate) fn breach<M: Model>(
    model: &M,
    states: &[M::State],
    inputs: &[M::Input],
    outputs: &[M::Output],
) -> Option<Breach<M::State, M::Input, M::Output>> {
    for state in states {
        for input in inputs {
            if let Some(breach) = breach_of_input(model, state, input, outputs) {
                return Some(breach);
            }
        }
    }
    None
}

/// Looks for a breach when `input` is applied to `state`, with no answer or one of `outputs`.
fn breach_of_input<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    outputs: &[M::Output],
) -> Option<Breach<M::State, M::Input, M::Output>> {
    let unseen = model.step(state, input, None);
    if pure_step_changes_state(model, state, input, None, unseen.as_ref()) {
        return Some(Breach::PureChangesState(state.clone(), input.clone(), None));
    }
    if advances_elsewhere(model, state, input, None) {
        return Some(Breach::AdvancesElsewhere(
            state.clone(),
            input.clone(),
            None,
        ));
    }
    if let Some(breach) = breach_of_overwrite(model, state, input, outputs) {
        return Some(breach);
    }

    // Whatever a known answer allows, the unknown one must allow too.
    outputs
        .iter()
        .find_map(|output| breach_of(model, state, input, output, unseen.as_ref()))
}

/// Looks for an answer, known or not, with which `input` claims to ignore the state but does not.
fn breach_of_overwrite<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    outputs: &[M::Output],
) -> Option<Breach<M::State, M::Input, M::Output>> {
    let mut answers = [None].into_iter().chain(outputs.iter().map(Some));
    let answer = answers.find(|&answer| overwrite_depends_on_state(model, state, input, answer))?;
    Some(Breach::OverwriteDependsOnState(
        state.clone(),
        input.clone(),
        answer.cloned(),
    ))
}

/// Looks for a breach in one step with a known answer. `unseen` is the state that the same step
/// leads to when its answer is unknown.
fn breach_of<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    output: &M::Output,
    unseen: Option<&M::State>,
) -> Option<Breach<M::State, M::Input, M::Output>> {
    let s = state.clone();
    let i = input.clone();
    let o = output.clone();
    if advances_elsewhere(model, state, input, Some(output)) {
        return Some(Breach::AdvancesElsewhere(s, i, Some(o)));
    }
    let seen = model.step(state, input, Some(output))?;
    if pure_step_changes_state(model, state, input, Some(output), Some(&seen)) {
        return Some(Breach::PureChangesState(s, i, Some(o)));
    }
    match unseen {
        None => Some(Breach::UnseenIsIllegal(s, i, o)),
        Some(unseen) if *unseen != seen => Some(Breach::UnseenLeadsElsewhere(s, i, o)),
        Some(_) => None,
    }
}

fn advances_elsewhere<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    seen: Option<&M::Output>,
) -> bool {
    let mut advanced = state.clone();
    let legal = model.advance(&mut advanced, input, seen);
    model.step(state, input, seen) != legal.then_some(advanced)
}

fn pure_step_changes_state<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    seen: Option<&M::Output>,
    next: Option<&M::State>,
) -> bool {
    model.is_pure(input, seen) && next.is_some_and(|next| next != state)
}

fn overwrite_depends_on_state<M: Model>(
    model: &M,
    state: &M::State,
    input: &M::Input,
    seen: Option<&M::Output>,
) -> bool {
    let from = |state| model.step(state, input, seen);
    model.overwrites(input, seen)
        && (from(state).is_none() || from(state) != model.step(&model.init(), input, seen))
}
