//! Draws what the clients of one seed do: how many there are, how fast, and which operations.

use testimony_history::Function;

use super::Style;
use crate::chance::Chance;
use crate::plan::draft::{Draft, WorkloadDraft};
use crate::plan::{Plan, TargetInfo};
use crate::workload::{Mix, WorkloadKind, WorkloadParams};

/// Fewer operations in a second would leave a run with too few to mean anything.
const RATE_MIN: u32 = 10;

/// The parts of a scenario's load that a hunt may vary.
#[derive(Clone, Debug)]
pub(super) struct Load {
    usual: WorkloadParams,
    usual_rate: u32,
    has_fixed_clients: bool,
    has_fixed_keys: bool,
    /// The other workloads that the target takes, unless one was chosen for it.
    others: Vec<WorkloadKind>,
    /// Whether the target has watches, and no other workload was chosen for it.
    may_watch: bool,
}

impl Load {
    pub(super) fn new(scenario: &Draft, target: &TargetInfo, usual: &Plan) -> Self {
        let profile = target.profile_of(usual.mode.as_deref());
        let named = scenario.workload.clone().unwrap_or_default();
        // A scenario's workload settings and promises may hold for that workload only.
        let is_open = scenario.workload.is_none()
            && scenario.script.is_none()
            && profile.workload == WorkloadDraft::default()
            && usual.promise().is_none()
            && usual.isolation().is_none()
            && usual.level().is_none();
        let is_taken = |name: &WorkloadKind| {
            let mut draft = scenario.clone();
            draft.workload.get_or_insert_default().name = Some(*name);
            is_open && *name != usual.workload.name && Plan::resolve(draft, target).is_ok()
        };
        let others = WorkloadKind::all().filter(|name| name.row().promise.is_none());
        Load {
            usual: usual.workload.clone(),
            usual_rate: usual.rate,
            has_fixed_clients: profile.clients.is_some() || scenario.script.is_some(),
            has_fixed_keys: named.keys.or(profile.workload.keys).is_some(),
            others: others.filter(is_taken).collect(),
            // Unlike the other promises, that of watches has no variants for a scenario to name.
            may_watch: usual.workload.name == WorkloadKind::Watch || is_taken(&WorkloadKind::Watch),
        }
    }

    /// Whether the hunt may draw this workload in place of the usual one.
    pub(super) fn may_draw(&self, kind: WorkloadKind) -> bool {
        self.others.contains(&kind) || (kind == WorkloadKind::Watch && self.may_watch)
    }

    /// Fills the gaps of the draft.
    pub(super) fn draw(&self, draft: &mut Draft, style: Style, chance: &mut Chance) {
        let most = self.usual_rate - self.usual_rate / 5;
        let least = (self.usual_rate / 20).max(RATE_MIN).min(most);
        draft
            .rate
            .get_or_insert(chance.log_uniform_u32(least, most));
        // Calls hang on the far side of a cut, and the near side needs clients too.
        let clients = chance.log_uniform_u32(8, 24);
        draft.clients = draft
            .clients
            .or((!self.has_fixed_clients).then_some(clients));
        let workload = draft.workload.get_or_insert_default();
        let other = self.other_kind(style, chance);
        let is_focused = matches!(style, Style::Sharp | Style::Staged | Style::Deposing);
        workload.name = other.or(workload.name);
        let kind = other.unwrap_or(self.usual.name);
        let mut mix = other.map_or(self.usual.mix, WorkloadKind::default_mix);
        if other.is_none() && !kind.is_transactional() {
            let keys = chance.log_uniform_u32(1, 8);
            workload.keys = workload.keys.or((!self.has_fixed_keys).then_some(keys));
            // A write hides the loss of the write before it, and an append does not.
            if mix.append > 0 && (is_focused || chance.percent(33)) {
                let Mix { read, append, .. } = mix;
                mix = Mix {
                    read,
                    append,
                    ..Mix::default()
                };
            }
        }
        if kind.watch() == Function::Read {
            let reads = match is_focused {
                true => chance.one_of(&[30, 60]),
                false => chance.one_of(&[30, 60, 80]),
            };
            let rest = mix.total() - u64::from(mix.read);
            mix.read =
                u32::try_from((rest * reads).div_ceil(100 - reads).max(1)).unwrap_or(u32::MAX);
        }
        workload.mix.get_or_insert(mix);
    }

    /// Transactions run through other code than single operations do, so they get a share of their
    /// own.
    fn other_kind(&self, style: Style, chance: &mut Chance) -> Option<WorkloadKind> {
        let fits: fn(&WorkloadKind) -> bool = match (style, chance.below(6)) {
            (Style::Sharp, 0) => |kind| *kind == WorkloadKind::Txn,
            (Style::Wide, 0 | 1) => |kind| kind.is_transactional(),
            (Style::Wide, 2) => |kind| !kind.is_transactional(),
            _ => return None,
        };
        let fitting = Vec::from_iter(self.others.iter().copied().filter(fits));
        fitting.get(chance.index(fitting.len())).copied()
    }
}
