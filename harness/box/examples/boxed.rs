//! Runs any command in the box, and prints its output and the account.
//!
//! `cargo run -p testimony-box --example boxed -- FOLDER INTERLEAVING COMMAND...` leaves a trace of
//! every call in FOLDER. Compare two traces to find where a program's runs begin to differ.

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use testimony_box::{Order, Project, paths};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let words: Vec<String> = env::args().skip(1).collect();
    let [folder, interleaving, command @ ..] = &words[..] else {
        testimony_box::supervise();
        return Ok(());
    };
    fs::create_dir(folder)?;
    let mut order = Order::new(command.to_vec(), folder.into());
    order.interleaving = interleaving.parse()?;
    order.environment = [("PATH".to_owned(), env::var("PATH")?)].into();
    order.project = Some(Project {
        source: env::current_dir()?,
        place: PathBuf::new(),
        start: PathBuf::new(),
    });
    order.trace = true;
    #[expect(
        clippy::disallowed_methods,
        reason = "this program is its own supervisor"
    )]
    let account = testimony_box::run(Command::new(env::current_exe()?), &order, &mut ())?;
    io::stdout().write_all(&fs::read(order.folder.join(paths::OUTPUT))?)?;
    Ok(writeln!(io::stdout(), "{account:?}")?)
}
