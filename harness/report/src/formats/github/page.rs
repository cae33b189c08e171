//! The page of a step, which GitHub shows whole or not at all.

/// GitHub's size limit for a step summary, in bytes (`_attachmentSizeLimit` in actions/runner,
/// `FileCommandManager.cs`).
const MAX: usize = 1 << 20;

const FULL: &str = "\n\n**This page is full: GitHub shows no more than 1 MiB.** All runs are in the \
                    step's log, and have their folders.\n";

/// The page of one step, as sections are added to it.
#[derive(Debug, Default)]
pub struct Page {
    is_full: bool,
}

impl Page {
    /// The part of a section to write after `taken` bytes. The first section that does not fit ends
    /// with its last whole paragraph and a sentence that says so; nothing follows it.
    pub fn add<'a>(&mut self, section: &'a str, taken: u64) -> [&'a str; 2] {
        let taken = usize::try_from(taken).unwrap_or(MAX);
        // Always reserve room for the notice that the page is full.
        let room = (MAX - FULL.len()).checked_sub(taken);
        match room {
            Some(room) if !self.is_full && section.len() <= room => [section, ""],
            Some(room) if !self.is_full => {
                self.is_full = true;
                let end = section.floor_char_boundary(room);
                let end = section[..end].rfind("\n\n").unwrap_or(0);
                [&section[..end], FULL]
            }
            _ => ["", ""],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_would_be_too_long_ends_with_a_paragraph_and_says_so() {
        let section = "## Violation\n\nWhy.\n\n```sh\ntestimony replay runs/1\n```\n\n".repeat(900);
        let mut page = Page::default();
        let mut text = String::new();
        for _ in 0..40 {
            text += &page.add(&section, text.len() as u64).concat();
        }
        assert!(text.len() > MAX - section.len() && text.len() <= MAX);
        assert!(text.ends_with(FULL));
        assert_eq!(text.matches(FULL).count(), 1);
        assert_eq!(text.matches("```").count() % 2, 0);
    }

    #[test]
    fn a_page_that_another_program_has_filled_is_left_alone() {
        assert_eq!(Page::default().add("## Pass\n", MAX as u64), ["", ""]);
        assert_eq!(Page::default().add("## Pass\n", 0), ["## Pass\n", ""]);
    }
}
