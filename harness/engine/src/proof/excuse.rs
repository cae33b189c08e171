//! The reasons why a symptom is no violation.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Why a finding is not held against the system. Only a [declared](Blame::Declared) excuse lets the
/// run pass; each of the others leaves a required check incomplete. Later releases may add more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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
    /// A node answered nothing after a fault of its disk, whose heal then restarts it.
    RestartedWithDisk,
    /// Two nodes led in one term after a fault had damaged data, and so perhaps a vote.
    ForgottenVote,
    /// The node failed while the lab stopped it, after the last check.
    RunOver,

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
    /// The cluster served after a fault, but only under less load than before.
    LowerLoad,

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
    /// The cluster has not kept up with the run's load.
    Overloaded,
    /// A service that the nodes need did not answer.
    SilentService,
    /// The nodes were still working off a backlog when the wait for them ended.
    Advancing,
    /// The lab had refused a system call, and the nodes had not shown that they do without it.
    RefusedCall,
    /// A node was a second leader of its term, but too briefly for two regular status answers.
    SeenBriefly,
    /// A node that briefly claimed a term may have led in another one.
    MaybeOtherTerm,
    /// The cluster did not serve without some nodes, and had not been tried without them while it
    /// was healthy.
    NoControl,
}

/// What an excuse holds responsible. That decides what a hunt does with the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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

/// What a symptom looks like, as far as that decides which causes it can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// A node ended with an exit code, also after a panic.
    Exit,
    /// A node ended by a signal that another process or a limit sends, such as SIGKILL.
    Killed,
    /// A node ended by a signal with which programs give up, such as SIGABRT, or by SIGBUS, which
    /// is how a mapped file reports an error of its disk.
    Abort,
    /// A node ended by SIGSEGV or SIGFPE.
    Segfault,
    /// A node's output reports a panic or a failed assertion.
    Panic,
    /// A node's output has a line that `findings.log` forbids.
    ForbiddenLine,
    /// Something that the run waited for did not come.
    Silence,
    /// Replicas differ.
    Divergence,
    /// Two nodes led in one term.
    TwoLeaders,
    /// The history violates its property.
    WrongAnswer,
    /// The user's workload or check did not end well.
    Program,
    /// An invariant or an assertion failed.
    Assertion,
}

/// What an excuse holds responsible, and which symptoms that can cause.
struct ExcuseScope {
    blame: Blame,
    explains: &'static [Sign],
}

impl Excuse {
    /// Looks up what this excuse blames in place of the system, and which symptoms it can explain.
    /// A full disk, for example, blames the machine, and explains an exit but no segfault.
    ///
    /// `Silence` means that something awaited never came, and `Divergence` that replicas differ.
    fn scope(self) -> ExcuseScope {
        use Blame::{Declared, Lab, Machine, Test, Unknown};
        use Sign::{
            Abort, Divergence, Exit, ForbiddenLine, Killed, Panic, Program as UserProgramFailure,
            Segfault, Silence, TwoLeaders, WrongAnswer,
        };
        let scope = |blame, explains| ExcuseScope { blame, explains };
        match self {
            // The user, or the definition of a fault, has declared that this may happen.
            Excuse::ExpectedExit | Excuse::RunOver => {
                scope(Declared, &[Exit, Killed, Abort, Segfault])
            }
            Excuse::ExitingFault | Excuse::DamagedData => {
                scope(Declared, &[Exit, Killed, Abort, Segfault, Panic])
            }
            Excuse::FailedDisk => scope(Declared, &[Exit, Killed, Abort, Panic]),
            Excuse::RestartedWithDisk => scope(Declared, &[Silence]),
            // A node whose data was damaged may vote twice in one election.
            Excuse::ForgottenVote => scope(Declared, &[TwoLeaders]),
            Excuse::Removed => scope(Declared, &[Exit, Killed]),
            // A fault that the user lists in `findings.excuses` was active.
            Excuse::ExcusingFault => scope(
                Declared,
                &[
                    Exit,
                    Killed,
                    Abort,
                    Segfault,
                    Panic,
                    ForbiddenLine,
                    Silence,
                    Divergence,
                    TwoLeaders,
                    WrongAnswer,
                ],
            ),

            // The machine was short of a resource.
            Excuse::OutOfMemory => scope(Machine, &[Exit, Killed, Abort]),
            Excuse::DiskFull => scope(Machine, &[Exit, Abort]),
            Excuse::Starved => scope(Machine, &[Silence, Divergence, UserProgramFailure]),

            // The test environment (the lab) behaved unlike real Linux.
            Excuse::LabDiffered => scope(Lab, &[Exit, Killed, Abort, Segfault, Panic, Silence]),

            // The cause is unknown, and may still be the system.
            Excuse::EndedFromOutside => scope(Unknown, &[Exit, Killed]),
            // A node may exit on purpose when it cannot reach a majority or its leader.
            Excuse::CutOff => scope(Unknown, &[Exit]),
            // A node never served, the wait was cut short, or only a lighter load was served.
            Excuse::NeverServed | Excuse::NotAwaited | Excuse::LowerLoad => {
                scope(Unknown, &[Silence])
            }
            // The replicas kept changing, or one could not be read.
            Excuse::Restless | Excuse::Unread => scope(Unknown, &[Divergence]),
            Excuse::SeenBriefly => scope(Unknown, &[TwoLeaders]),
            Excuse::UnlistedExit | Excuse::Timeout => scope(Unknown, &[UserProgramFailure]),

            // The test itself did not do its part.
            Excuse::SwitchedOff => scope(Test, &[Exit, Killed, Abort, Segfault, Silence]),
            Excuse::Interrupted => scope(Test, &[Exit, Silence]),
            // The node's old process may still run, and use the same data as the new one.
            Excuse::FailedKill => scope(Test, &[Exit, Killed, Abort, Segfault]),
            Excuse::Unhealed
            | Excuse::NoProcess
            | Excuse::OutOfReach
            | Excuse::AfterDamage
            | Excuse::Overloaded
            | Excuse::NoControl
            | Excuse::SilentService => scope(Test, &[Silence]),
            Excuse::NoMember | Excuse::Advancing => scope(Test, &[Silence, Divergence]),
            Excuse::MaybeOtherTerm => scope(Test, &[TwoLeaders]),
            Excuse::RefusedCall => scope(Test, &[Exit, Killed, Abort, Segfault, Panic, Silence]),
            Excuse::NeverWorked | Excuse::UnderFault => scope(Test, &[UserProgramFailure]),
        }
    }

    /// The party that this excuse holds responsible for the symptom.
    pub fn blame(self) -> Blame {
        self.scope().blame
    }

    /// Whether this can be the cause of such a symptom.
    pub fn explains(self, sign: Sign) -> bool {
        self.scope().explains.contains(&sign)
    }

    /// Whether the excused symptom is a wait that timed out, which a starved machine can cause.
    pub fn is_of_a_wait(self) -> bool {
        matches!(
            self,
            Excuse::NeverServed
                | Excuse::NotAwaited
                | Excuse::Restless
                | Excuse::Unread
                | Excuse::Timeout
                | Excuse::LowerLoad
        )
    }
}

impl fmt::Display for Excuse {
    /// Writes the explanation or advice that a report prints after a symptom, as in "n1 exited.
    /// That is no crash, because the scenario expects this exit."
    ///
    /// "That" is the symptom, and "it" is the node or program that showed it. Words in backticks
    /// are settings of the user's scenario file.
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
            // `elsewhere` lists the answers by which a node sends clients on to the next node.
            Excuse::NeverServed => {
                "The run never saw all nodes serve, so the scenario may lack `elsewhere`, or a \
                 role with `clients = false`."
            }
            // The symptom is that the workload program has reported no completed operation.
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
                "The run was interrupted at that time, so the system may not be at fault."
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
            // The symptom is a node that stopped answering after a disk fault.
            Excuse::RestartedWithDisk => "The heal of that fault restarts such a node.",
            Excuse::ForgottenVote => "A fault had damaged data, so a node may have voted twice.",
            Excuse::RunOver => "That is no crash, because the run was over and had sent SIGTERM.",
            // The cluster served only a lighter load after a fault, so it may still be recovering.
            Excuse::LowerLoad => "If it needs longer to recover, raise `findings.patience`.",
            Excuse::Overloaded => {
                "The cluster had not kept up with this load: lower `rate`, or raise `call_timeout`."
            }
            Excuse::SilentService => {
                "A service did not answer either, or has no `ready` that could show it. So the \
                 nodes may not be at fault: check its output."
            }
            Excuse::Advancing => {
                "The nodes were still catching up when the run stopped waiting, so they may only be \
                 slow: lower `rate`."
            }
            Excuse::RefusedCall => {
                "The lab had refused a system call, so the system may not be at fault."
            }
            Excuse::SeenBriefly => {
                "That was too brief to be sure: look for two elections in the nodes' logs. A hunt \
                 repeats such a run."
            }
            Excuse::MaybeOtherTerm => {
                "Look for two elections in the nodes' logs. If there was only one, the node reads \
                 its role and its term apart: read both under one lock."
            }
            Excuse::NoControl => {
                "The run had not tried that before the faults, since it never takes the leader \
                 away. If the system always needs its first leader, set `findings.take_away` to `off`."
            }
            Excuse::NeverWorked => {
                "No line of its output matches `completed`, so it may never have worked."
            }
        })
    }
}
