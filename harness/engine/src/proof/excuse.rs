//! The reasons why a symptom is no violation.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Why a finding is not held against the system. Only a [declared](Blame::Declared) excuse lets the
/// run pass; each of the others leaves a required check incomplete. Later releases may add more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Excuse {
    /// The exit is one of `expected_exits`.
    ExpectedExit,
    /// A fault with `exits = true` had struck the node.
    ExitingFault,
    /// The node exited after a fault had damaged its data.
    DamagedData,
    /// The node exited while a fault made its disk fail.
    FailedDisk,
    /// The node exited after a fault had removed it from the members.
    Removed,
    /// One of `findings.excuses` covers a fault of that time.
    ExcusingFault,

    /// The machine was out of memory.
    OutOfMemory,
    /// The disk of the run's folder was full.
    DiskFull,
    /// The nodes or the harness waited for a processor or a disk.
    Starved,

    /// The virtual lab did not behave as Linux does.
    LabDiffered,

    /// The node ended by a signal that another process may have sent, or with the exit code by
    /// which a shell says that it could not start a program.
    EndedFromOutside,
    /// The node exited with code 0 while a fault kept it from a majority or from its leader.
    CutOff,
    /// The run never saw the silent node serve.
    NeverServed,
    /// The workload program was stopped before its time limit for completing an operation was over.
    NotAwaited,
    /// The replicas never stopped changing.
    Restless,
    /// A replica could not be read.
    Unread,
    /// A program of the user's ended with a code that is not one of its `finding_codes`.
    UnlistedExit,
    /// A program of the user's ran past its `timeout`.
    Timeout,

    /// The scenario switches this kind of finding off.
    SwitchedOff,
    /// The run was interrupted.
    Interrupted,
    /// The lab's kill of the node had failed.
    FailedKill,
    /// A fault was not healed.
    Unhealed,
    /// The lab could not start the node.
    NoProcess,
    /// No node of an external cluster answered.
    OutOfReach,
    /// Nodes are silent after a fault has damaged data.
    AfterDamage,
    /// The cluster did not confirm that the node is a member again.
    NoMember,
    /// The workload program reported a finding, but never a completed operation.
    NeverWorked,
    /// The workload program ended with an unlisted code while a fault was in effect.
    UnderFault,
}

/// What an excuse holds responsible. That decides what a hunt does with the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Blame {
    /// The user or the definition of a fault says that this may happen.
    Declared,
    /// The machine was measured to be short of memory, disk space or processor time.
    Machine,
    /// The virtual lab may be the cause, so only a run in another lab can tell.
    Lab,
    /// The system may be the cause, and is if the symptom recurs.
    Unknown,
    /// The test did not do its part, so the symptom says nothing about the system.
    Test,
}

impl Excuse {
    /// The party that this excuse holds responsible for the symptom.
    pub fn blame(self) -> Blame {
        match self {
            Excuse::ExpectedExit
            | Excuse::ExitingFault
            | Excuse::DamagedData
            | Excuse::FailedDisk
            | Excuse::Removed
            | Excuse::ExcusingFault => Blame::Declared,
            Excuse::OutOfMemory | Excuse::DiskFull | Excuse::Starved => Blame::Machine,
            Excuse::LabDiffered => Blame::Lab,
            Excuse::EndedFromOutside
            | Excuse::CutOff
            | Excuse::NeverServed
            | Excuse::NotAwaited
            | Excuse::Restless
            | Excuse::Unread
            | Excuse::UnlistedExit
            | Excuse::Timeout => Blame::Unknown,
            Excuse::SwitchedOff
            | Excuse::Interrupted
            | Excuse::FailedKill
            | Excuse::Unhealed
            | Excuse::NoProcess
            | Excuse::OutOfReach
            | Excuse::AfterDamage
            | Excuse::NoMember
            | Excuse::NeverWorked
            | Excuse::UnderFault => Blame::Test,
        }
    }

    /// Whether the excused symptom is a wait that timed out, which a starved machine can cause.
    #[doc(hidden)]
    pub fn is_of_a_wait(self) -> bool {
        matches!(
            self,
            Excuse::NeverServed
                | Excuse::NotAwaited
                | Excuse::Restless
                | Excuse::Unread
                | Excuse::Timeout
        )
    }
}

/// The sentence that follows the symptom in a report.
impl fmt::Display for Excuse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Excuse::ExpectedExit => "That is no crash, because the scenario expects this exit.",
            Excuse::ExitingFault => {
                "That is no crash, because a fault with `exits = true` had struck it."
            }
            Excuse::DamagedData => "That is no crash, because a fault had damaged its data.",
            Excuse::FailedDisk => "That is no crash, because a fault had made its disk fail.",
            Excuse::Removed => "That is no crash, because a fault had removed it from the members.",
            Excuse::ExcusingFault => "The scenario excuses that under one of this run's faults.",
            Excuse::OutOfMemory => {
                "The machine had run out of memory, so the system may not be at fault."
            }
            Excuse::DiskFull => "The machine's disk was full, so the system may not be at fault.",
            Excuse::Starved => {
                "The machine was too busy in that time to blame the system: repeat the run with \
                 less other load."
            }
            Excuse::LabDiffered => {
                "The virtual lab differed from Linux in this run, which may be the cause: repeat \
                 it with --lab process or --lab netns."
            }
            Excuse::EndedFromOutside => {
                "Another process may have ended it or removed its program, so the system may not \
                 be at fault."
            }
            Excuse::CutOff => {
                "A fault had cut it off. If it exits on purpose then, add that exit to \
                 `findings.expected_exits`."
            }
            Excuse::NeverServed => {
                "The run never saw all nodes serve, so the scenario may lack `elsewhere`, or a \
                 role with `clients = false`."
            }
            Excuse::NotAwaited => {
                "Its output was buffered, so the run could not wait for one: let it flush each \
                 line, or increase `recovery`."
            }
            Excuse::Restless => {
                "The replicas kept changing or did not answer, so the system may not be at fault."
            }
            Excuse::Unread => {
                "So the nodes were not compared: check the request for it, or switch the \
                 comparison off in [findings]."
            }
            Excuse::UnlistedExit => {
                "If that means that the system is wrong, add the code to its `finding_codes`."
            }
            Excuse::Timeout => "If it needs longer, increase its `timeout`.",
            Excuse::SwitchedOff => "The scenario does not count that as a finding.",
            Excuse::Interrupted => {
                "The run was interrupted at that time, perhaps by the same signal."
            }
            Excuse::FailedKill => {
                "The lab's kill had failed, so its earlier process may be in the way."
            }
            Excuse::Unhealed => "A fault was not healed, which may be the cause.",
            Excuse::NoProcess => {
                "A node had no process, because each start failed. Its stderr in the run's folder \
                 may say why."
            }
            Excuse::OutOfReach => {
                "No node answered at all, so the network between Testimony and the cluster may be \
                 down."
            }
            Excuse::AfterDamage => {
                "A fault had damaged data, so a correct node may refuse to serve."
            }
            Excuse::NoMember => {
                "A fault had removed it, and the cluster did not confirm that it is a member again."
            }
            Excuse::UnderFault => {
                "A fault was in effect, so let it go on after a call that fails. If that code means \
                 that the system is wrong, add it to its `finding_codes`."
            }
            Excuse::NeverWorked => {
                "No line of its output matches `completed`, so it may never have worked."
            }
        })
    }
}
