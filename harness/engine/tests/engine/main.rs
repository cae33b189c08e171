//! Runs of the whole engine in a minimal lab: virtual time, one store, faults that can fail.

#![cfg_attr(
    not(slow_tests),
    expect(dead_code, unused_imports, reason = "the slow tests use them")
)]

#[cfg(test)]
mod conductor;
#[cfg(test)]
mod damage;
#[cfg(test)]
mod faults;
#[cfg(test)]
mod fixture;
#[cfg(test)]
mod hunt;
#[cfg(test)]
mod lab;
#[cfg(test)]
mod majorities;
#[cfg(test)]
mod plan;
#[cfg(test)]
mod power;
#[cfg(test)]
mod schedule;
#[cfg(test)]
mod script;
#[cfg(test)]
mod stretch;
#[cfg(test)]
mod summary;
#[cfg(test)]
mod tempo;
#[cfg(test)]
mod transactions;
#[cfg(test)]
mod virtual_lab;
#[cfg(test)]
mod workload;
#[cfg(test)]
#[cfg(slow_tests)]
mod workload_sensitivity;
