//! The cores of a simulated cluster with their disks: all that knows a protocol's types.
//!
//! The world sees them as [`Cores`] and their messages as [`Letter`]s. So network, clients and
//! faults are compiled once, and not for each protocol.

pub(crate) mod panics;
pub(crate) mod watch;

use std::cell::{Ref, RefCell};
use std::fmt;
use std::time::Duration;

use testimony_consensus::NodeId;
use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::{
    self, Audit, Breach, Description, Disk, Note, Replica, Setup, StartError, View,
};

use super::translation::{Reply, Request};
use panics::caught;

/// A message on its way.
pub(super) type Letter<'a> = Box<dyn Message<'a> + 'a>;

/// An input to a node.
pub(super) enum Input<'a> {
    Tick,
    Message { from: NodeId, message: Letter<'a> },
    Request { ticket: u64, request: Request },
}

/// An output of a node. Its saves stay with its core until [`Cores::save`].
pub(super) enum Output<'a> {
    Send { to: NodeId, message: Letter<'a> },
    Reply { ticket: u64, reply: Reply },
    Note(Note),
}

/// The steps that one node takes at one moment, and what comes of them.
pub(super) struct Steps<'a> {
    pub(super) place: usize,
    pub(super) id: NodeId,
    /// The reading of the node's clock.
    pub(super) clock: Duration,
    pub(super) outputs: Vec<Output<'a>>,
    /// How many records it wants saved.
    pub(super) records: usize,
    /// About how many bytes those are; `None` if that is of no use.
    pub(super) bytes: Option<usize>,
    /// The first thing that did not hold.
    pub(super) breach: Option<Breach>,
    /// The message of the core's panic, after which it is not to be used any more.
    pub(super) panic: Option<String>,
}

/// The cores of all nodes, by their places in the plan.
pub(super) trait Cores {
    fn has_sessions(&self) -> bool;
    /// Starts one with what its disk kept; says what does not hold of it.
    fn start(&self, place: usize, setup: &Setup) -> Result<Option<Breach>, StartError>;
    /// Lets one take an input, while the audit looks.
    fn step<'a>(&'a self, input: Input<'a>, steps: &mut Steps<'a>);
    /// The disk gets the first `kept` of the records that wait for it; the others are lost.
    fn save(&self, place: usize, kept: usize);
    fn kill(&self, place: usize);
    fn wipe(&self, place: usize);
    /// Nothing while it is down.
    fn view(&self, place: usize) -> Option<View>;
    /// See [`Replica::state`].
    fn state(&self, place: usize) -> Option<(u64, Ref<'_, Store>)>;
    /// What its disk holds, if that can be shown.
    fn disk(&self, place: usize) -> Option<String>;
}

/// A message of any protocol. It knows its cluster, since `Any` would refuse protocols whose
/// messages borrow.
pub(super) trait Message<'a> {
    fn describe(&self) -> Description;
    fn copy(&self) -> Letter<'a>;
    fn deliver(self: Box<Self>, from: NodeId, steps: &mut Steps<'a>);
}

/// The [`Cores`] of one protocol.
pub(super) struct TypedCores<R: Replica>(RefCell<Inside<R>>);

struct Inside<R: Replica> {
    members: Vec<Member<R>>,
    /// Absent if the plan forbids a look inside the nodes.
    audit: Option<R::Audit>,
    /// Of the present step; kept for its memory.
    outputs: Vec<replica::Output<R>>,
    /// A [`Replica`] does not promise that its disk can be written down.
    show_disk: fn(&R::Disk) -> Option<String>,
    /// See [`watch::RunWatcher`]. It is dropped last, because a core may also hang in its `drop`.
    before_call: Option<Box<dyn Fn(NodeId)>>,
}

struct Member<R: Replica> {
    core: Option<R>,
    disk: R::Disk,
    unsaved: Vec<R::Record>,
}

struct Envelope<'a, R: Replica> {
    cluster: &'a TypedCores<R>,
    message: R::Message,
}

impl<R: Replica<Machine = Store>> TypedCores<R> {
    /// So many nodes with empty disks, none of which runs.
    pub(super) fn new(nodes: u32, audits: bool) -> Self {
        let member = |_| Member {
            core: None,
            disk: R::Disk::default(),
            unsaved: Vec::new(),
        };
        TypedCores(RefCell::new(Inside {
            members: (0..nodes).map(member).collect(),
            audit: audits.then(R::Audit::default),
            outputs: Vec::new(),
            show_disk: |_| None,
            before_call: None,
        }))
    }

    pub(super) fn showing_disks(mut self, show: fn(&R::Disk) -> Option<String>) -> Self {
        self.0.get_mut().show_disk = show;
        self
    }

    pub(super) fn announcing_calls(mut self, before_call: Option<Box<dyn Fn(NodeId)>>) -> Self {
        self.0.get_mut().before_call = before_call;
        self
    }

    fn announce_call(&self, node: NodeId) {
        if let Some(before_call) = &self.0.borrow().before_call {
            before_call(node);
        }
    }

    fn take<'a>(&'a self, input: replica::Input<R>, steps: &mut Steps<'a>) {
        self.announce_call(steps.id);
        let Inside {
            members,
            audit,
            outputs,
            ..
        } = &mut *self.0.borrow_mut();
        let Member {
            core: Some(core),
            unsaved,
            ..
        } = &mut members[steps.place]
        else {
            return;
        };
        if let Err(cause) = caught(|| core.step(steps.clock, input, outputs)) {
            steps.panic = Some(cause);
            return outputs.clear();
        }
        if let (None, Some(audit)) = (&steps.breach, audit) {
            steps.breach = audit.stepped(steps.id, core, outputs).err();
        }
        for output in outputs.drain(..) {
            steps.outputs.push(match output {
                replica::Output::Save(record) => {
                    steps.bytes = steps.bytes.map(|bytes| bytes + size_of_record(&record));
                    unsaved.push(record);
                    steps.records += 1;
                    continue;
                }
                replica::Output::Send { to, message } => Output::Send {
                    to,
                    message: self.seal(message),
                },
                replica::Output::Reply { ticket, reply } => Output::Reply { ticket, reply },
                replica::Output::Note(note) => Output::Note(note),
            });
        }
    }

    fn seal(&self, message: R::Message) -> Letter<'_> {
        Box::new(Envelope {
            cluster: self,
            message,
        })
    }
}

/// A simulated disk holds no bytes, so the length of a record's text stands for its size. Triggers
/// tell only small records from large ones, and a snapshot's text is not worth its time.
fn size_of_record(record: &dyn fmt::Debug) -> usize {
    let mut room = [0_u8; 512];
    let mut text = std::io::Cursor::new(&mut room[..]);
    let _ = std::io::Write::write_fmt(&mut text, format_args!("{record:?}"));
    usize::try_from(text.position()).unwrap_or(usize::MAX)
}

impl<R: Replica<Machine = Store>> Cores for TypedCores<R> {
    fn has_sessions(&self) -> bool {
        R::SESSIONS
    }

    fn start(&self, place: usize, setup: &Setup) -> Result<Option<Breach>, StartError> {
        self.announce_call(setup.id);
        let Inside { members, audit, .. } = &mut *self.0.borrow_mut();
        let member = &mut members[place];
        let started = caught(|| R::start(setup, &member.disk));
        let core = started.map_err(|why| setup.refuse(format!("panic: {why}")))??;
        let core = member.core.insert(core);
        Ok(audit
            .as_mut()
            .and_then(|it| it.started(setup.id, core).err()))
    }

    fn step<'a>(&'a self, input: Input<'a>, steps: &mut Steps<'a>) {
        let input = match input {
            Input::Message { from, message } => return message.deliver(from, steps),
            Input::Tick => replica::Input::Tick,
            Input::Request { ticket, request } => replica::Input::Request { ticket, request },
        };
        self.take(input, steps);
    }

    fn save(&self, place: usize, kept: usize) {
        let Member { disk, unsaved, .. } = &mut self.0.borrow_mut().members[place];
        for record in &unsaved[..kept] {
            disk.save(record);
        }
        unsaved.clear();
    }

    fn kill(&self, place: usize) {
        self.0.borrow_mut().members[place].core = None;
    }

    fn wipe(&self, place: usize) {
        self.0.borrow_mut().members[place].disk = R::Disk::default();
    }

    fn view(&self, place: usize) -> Option<View> {
        self.0.borrow().members[place].core.as_ref().map(R::view)
    }

    fn state(&self, place: usize) -> Option<(u64, Ref<'_, Store>)> {
        let mut applied = 0;
        let store = Ref::filter_map(self.0.borrow(), |inside| {
            let store;
            (applied, store) = inside.members[place].core.as_ref()?.state()?;
            Some(store)
        });
        Some((applied, store.ok()?))
    }

    fn disk(&self, place: usize) -> Option<String> {
        let inside = self.0.borrow();
        (inside.show_disk)(&inside.members[place].disk)
    }
}

impl<'a, R: Replica<Machine = Store>> Message<'a> for Envelope<'a, R> {
    fn describe(&self) -> Description {
        R::describe(&self.message)
    }

    fn copy(&self) -> Letter<'a> {
        self.cluster.seal(self.message.clone())
    }

    fn deliver(self: Box<Self>, from: NodeId, steps: &mut Steps<'a>) {
        let Envelope { cluster, message } = *self;
        cluster.take(replica::Input::Message { from, message }, steps);
    }
}
