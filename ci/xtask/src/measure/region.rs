//! The part of a document that a chore writes; what people write around it stays.

use std::fs;

use anyhow::{Context, Result};

use crate::toolbox;

/// Where such a part ends.
const END: &str = "<!-- Until here. -->";

/// Puts `text` into `file` in place of what `cargo xtask CHORE` wrote there before.
pub(crate) fn replace(file: &str, chore: &str, text: &str) -> Result<()> {
    let path = toolbox::root().join(file);
    let before = fs::read_to_string(&path).with_context(|| file.to_owned())?;
    let after = replaced(&before, chore, text).with_context(|| file.to_owned())?;
    fs::write(&path, after).with_context(|| file.to_owned())
}

fn replaced(document: &str, chore: &str, text: &str) -> Result<String> {
    let start = format!("<!-- Written by `cargo xtask {chore}`. -->");
    let missing = |line: &str| format!("there is no line `{line}`");
    let (above, rest) = document
        .split_once(&start)
        .with_context(|| missing(&start))?;
    let (_, below) = rest.split_once(END).with_context(|| missing(END))?;
    Ok(format!("{above}{start}\n\n{}\n\n{END}{below}", text.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_stands_around_the_part_stays() {
        let start = "<!-- Written by `cargo xtask costs`. -->";
        let document = format!("above\n\n{start}\nold\n{END}\n\nbelow\n");
        let after = replaced(&document, "costs", "new\n").unwrap();
        assert_eq!(
            after,
            format!("above\n\n{start}\n\nnew\n\n{END}\n\nbelow\n")
        );
        assert_eq!(replaced(&after, "costs", "new").unwrap(), after);
        assert!(replaced(&document, "campaigns", "new").is_err());
    }
}
