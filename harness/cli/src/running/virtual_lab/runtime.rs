//! Tells which runtime a stopped process has, and which tool shows its stacks. gdb sees only the
//! interpreter of Python, and no frame of Java at all.

use std::fs;

use testimony_engine::quoted;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Runtime {
    Native,
    Jvm,
    Python,
}

impl Runtime {
    /// The runtime of the process that has this thread, by the files that it has mapped.
    pub(crate) fn detect(thread: i32) -> Self {
        let maps = fs::read_to_string(format!("/proc/{thread}/maps")).unwrap_or_default();
        let has_file = |start: &str| {
            let mut names = maps.lines().filter_map(|line| line.rsplit_once('/'));
            names.any(|(_, name)| name.starts_with(start))
        };
        if has_file("libjvm.so") {
            Runtime::Jvm
        } else if has_file("libpython") || has_file("python") {
            Runtime::Python
        } else {
            Runtime::Native
        }
    }

    /// The command that prints the stacks of the runtime's own code, without the options that
    /// attach it.
    pub(crate) fn stack_command(self, thread: i32) -> Option<String> {
        match self {
            Runtime::Native => None,
            Runtime::Python => Some("py-spy dump".to_owned()),
            Runtime::Jvm => {
                // `jhsdb` reads only the JVM of its own release, so prefer the one beside `java`.
                let java = fs::read_link(format!("/proc/{thread}/exe")).unwrap_or_default();
                let beside = java.with_file_name("jhsdb");
                let program = if beside.is_file() {
                    quoted(&beside.display().to_string())
                } else {
                    "jhsdb".to_owned()
                };
                Some(format!("{program} jstack"))
            }
        }
    }
}
