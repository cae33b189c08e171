//! Tests of the content and appearance of reports. `sample` makes runs to report on.

mod behind;
mod denied;
mod evidence;
mod formats;
mod html;
mod overview;
mod sample;
mod story;
