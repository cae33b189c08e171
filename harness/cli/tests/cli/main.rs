//! The program, called as a person calls it: on files, and on real processes.

#![cfg_attr(
    not(slow_tests),
    expect(dead_code, unused_imports, reason = "the slow tests use them")
)]

mod accused;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod boxed;
mod campaigns;
mod check;
mod check_client_order;
mod check_convergence;
mod check_follow;
mod check_foreign_files;
mod check_foreign_updates;
mod check_inputs;
mod check_output;
mod check_readings;
mod compose;
mod controls;
mod debts;
mod decision;
mod declarations;
mod doubts;
mod example;
mod excuses;
mod explain;
mod explorer;
mod external;
mod fix_commands;
mod guides;
mod harness;
mod headlines;
mod hunt;
mod hunt_results;
mod init;
mod isolation;
#[cfg(slow_tests)]
mod journeys;
mod json;
#[cfg(slow_tests)]
mod keys_and_options;
mod laws;
mod levels;
mod library;
mod links;
mod machines;
mod maelstrom;
mod manual;
mod model_program;
mod namespaces;
mod output;
mod own;
mod pace;
mod pipelines;
mod power;
mod program;
mod promises;
mod protocols;
mod report_consistency;
mod run;
mod run_folders;
mod scenarios;
mod services;
mod shrink;
mod simulate;
mod stored;
#[cfg(slow_tests)]
mod systems;
mod users_files;
mod watches;
