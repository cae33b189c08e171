//! Chores of the repository: checking it, measuring the product, and running the tables of systems.
//! `cargo xtask --help` lists them.

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

use crate::measure::{
    bench_table, build_cost, campaigns, costs, hunts, json_reference, known_bugs, readme,
    shrinking, speed,
};
use crate::rules::{layers, tidy};
use crate::systems::claim::ClaimArgs;
use crate::systems::matrix::Matrix;

mod gate;
mod launcher;
mod measure;
mod region;
mod rules;
mod site;
mod soak;
mod systems;
mod toolbox;
mod verify;

#[derive(Parser)]
#[command(name = "xtask", about = "Chores of the repository")]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Everything that a change must pass: format, lints, layers, tidiness, and all tests, also the
    /// slow ones. Changes no source file.
    Verify,
    /// Hunt with fixed seeds, and fail if a correct protocol is accused, a planted bug is missed,
    /// a small store passes with a mistake, or the README's first steps do not pass.
    ///
    /// It takes about five minutes on two cores. TESTIMONY names the program; without it, a release
    /// is built.
    Gate {
        /// Only test the small store, which takes under a minute.
        #[arg(long)]
        store: bool,
    },
    /// For the gate: be a node of its store.
    #[command(hide = true)]
    Store(gate::store::StoreNode),
    /// For the gate: be the client program of its store.
    #[command(hide = true)]
    StoreClient,
    /// Format, and apply clippy's fixes.
    Fix,
    /// Fail if a crate or a module imports one that is not below it.
    Layers,
    /// Fail on what no compiler checks: long lines, functions and files, full folders, leftovers.
    Tidy,
    /// Run the random tests far longer than the default test run does.
    Soak(soak::Soak),
    /// Simulate every protocol and mode, and put what was found into the documentation.
    Campaigns {
        /// Seeds of each protocol.
        #[arg(long, default_value_t = 200)]
        seeds: u64,
        /// Time under faults of each run.
        #[arg(long, default_value = "30s")]
        time: String,
    },
    /// Hunt every planted bug and every correct protocol, and put the results into the
    /// documentation.
    Hunts(hunts::Hunts),
    /// Shrink a red run of every planted bug on real servers, and print how far it got.
    Shrinking(shrinking::Shrinking),
    /// Hunt blind for public bugs in released code, and put the results into the documentation.
    ///
    /// It installs the versions, and resumes where it stopped. TESTIMONY names the program; without
    /// it, a release is built. Exits with 2 if a hunt could not be made.
    KnownBugs(known_bugs::KnownBugs),
    /// Run simulated clusters of several sizes and places, and put what an operation takes into the
    /// documentation.
    Costs {
        /// Time of each run.
        #[arg(long, default_value = "60s")]
        time: String,
    },
    /// Write the manual's reference of JSON fields, from the types that are printed.
    Json,
    /// Draw the pictures of the README and the manual anew. It needs Chromium.
    Readme,
    /// Build the manual as a site with search in target/site/book, and check its links.
    ///
    /// It needs mdBook 0.5. TESTIMONY names the program; without it, a release is built.
    Site,
    /// Compare the cost of builds with an earlier commit: from an empty target folder, after an
    /// edit, and on any number of cores.
    ///
    /// ci/docs/building.md says how long this takes. Run nothing else meanwhile.
    BuildCost {
        /// The commit to compare with. Only against the default, release 0.1.4, do limits apply.
        #[arg(long, default_value = build_cost::BASELINE, value_name = "COMMIT")]
        against: String,
    },
    /// Run the tables of ci/systems, and fail unless every run reaches the verdict of its row.
    ///
    /// TESTIMONY names the program; without it, a release is built. Exits with 1 if a run went
    /// wrong, and with 2 if nothing was run. A row whose server is too old for it is skipped.
    Matrix(Matrix),
    /// Measure one claim of the virtual lab, and fail unless it holds.
    Claim(ClaimArgs),
    /// Run and replay each packaged system and example in the virtual lab, and fail unless
    /// each replay is equal.
    Replays {
        /// Only the systems that have this text in their name.
        #[arg(default_value = "")]
        name: String,
    },
    /// Hunt, replay, shrink and confirm races between two instructions, and hunt correct systems.
    ///
    /// It takes about two hours on two cores, and exits with 1 if a claim does not hold.
    Races(measure::races::Races),
    /// Compare what hunts of real servers achieve for their processor time with an earlier release.
    ///
    /// All rows take about two hours on two cores. TESTIMONY names the program; without it, a
    /// release is built.
    Pace(hunts::pace::Pace),
    /// Measure the checker, and put the table into the documentation.
    BenchTable {
        /// Every combination, up to ten million operations: takes hours.
        #[arg(long)]
        full: bool,
    },
    /// Time `testimony check` on large histories, and put the table into the documentation.
    ///
    /// TESTIMONY names the program; without it, a release is built.
    Speed {
        /// Only print the rows whose name or size has this text.
        only: Option<String>,
    },
    /// Time `testimony check` with one flaw and without, for every model, promise and level, and
    /// put the worst cells into the documentation.
    ///
    /// TESTIMONY names the program; without it, a release is built.
    Flaws {
        /// Only print the cells whose object, property and size have this text, as in `kv causal`.
        only: Option<String>,
    },
}

fn main() -> ExitCode {
    run(&Arguments::parse().task).unwrap_or_else(|error| {
        toolbox::complain(&error);
        ExitCode::FAILURE
    })
}

/// Runs a subcommand of `cargo xtask`. Most exit with success unless they return an error; those
/// that test an expectation choose their own exit code.
fn run(task: &Task) -> Result<ExitCode> {
    let done = match task {
        // Check or fix the source code.
        Task::Verify => verify::run(),
        Task::Gate { store } => gate::run(*store),
        Task::Store(node) => node.serve(),
        Task::StoreClient => gate::store_client::serve(),
        Task::Fix => fix(),
        Task::Layers => layers::check(),
        Task::Tidy => tidy::check(),

        // Run long tests: with random inputs, on real servers, and of the virtual-time sandbox.
        Task::Soak(random_tests) => random_tests.run(),
        Task::Matrix(server_tests) => return Ok(exit_code(server_tests.run())),
        Task::Claim(sandbox_test) => return Ok(exit_code(sandbox_test.run())),
        Task::Replays { name } => return Ok(exit_code(systems::replays::run(name))),

        // Measure how well bugs are found, and how far failing tests are minimised.
        Task::Hunts(planted_bug_search) => planted_bug_search.update_docs(),
        Task::KnownBugs(real_bug_search) => return Ok(exit_code(real_bug_search.run())),
        Task::Races(race_condition_search) => return Ok(exit_code(race_condition_search.run())),
        Task::Shrinking(minimisation) => minimisation.run(),

        // Measure performance.
        Task::BuildCost { against } => build_cost::compare(against),
        Task::Pace(bug_search_speed) => bug_search_speed.compare(),
        Task::BenchTable { full } => bench_table::update_docs(*full),
        Task::Speed { only } => speed::update_docs(&toolbox::testimony_binary()?, only.as_deref()),
        Task::Flaws { only } => {
            speed::flaws::update_docs(&toolbox::testimony_binary()?, only.as_deref())
        }

        // Generate documentation. `time` is the length of each simulated run.
        Task::Campaigns { seeds, time } => document_protocol_simulations(*seeds, time),
        Task::Costs { time } => document_operation_costs(time),
        Task::Json => json_reference::update_docs(),
        Task::Readme => readme::update_docs(),
        Task::Site => site::build(),
    };
    done.map(|()| ExitCode::SUCCESS)
}

/// Simulates every protocol with this many seeds, and updates the documentation's table.
fn document_protocol_simulations(seeds: u64, time_per_run: &str) -> Result<()> {
    let campaigns = campaigns::Campaigns {
        program: toolbox::testimony_binary()?,
        seeds,
        time: time_per_run.to_owned(),
    };
    campaigns.update_docs()
}

/// Measures what an operation takes in simulated clusters, and updates the documentation's tables.
fn document_operation_costs(time_per_run: &str) -> Result<()> {
    let costs = costs::Costs {
        program: toolbox::testimony_binary()?,
        time: time_per_run.to_owned(),
    };
    costs.update_docs()
}

/// Tells an expectation that failed (1) from one that could not be tested (2).
fn exit_code(holds: Result<bool>) -> ExitCode {
    match holds {
        Ok(holds) => ExitCode::from(u8::from(!holds)),
        Err(error) => {
            toolbox::complain(&error);
            ExitCode::from(2)
        }
    }
}

fn fix() -> Result<()> {
    toolbox::cargo(
        &[
            "clippy",
            "--workspace",
            "--all-targets",
            "--fix",
            "--allow-dirty",
        ],
        &[],
    )?;
    toolbox::cargo(&["fmt", "--all"], &[])
}
