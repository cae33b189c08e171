//! What reports say, and how they look. `sample` makes runs to report on.

mod behind;
mod denied;
mod evidence;
mod gallery;
mod inside;
mod order;
mod overview;
mod sample;
mod words;
