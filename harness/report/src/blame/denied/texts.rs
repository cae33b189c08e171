//! Which appended texts a text is made of.

/// Splits a text into one start and any sequence of appended parts, by dynamic programming over its
/// prefixes and suffixes. A part may be used any number of times.
pub(super) struct Text<'a> {
    whole: &'a str,
    /// For each byte offset, whether the prefix before it is a start followed by parts.
    begins: Vec<bool>,
    /// For each byte offset, whether the suffix from there consists of parts.
    ends: Vec<bool>,
}

impl<'a> Text<'a> {
    /// Finds the prefixes and suffixes of `whole` that can be built, in O(length × parts).
    pub(super) fn new(whole: &'a str, starts: &[&str], parts: &[&str]) -> Self {
        let mut begins = vec![false; whole.len() + 1];
        let mut ends = vec![false; whole.len() + 1];
        for start in starts.iter().filter(|start| whole.starts_with(*start)) {
            begins[start.len()] = true;
        }
        for at in 0..whole.len() {
            if !begins[at] {
                continue;
            }
            for part in parts.iter().filter(|part| whole[at..].starts_with(**part)) {
                begins[at + part.len()] = true;
            }
        }
        ends[whole.len()] = true;
        for at in (0..whole.len())
            .rev()
            .filter(|at| whole.is_char_boundary(*at))
        {
            let rest = &whole[at..];
            let mut fitting = parts.iter().filter(|part| rest.starts_with(**part));
            ends[at] = fitting.any(|part| !part.is_empty() && ends[at + part.len()]);
        }
        Text {
            whole,
            begins,
            ends,
        }
    }

    /// Whether the whole text can be built from a start and parts.
    pub(super) fn can_be_built(&self) -> bool {
        self.begins[self.whole.len()]
    }

    /// Whether the text can be built from the extra `start` and the known parts.
    pub(super) fn can_be_built_from_start(&self, start: &str) -> bool {
        self.whole.starts_with(start) && self.ends[start.len()]
    }

    /// Whether the text can be built if the extra `part` is used once.
    pub(super) fn can_be_built_with_part(&self, part: &str) -> bool {
        let mut places = (0..self.whole.len()).filter(|&at| self.begins[at]);
        places.any(|at| self.whole[at..].starts_with(part) && self.ends[at + part.len()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_made_of_its_parts() {
        let text = Text::new("a1ü2", &["a", ""], &["1", "2"]);
        assert!(!text.can_be_built());
        assert!(text.can_be_built_with_part("ü") && text.can_be_built_from_start("a1ü"));
        assert!(!text.can_be_built_with_part("1") && !text.can_be_built_from_start("a"));
        assert!(Text::new("a1212", &["a"], &["1", "2"]).can_be_built());
    }
}
