//! Reads history files and keeps the folders of runs.

#[cfg(feature = "cli")]
pub(crate) mod browser;
pub(crate) mod compression;
pub(crate) mod disk;
pub(crate) mod history_file;
pub(crate) mod keys;
#[cfg(feature = "cli")]
pub(crate) mod pack;
#[cfg(feature = "cli")]
pub(crate) mod piped;
pub(crate) mod reading;
pub(crate) mod run_folder;
pub(crate) mod runs;
pub(crate) mod source;
#[cfg(feature = "cli")]
pub(crate) mod tail;
