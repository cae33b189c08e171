//! Any bytes, read by any reading.

#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| testimony_fuzz::reads_by_a_reading(bytes));
