//! `testimony pack`: a run as one file, to send to another person.

use std::path::Path;
use std::{fs, io};

use flate2::Compression;
use flate2::write::GzEncoder;
use indicatif::DecimalBytes;
use serde::Serialize;
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, NextStep};
use crate::commands::args::PackArguments;
use crate::commands::terminal;
use crate::files::disk::output;
use crate::files::pack::{self, Contents};
use crate::files::run_folder::RunFolder;
use crate::shell::failure::Failure;

#[derive(Serialize)]
struct PackJson {
    /// The file that was written.
    path: String,
    /// How many files the pack holds.
    files: usize,
    /// The size of the pack.
    bytes: u64,
    /// The files of your project that it holds.
    project_files: Vec<String>,
    /// The files that were left out, since they are private or links.
    left_out: Vec<String>,
}

/// Runs `testimony pack`: writes a run's folder into a `.tar.gz` file, and says what that holds.
pub(crate) fn run(arguments: &PackArguments) -> Result<RunOutcome, Failure> {
    let run = RunFolder::open(&arguments.run)?.path().canonicalize()?;
    let mut name = run.file_name().unwrap_or_default().to_owned();
    name.push(pack::EXTENSION);
    let path = arguments.output.clone().unwrap_or_else(|| name.into());

    let contents = write_archive(&run, &path)?;
    let bytes = fs::metadata(&path)?.len();

    let text = describe_archive(&path, &contents, bytes);
    let next = NextStep::on("replay", &path);
    let fields = PackJson {
        path: path.display().to_string(),
        files: contents.files.len(),
        bytes,
        project_files: contents
            .project_files()
            .map(|file| file.display().to_string())
            .collect(),
        left_out: contents
            .left_out
            .iter()
            .map(|file| file.display().to_string())
            .collect(),
    };
    let answer = Answer::new(RunOutcome::Pass, fields, Some(next));
    Ok(terminal::conclude(arguments.format, &text, &answer))
}

/// Compresses the folder `run` into the file `output`. Returns what was packed and left out.
fn write_archive(run: &Path, output: &Path) -> Result<Contents, Failure> {
    let mut contents = Contents::list(run);
    // Leave out the output file itself, in case an earlier archive of that name lies in the run's
    // folder.
    let old_archive = output.canonicalize().ok();
    contents
        .files
        .retain(|file| Some(run.join(file)) != old_archive);
    output::write(output, pack::KIND, |out| -> io::Result<()> {
        let mut gzip = GzEncoder::new(out, Compression::default());
        pack::archive(run, &contents.files, &mut gzip)?;
        gzip.try_finish()
    })?;
    Ok(contents)
}

/// Tells the user the archive's size, and what they should know before they share it.
fn describe_archive(path: &Path, contents: &Contents, bytes: u64) -> String {
    let files = counted(contents.files.len() as u64, "file");
    let size = DecimalBytes(bytes);
    let mut text = format!("PACKED  {}: {files}, {size}\n", path.display());
    for file in contents.project_files() {
        text += &format!("  from your project: {}\n", file.display());
    }
    for file in &contents.left_out {
        text += &format!("  left out, since it may be private: {}\n", file.display());
    }
    text
}
