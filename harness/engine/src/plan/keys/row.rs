//! What the harness knows about one key, and the macros in which the rows are written.

use super::drawn::DrawnKey;
use super::limits::Limit;
use super::shape::ValueShape;
use crate::plan::Plan;
use crate::plan::tables::shared_keys::SharedKeys;
use crate::plan::virtual_lab::Virtual;

/// Takes a key's value from the second scenario into the first, if the second sets it.
type Overlay = Option<fn(&mut SharedKeys, &SharedKeys)>;

pub(super) struct KeyRow {
    /// The key with its tables, such as `system.start.env`. Names that the user chooses, such as
    /// that of a role, are left out. `a|b` stands for a key that both tables have.
    pub(super) name: &'static str,
    /// A value of the key in TOML, which errors show.
    pub(super) example: &'static str,
    pub(super) shape: ValueShape,
    /// The default in the manual's words. It is empty if there is none.
    pub(super) default: &'static str,
    pub(super) meaning: &'static str,
    /// Whether the key's table is incomplete without it.
    pub(super) is_required: bool,
    /// Whether only Testimony writes the key, into plans.
    pub(super) is_recorded: bool,
    pub(super) limit: Limit,
    /// Every key that [`SharedKeys`] holds has this, unless it is a table whose keys have it.
    pub(super) overlay: Overlay,
    /// Whether a plan sets the key, and its lab ignores it. The second argument is `[virtual]` as
    /// it was written, of which a plan keeps only what its lab uses.
    pub(super) ignored_by_lab: fn(&Plan, &Virtual) -> bool,
    /// If a plan sets the key and its workload ignores it, the end of the sentence "It has no
    /// effect".
    pub(super) ignored_by_workload: fn(&Plan) -> Option<String>,
    /// How a hunt draws the key, unless that belongs to drawing a run's size, load or faults.
    pub(super) drawn: Option<DrawnKey>,
}

impl KeyRow {
    /// The defaults of a row. Each row states only what differs.
    pub(super) const PLAIN: KeyRow = KeyRow {
        name: "",
        example: "",
        shape: ValueShape::Any,
        default: "",
        meaning: "",
        is_required: false,
        is_recorded: false,
        limit: Limit::None,
        overlay: None,
        ignored_by_lab: |_, _| false,
        ignored_by_workload: |_| None,
        drawn: None,
    };

    /// The key's name without its tables.
    pub(super) fn key(&self) -> &'static str {
        self.name.rsplit('.').next().unwrap_or(self.name)
    }

    /// A line that sets the key in its own table.
    pub(super) fn line(&self) -> String {
        format!("{} = {}", self.key(), self.example)
    }

    /// The key's meaning, with a capital and a full stop.
    pub(super) fn explanation(&self) -> String {
        let mut text = format!("{}.", self.meaning.trim_start());
        let first_letter = usize::from(text.starts_with('['));
        if let Some(start) = text.get_mut(..=first_letter) {
            start.make_ascii_uppercase();
        }
        text
    }

    /// Says what holds if a scenario leaves the key out.
    pub(super) fn default_sentence(&self) -> Option<String> {
        if self.is_required {
            return Some("Required.".to_owned());
        }
        if self.default.is_empty() {
            return None;
        }
        Some(format!("Default: {}.", self.default))
    }

    /// Whether the key holds tables under names that the user chooses, as `system.roles` does.
    pub(super) fn has_named_tables(&self) -> bool {
        matches!(
            self.shape,
            ValueShape::Map(ValueShape::Table) | ValueShape::MapOf(_, ValueShape::Table)
        )
    }

    /// Whether these tables and this key are the row's.
    pub(super) fn is_at(&self, path: &[&str]) -> bool {
        let parts = self.name.split('.');
        parts.clone().count() == path.len()
            && std::iter::zip(parts, path)
                .all(|(own, other)| own.split('|').any(|name| name == *other))
    }

    pub(super) fn is_top_level(&self) -> bool {
        !self.name.contains('.')
    }
}

/// Rows of the form `"name": ValueShape = "example", default "..." { field: value, }`. The comment above
/// a row is the key's meaning in the manual and in the schema.
macro_rules! keys {
    ($(
        $(#[doc = $line:literal])*
        $name:literal: $shape:ident $(($($part:expr),+))? = $example:literal
        $(, default $default:literal)? {
            $($field:ident: $value:expr,)*
        }
    )*) => {
        &[$(KeyRow {
            name: $name,
            example: $example,
            shape: $shape $(($($part),+))?,
            default: concat!($($default)?),
            meaning: concat!($($line),*),
            $($field: $value,)*
            ..KeyRow::PLAIN
        }),*]
    };
}

/// The overlay of a field whose value is replaced as a whole.
macro_rules! replace {
    ($($field:ident).+) => {
        Some(|below, over| {
            if over.$($field).+ != $crate::plan::SharedKeys::default().$($field).+ {
                below.$($field).+.clone_from(&over.$($field).+);
            }
        })
    };
}

/// The overlay of a table or list that keeps its other entries.
macro_rules! extend {
    ($($field:ident).+) => {
        Some(|below, over| below.$($field).+.extend(over.$($field).+.clone()))
    };
}

pub(super) use {extend, keys, replace};
