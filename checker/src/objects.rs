//! The bundled objects, a folder each, and the table that finds them.

pub(crate) mod counter;
pub(crate) mod guesses;
pub(crate) mod log;
pub(crate) mod mutex;
pub(crate) mod object;
pub(crate) mod priority_queue;
pub(crate) mod queue;
pub(crate) mod register;
pub(crate) mod set;
pub(crate) mod starts;
#[cfg(test)]
pub(crate) mod tests;

/// The table of objects: evaluates `$body` with `$object` as the [`Object`](object::Object) of a
/// kind.
macro_rules! for_object {
    ($kind:expr, $object:ident => $body:expr) => {
        for_object!(@table $kind, $object, $body;
            // The last six kinds have no object. Their entry points branch off earlier, or decode
            // no call.
            Register | CasRegister | Kv | Txn | Own | UniqueIds | Echo | Stream | Watch
                => register::model::Cell,
            Counter => counter::model::Counter,
            Set => set::model::Set,
            Queue => queue::model::Queue,
            Mutex => mutex::model::Mutex,
            Log => log::model::Log,
            PriorityQueue => priority_queue::PriorityQueue,
        )
    };
    (@table $kind:expr, $object:ident, $body:expr; $($($name:ident)|+ => $($path:ident)::+,)+) => {
        match $kind {
            $($(testimony_core::Model::$name)|+ => {
                type $object = $crate::objects::$($path)::+;
                $body
            })+
        }
    };
}
pub(crate) use for_object;
