//! The shadow of a folder: the part of it that ext4 would keep through a power loss.
//!
//! A supervisor reports the calls that decide durability, and the passing of time. The shadow knows
//! no process and no clock, so any supervisor can drive it. It keeps its pages in memory. Where it
//! is in doubt it keeps the newer state, because a kernel may write anything back at any time.

mod activity;
mod content;
mod folder;
mod folder_syncs;
mod image;
mod journal;
mod pages;
mod status;
mod synced_writes;
#[cfg(test)]
mod tests;

pub(crate) use activity::FolderActivity;
pub use folder::Loss;
pub(crate) use folder::{FileEffect, Shadow};
pub use image::Image;
pub(crate) use status::Scope;
pub(crate) use synced_writes::SyncedWrite;
