//! The fields of a command's JSON object, detached from the data that they borrow.
//!
//! A run's answer outlives its report, and may pass to another process before it gets its warnings
//! and its next step. A `serde_json::Value` could hold it, but would sort the keys.

use serde::ser::{Error as _, Impossible, SerializeMap};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Error, Result, Value};

/// Names and their finished values, in the order of their declaration.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct OrderedFields {
    names: Vec<Value>,
    values: Vec<Box<RawValue>>,
}

/// Makes serde present a struct as a map, so that the collector needs to know only maps.
#[derive(Serialize)]
struct Flattened<T> {
    #[serde(flatten)]
    object: T,
}

struct FieldCollector(OrderedFields);

impl OrderedFields {
    /// Takes the fields of a struct or a map.
    pub(super) fn collect(object: impl Serialize) -> Result<Self> {
        Flattened { object }.serialize(FieldCollector(OrderedFields::default()))
    }

    pub(super) fn serialize_as_map<S: Serializer>(
        &self,
        serializer: S,
    ) -> std::result::Result<S::Ok, S::Error> {
        serializer.collect_map(self.names.iter().zip(&self.values))
    }
}

impl SerializeMap for FieldCollector {
    type Ok = OrderedFields;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        self.0.names.push(serde_json::to_value(key)?);
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<()> {
        self.0.values.push(to_raw_value(value)?);
        Ok(())
    }

    fn end(self) -> Result<OrderedFields> {
        Ok(self.0)
    }
}

/// Implements the methods of `Serializer` for the shapes that have no fields.
macro_rules! refuse {
    ($($method:ident $(<$generic:ident>)? ($($parameter:ty),*) -> $output:ty;)*) => {$(
        fn $method $(<$generic: Serialize + ?Sized>)? (self $(, _: $parameter)*)
            -> Result<$output>
        {
            Err(Error::custom("an answer must be an object"))
        }
    )*};
}

type NoFields = Impossible<OrderedFields, Error>;

impl Serializer for FieldCollector {
    type Ok = OrderedFields;
    type Error = Error;
    type SerializeMap = Self;
    type SerializeSeq = NoFields;
    type SerializeTuple = NoFields;
    type SerializeTupleStruct = NoFields;
    type SerializeTupleVariant = NoFields;
    type SerializeStruct = NoFields;
    type SerializeStructVariant = NoFields;

    fn serialize_map(self, _length: Option<usize>) -> Result<Self> {
        Ok(self)
    }

    refuse! {
        serialize_bool(bool) -> OrderedFields;
        serialize_i8(i8) -> OrderedFields;
        serialize_i16(i16) -> OrderedFields;
        serialize_i32(i32) -> OrderedFields;
        serialize_i64(i64) -> OrderedFields;
        serialize_u8(u8) -> OrderedFields;
        serialize_u16(u16) -> OrderedFields;
        serialize_u32(u32) -> OrderedFields;
        serialize_u64(u64) -> OrderedFields;
        serialize_f32(f32) -> OrderedFields;
        serialize_f64(f64) -> OrderedFields;
        serialize_char(char) -> OrderedFields;
        serialize_str(&str) -> OrderedFields;
        serialize_bytes(&[u8]) -> OrderedFields;
        serialize_none() -> OrderedFields;
        serialize_some<T>(&T) -> OrderedFields;
        serialize_unit() -> OrderedFields;
        serialize_unit_struct(&'static str) -> OrderedFields;
        serialize_unit_variant(&'static str, u32, &'static str) -> OrderedFields;
        serialize_newtype_struct<T>(&'static str, &T) -> OrderedFields;
        serialize_newtype_variant<T>(&'static str, u32, &'static str, &T) -> OrderedFields;
        serialize_seq(Option<usize>) -> NoFields;
        serialize_tuple(usize) -> NoFields;
        serialize_tuple_struct(&'static str, usize) -> NoFields;
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> NoFields;
        serialize_struct(&'static str, usize) -> NoFields;
        serialize_struct_variant(&'static str, u32, &'static str, usize) -> NoFields;
    }
}
