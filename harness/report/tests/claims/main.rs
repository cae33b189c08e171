//! Tests of the content and appearance of reports. `sample` makes runs to report on.

mod behind;
mod denied;
mod evidence;
mod gallery;
mod inside;
mod order;
mod overview;
mod sample;
mod words;
