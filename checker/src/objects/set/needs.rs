//! Which updates an answer of a set must have seen, for promises about sessions.

use std::rc::Rc;

use testimony_core::{Function, Value};

use super::model::{Set, SetInput, SetOutput};
use crate::consistency::need::{Ending, Need, Reader, by_element};
use crate::sorting::sorted_once;
use crate::spec::decode::{Decode, decode_one};
use crate::spec::operations::Recorded;

pub(super) fn reader(
    initial: Option<&Value>,
    all: &[Recorded],
    updates: &Rc<[u32]>,
) -> Result<Box<dyn Reader>, String> {
    Ok(Box::new(PossibleMembers::new(initial, all, updates)?))
}

/// The elements that a set may have, sorted, with the needs of finding each absent and present.
struct PossibleMembers {
    members: Vec<PossibleMember>,
}

struct PossibleMember {
    element: Value,
    need_if_absent: Rc<Need>,
    need_if_present: Rc<Need>,
}

impl PossibleMembers {
    fn new(initial: Option<&Value>, all: &[Recorded], updates: &[u32]) -> Result<Self, String> {
        let set = Set::starting_as(initial)?;
        let elements = by_element(all, updates)?;
        let member = |element: Value| {
            let among: Rc<[u32]> = elements.get(&element).cloned().unwrap_or_default().into();
            let [need_if_absent, need_if_present] = [false, true].map(|present| {
                let leaves = |&op: &u32| (all[op as usize].input.f == Function::Add) == present;
                Rc::new(Need::Ending(Ending {
                    bases: among.iter().copied().filter(leaves).collect(),
                    among: among.clone(),
                    from_start: set.initial().binary_search(&element).is_ok() == present,
                    tail: Vec::new(),
                }))
            });
            PossibleMember {
                element,
                need_if_absent,
                need_if_present,
            }
        };
        let possible = sorted_once(elements.keys().chain(set.initial()).cloned());
        Ok(PossibleMembers {
            members: possible.into_iter().map(member).collect(),
        })
    }
}

impl Reader for PossibleMembers {
    /// Lists the updates that `op` must have seen for its answer to be right: one requirement for
    /// each element that the answer shows to be present or absent.
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String> {
        let (input, output) = decode_one::<Set>(op)?;
        let needs = match output {
            Some(SetOutput::Elements(seen)) => self.needs_of_whole_read(&seen),
            Some(SetOutput::Was(result)) => {
                // An add answers true if the element was absent, other calls if it was present.
                let was_present = match input {
                    SetInput::Add(_) => !result,
                    _ => result,
                };
                match input.element().and_then(|element| self.index_of(element)) {
                    Some(index) if was_present => vec![self.members[index].need_if_present.clone()],
                    Some(index) => vec![self.members[index].need_if_absent.clone()],
                    None if was_present => impossible_needs(),
                    None => Vec::new(),
                }
            }
            _ => Vec::new(),
        };
        Ok(needs)
    }
}

impl PossibleMembers {
    /// The requirements of a read that found the sorted elements `seen`, and all others absent.
    fn needs_of_whole_read(&self, seen: &[Value]) -> Vec<Rc<Need>> {
        let mut needs: Vec<_> = self
            .members
            .iter()
            .map(|member| member.need_if_absent.clone())
            .collect();
        for (position, element) in seen.iter().enumerate() {
            // No set has an element twice.
            if seen.get(position + 1) == Some(element) {
                return impossible_needs();
            }
            let Some(index) = self.index_of(element) else {
                return impossible_needs();
            };
            needs[index] = self.members[index].need_if_present.clone();
        }
        needs
    }

    /// The index of `element` in `members`; `None` if it is not initial and no update names it.
    fn index_of(&self, element: &Value) -> Option<usize> {
        self.members
            .binary_search_by(|member| member.element.cmp(element))
            .ok()
    }
}

/// The requirements of an answer that no updates can explain.
fn impossible_needs() -> Vec<Rc<Need>> {
    vec![Rc::new(Need::impossible())]
}
