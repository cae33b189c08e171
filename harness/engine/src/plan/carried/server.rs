//! `[server]`: the program of a third-party target, as it was asked for and as it ran.

use serde::{Deserialize, Serialize};

use super::Carried;
use crate::plan::Plan;
use crate::plan::draft::Draft;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Server {
    program: Option<String>,
    ran: Option<ServerProgram>,
}

/// The program that a third-party target ran: `[server.ran]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ServerProgram {
    /// Where it was.
    pub path: String,
    /// The version that it reported, if it reported one.
    #[serde(default)]
    pub version: Option<String>,
}

impl ServerProgram {
    /// The program at `path`.
    pub fn new(path: String, version: Option<String>) -> Self {
        ServerProgram { path, version }
    }
}

impl Plan {
    /// The path that `--program` or `server.program` gave.
    pub fn chosen_program(&self) -> Option<String> {
        Carried::of(&self.settings).server?.program
    }

    /// Makes a third-party target run the program at `path`.
    pub fn choose_program(&mut self, path: String) {
        Carried::change(&mut self.settings, |it| {
            it.server.get_or_insert_default().program = Some(path);
        });
    }

    /// The program of a third-party target that the run of this plan started.
    pub fn server_program(&self) -> Option<ServerProgram> {
        Carried::of(&self.settings).server?.ran
    }

    /// Records the program that the run of this plan starts.
    pub fn record_server_program(&mut self, program: ServerProgram) {
        Carried::change(&mut self.settings, |it| {
            it.server.get_or_insert_default().ran = Some(program);
        });
    }
}

impl Draft {
    /// Drops the program of a target that `over` replaces with another.
    pub(in crate::plan) fn forget_outdated_program(&mut self, over: &Draft) {
        let name = |draft: &Draft| Some(draft.target.as_ref()?.split(':').next()?.to_owned());
        if name(self).zip(name(over)).is_some_and(|(a, b)| a != b) {
            Carried::change(&mut self.settings, |it| it.server = None);
        }
    }
}
