//! The types of the keys' values, as a file writes them.

use serde::de::value::Error;
use serde::de::{DeserializeOwned, Error as _, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};

/// Lists the words that a value or a key may be.
pub(super) type WordList = fn() -> Vec<&'static str>;

/// The type of a value. It may allow more than the parser does, but never less.
#[derive(Clone, Copy)]
pub(super) enum ValueShape {
    Any,
    Boolean,
    Integer,
    Number,
    Text,
    /// A duration, such as `"2s"`.
    Span,
    /// A duration or a range of them, such as `"1s..3s"`.
    Spans,
    /// One of these words.
    Word(WordList),
    List(&'static ValueShape),
    Either(&'static [ValueShape]),
    /// A table whose keys have rows of their own.
    Table,
    /// A table with the keys whose rows stand under this other name.
    TableLike(&'static str),
    /// A table with these keys, which have no rows.
    Fields(&'static [(&'static str, ValueShape)]),
    /// A table whose keys the user chooses.
    Map(&'static ValueShape),
    /// A table whose keys are among these words.
    MapOf(WordList, &'static ValueShape),
}

/// The value of a setting or a variable.
pub(super) const SETTING: ValueShape =
    ValueShape::Either(&[ValueShape::Text, ValueShape::Integer, ValueShape::Boolean]);
/// A seed is a string if it is too large for an integer of TOML.
pub(super) const SEED: ValueShape = ValueShape::Either(&[ValueShape::Integer, ValueShape::Text]);

/// The variants of an enum or the fields of a struct, as the parser knows them.
pub(in crate::plan) fn names<T: DeserializeOwned>() -> Vec<&'static str> {
    let mut names = Vec::new();
    // This always fails, since the listener has no value to give.
    let _ = T::deserialize(NameListener(&mut names));
    names
}

/// Notes the names that a derived `Deserialize` asks for.
struct NameListener<'a>(&'a mut Vec<&'static str>);

impl<'de> Deserializer<'de> for NameListener<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("no value"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.extend(fields);
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_struct(name, variants, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}
