//! Chores of the repository: checking it, measuring the product, and running the tables of systems.
//! `cargo xtask --help` lists them.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

use crate::measure::{
    bench_table, build_cost, campaigns, costs, hunts, json_reference, known_bugs, readme,
    shrinking, speed,
};
use crate::rules::{layers, public, reexports, tidy};
use crate::systems::claim::ClaimArgs;
use crate::systems::matrix::Matrix;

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
    chore: Chore,
}

#[derive(Subcommand)]
enum Chore {
    /// Everything that a change must pass: format, lints, layers, tidiness, and all tests, also the
    /// slow ones. Changes no source file.
    Verify,
    /// Format, and apply clippy's fixes.
    Fix,
    /// Fail if a crate or a module imports one that is not below it.
    Layers,
    /// Fail on what no compiler checks: long lines, functions and files, full folders, leftovers.
    Tidy,
    /// Fail if the public items of the libraries are not those that ci/api/public.txt lists.
    Public {
        /// Write the list anew instead.
        #[arg(long)]
        accept: bool,
    },
    /// For ci/api/check: copy into each crate's rustdoc JSON what it re-exports from the others.
    #[command(hide = true)]
    InlineReexports { folder: PathBuf },
    /// Run the random tests far longer than the default test run does.
    Soak {
        /// Random small histories that every checker algorithm is compared with brute force on.
        #[arg(long, default_value_t = 10_000_000)]
        histories: u64,
        /// The seed of the first of those histories; a run that was stopped says where to go on.
        #[arg(long, default_value_t = 0)]
        from: u64,
        /// Seeds of the randomly scheduled Raft cluster.
        #[arg(long, default_value_t = 20_000)]
        seeds: u64,
        /// Before those, all random tests draw this many times their default number of cases.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
        times: u32,
    },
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
    /// Shrink a red run of every planted bug on real servers, and put the results into the
    /// documentation.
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
    /// This takes half an hour on two cores. Run nothing else meanwhile.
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
    /// Run and replay each packaged system and example in the virtual lab, and put the table into
    /// the documentation.
    Replays {
        /// Only the systems that have this text in their name.
        #[arg(default_value = "")]
        name: String,
    },
    /// Hunt, replay, shrink and confirm races between two instructions, hunt correct systems, and
    /// put the tables into the documentation.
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
}

fn main() -> ExitCode {
    run(&Arguments::parse().chore).unwrap_or_else(|error| toolbox::complain(&error))
}

/// Runs a subcommand of `cargo xtask`. Most exit with success unless they return an error; those
/// that test an expectation choose their own exit code.
fn run(chore: &Chore) -> Result<ExitCode> {
    let done = match chore {
        Chore::Verify => verify::run(),
        Chore::Fix => fix(),
        Chore::Layers => layers::check(),
        Chore::Public { accept: true } => public::accept(),
        Chore::Public { .. } => public::check(),
        Chore::InlineReexports { folder } => reexports::inline(folder),
        Chore::Tidy => tidy::check(),
        Chore::Soak {
            histories,
            from,
            seeds,
            times,
        } => soak::Soak {
            histories: *histories,
            from: *from,
            clusters: *seeds,
            times: *times,
        }
        .run(),
        Chore::Campaigns { seeds, time } => campaigns::Campaigns {
            program: toolbox::program()?,
            seeds: *seeds,
            time: time.clone(),
        }
        .write(),
        Chore::Hunts(hunts) => hunts.write(),
        Chore::Shrinking(shrinking) => shrinking.write(),
        Chore::KnownBugs(bugs) => return Ok(exit_code(bugs.run())),
        Chore::Costs { time } => costs::Costs {
            program: toolbox::program()?,
            time: time.clone(),
        }
        .write(),
        Chore::Json => json_reference::write(),
        Chore::Readme => readme::write(),
        Chore::Site => site::build(),
        Chore::BuildCost { against } => build_cost::compare(against),
        Chore::Matrix(matrix) => return Ok(exit_code(matrix.run())),
        Chore::Claim(claim) => return Ok(exit_code(claim.run())),
        Chore::Replays { name } => return Ok(exit_code(systems::replays::write(name))),
        Chore::Races(races) => return Ok(exit_code(races.run())),
        Chore::Pace(pace) => pace.compare(),
        Chore::BenchTable { full } => bench_table::write(*full),
        Chore::Speed { only } => speed::write(&toolbox::program()?, only.as_deref()),
    };
    done.map(|()| ExitCode::SUCCESS)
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
