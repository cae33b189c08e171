//! Finds the lines that tell why a program has crashed, where its last lines would not.

use super::go_crash::GoCrash;
use super::uncaught::{NodeJsCrash, PythonCrash};

/// Takes the lines of a program's standard error, and keeps the telling part of its latest crash.
#[derive(Clone, Debug, Default)]
pub struct CrashReader {
    go: GoCrash,
    python: PythonCrash,
    node_js: NodeJsCrash,
}

impl CrashReader {
    /// Takes the next line that is not empty.
    pub fn push(&mut self, line: &str) {
        self.go.push(line);
        self.python.push(line);
        self.node_js.push(line);
    }

    /// The lines to quote in place of the last ones, if the output ends with a long crash of Go,
    /// Python or Node.js.
    pub fn lines(&self) -> Option<&[String]> {
        self.go
            .beginning()
            .or(self.python.summary())
            .or(self.node_js.beginning())
    }
}
