//! The program, called as a person calls it: on files, and on real processes.

mod accounting;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod boxed;
mod campaigns;
mod checking;
mod compose;
mod converging;
mod deciding;
mod declaring;
mod doubts;
mod example;
mod explaining;
mod external;
mod fixing;
mod following;
mod harness;
mod headlines;
mod hunt_results;
mod hunting;
mod isolation;
#[cfg(feature = "slow-tests")]
mod journeys;
mod json;
mod keeping;
#[cfg(feature = "slow-tests")]
mod laws;
mod levels;
mod library;
mod maelstrom;
mod manual;
mod modelling;
mod namespaces;
#[cfg(feature = "slow-tests")]
mod obeying;
mod one_story;
mod ordering;
mod own;
mod pipelines;
mod power;
mod program;
mod promising;
mod protocols;
mod reading;
mod running;
mod scenarios;
mod shapes;
mod shrinking;
mod simulating;
#[cfg(feature = "slow-tests")]
mod systems;
mod telling;
mod tutorial;
mod updating;
mod watching;
