//! Finds where the crash of a Go program begins. Go then prints every goroutine, so the end of its
//! output has only idle ones.

/// How many lines from the beginning of a crash are kept.
const LINES_MAX: usize = 8;

/// Takes the lines of a program's standard error, and keeps the beginning of its latest crash.
#[derive(Clone, Debug, Default)]
pub(super) struct GoCrash {
    beginning: Vec<String>,
    last_line: String,
}

impl GoCrash {
    /// Takes the next line that is not empty.
    pub(super) fn push(&mut self, line: &str) {
        if is_signal(line) || line.starts_with("panic: ") || line.starts_with("fatal error: ") {
            self.beginning.clear();
            // A library in C prints its failed assertion just before it aborts.
            if line.starts_with("SIGABRT") && !self.last_line.is_empty() {
                self.beginning.push(self.last_line.clone());
            }
            self.beginning.push(line.to_owned());
        } else if (1..LINES_MAX).contains(&self.beginning.len()) {
            self.beginning.push(line.to_owned());
        }
        line.clone_into(&mut self.last_line);
    }

    /// The first lines of the crash with which the output ends, if it ends with one.
    pub(super) fn beginning(&self) -> Option<&[String]> {
        // A dump ends with the file of a frame, or with the registers after a signal. Any other
        // line is from a later start of the program.
        let last = &self.last_line;
        let is_register = matches!(
            Vec::from_iter(last.split_whitespace())[..],
            [_, value] if value.starts_with("0x")
        );
        let is_frame = last.starts_with(char::is_whitespace) && last.contains(".go:");
        let has_crashed = !self.beginning.is_empty() && (is_register || is_frame);
        has_crashed.then_some(&self.beginning)
    }
}

/// Whether Go begins its report of a fatal signal with this line, as in `SIGABRT: abort`.
pub(super) fn is_signal(line: &str) -> bool {
    let name = line.split_once(": ").map_or("", |(name, _)| name);
    name.starts_with("SIG") && name.bytes().all(|letter| letter.is_ascii_uppercase())
}
