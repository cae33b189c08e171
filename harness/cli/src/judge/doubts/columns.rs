//! Names that nothing was read under, of which one may be that of the key.

use std::sync::Arc;

use testimony_history::compact::ValueId;
use testimony_history::{RecordedHistory, Warning};

use crate::files::history_file::HistoryFile;

/// The history with each such name as its key, and how that is said.
pub(super) fn keyed(file: &HistoryFile) -> impl Iterator<Item = (RecordedHistory, String)> {
    let has_keys = file
        .history
        .rows()
        .iter()
        .any(|row| row.key != ValueId::ABSENT);
    let mut warnings = file.recording.warnings.iter();
    let unread = warnings.find_map(|warning| match warning {
        Warning::NamesUnread { names } => Some(names),
        _ => None,
    });
    let names = unread.filter(|_| !has_keys).into_iter().flatten();
    let with = |name: &Arc<str>| {
        let history = file.read_by(|conventions| conventions.column("key", name))?;
        let option = testimony_lab::quoted(&format!("key={name}"));
        Some((history, format!("{name} is the key: `--columns {option}`")))
    };
    names.filter_map(with)
}
