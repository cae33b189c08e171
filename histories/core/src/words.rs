//! Takes apart the names and the errors that people write, so that any spelling can be compared,
//! and shortens texts for messages.

/// The words of a name in small letters: `startTimeMs`, `start_time_ms` and `Start time (ms)` have
/// the same.
pub fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    for letter in name.chars() {
        let begins = letter.is_uppercase() && before.is_lowercase();
        if begins || !letter.is_alphanumeric() {
            words.push(String::new());
        }
        if letter.is_alphanumeric()
            && let Some(word) = words.last_mut()
        {
            word.extend(letter.to_lowercase());
        }
        before = letter;
    }
    words.retain(|word| !word.is_empty());
    words
}

/// A word in small letters, without what separates its parts.
pub fn letters(word: &str) -> String {
    let letters = word.chars().filter(|next| next.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// Whether a list of words with spaces between them has this one.
pub fn lists(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Whether these letters contain any word of a list with spaces between its words.
pub fn has_any(letters: &str, list: &str) -> bool {
    list.split(' ').any(|listed| letters.contains(listed))
}

/// The status code that a word is or begins with: `503`, `HTTP 503`, `503 Service Unavailable`.
pub fn code(word: &str) -> Option<u64> {
    first(word).parse().ok()
}

/// The first word of a status in small letters, without a leading `HTTP`.
pub fn first(word: &str) -> String {
    let word = word.trim().to_lowercase();
    let mut words = word.split([' ', '(']).filter(|word| *word != "http");
    words.next().unwrap_or_default().to_owned()
}

/// The first `most` characters of a text, followed by `mark` if it has more.
pub fn shortened(text: &str, most: usize, mark: &str) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}{mark}", &text[..end]),
        None => text.to_owned(),
    }
}
