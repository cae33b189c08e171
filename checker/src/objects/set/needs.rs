//! The needs of answers about a set.

use std::rc::Rc;

use testimony_history::{Function, Value};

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
    Ok(Box::new(PossibleMembers::of(initial, all, updates)?))
}

/// The elements that a set may have, sorted, with the needs of finding each absent and present.
struct PossibleMembers(Vec<(Value, [Rc<Need>; 2])>);

impl PossibleMembers {
    fn of(initial: Option<&Value>, all: &[Recorded], updates: &[u32]) -> Result<Self, String> {
        let (set, elements) = (Set::starting_as(initial)?, by_element(all, updates)?);
        let member = |element: Value| {
            let among: Rc<[u32]> = elements.get(&element).cloned().unwrap_or_default().into();
            let needs = [false, true].map(|present| {
                let leaves = |&op: &u32| (all[op as usize].input.f == Function::Add) == present;
                Rc::new(Need::Ending(Ending {
                    bases: among.iter().copied().filter(leaves).collect(),
                    among: among.clone(),
                    from_start: set.initial().binary_search(&element).is_ok() == present,
                    tail: Vec::new(),
                }))
            });
            (element, needs)
        };
        let possible = sorted_once(elements.keys().chain(set.initial()).cloned());
        Ok(PossibleMembers(possible.into_iter().map(member).collect()))
    }
}

impl Reader for PossibleMembers {
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String> {
        let impossible = || vec![Rc::new(Need::impossible())];
        let place = |element: &Value| self.0.binary_search_by(|it| it.0.cmp(element)).ok();
        Ok(match decode_one::<Set>(op)? {
            (_, Some(SetOutput::Elements(seen))) => {
                let mut needs: Vec<_> = self.0.iter().map(|it| it.1[0].clone()).collect();
                for (at, element) in seen.iter().enumerate() {
                    match place(element).filter(|_| seen.get(at + 1) != Some(element)) {
                        Some(place) => needs[place] = self.0[place].1[1].clone(),
                        None => return Ok(impossible()),
                    }
                }
                needs
            }
            (input, Some(SetOutput::Was(was))) => {
                let present = was != matches!(input, SetInput::Add(_));
                match input.element().and_then(place) {
                    Some(place) => vec![self.0[place].1[usize::from(present)].clone()],
                    None if present => impossible(),
                    None => Vec::new(),
                }
            }
            _ => Vec::new(),
        })
    }
}
