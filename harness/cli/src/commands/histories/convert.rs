//! `testimony convert`: a history from one format to another.

use std::io::{self, Write};
use std::path::Path;

use anyhow::anyhow;
use serde::Serialize;
use testimony_history::{Format, Recording, write, write_csv};
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, NextStep};
use crate::commands::args::ConvertArguments;
use crate::commands::terminal;
use crate::files::compression;
use crate::files::disk::write_to;
use crate::files::history_file::{Unpaired, refuse_idle};
use crate::files::reading::options::Reading;
use crate::files::reading::{Beginning, doubts_in, format_named, initial};
use crate::judge::ambiguity::converted;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// The format of the output.
#[derive(Clone, Copy)]
enum ConvertOutput {
    History(Format),
    /// A table for other programs, which is not read back.
    Csv,
}

#[derive(Serialize)]
struct ConvertJson {
    /// The file that was written.
    path: Option<String>,
    /// How many events the history has.
    events: usize,
    /// The converted text, if the output is `-`.
    history: Option<String>,
}

/// Converts a history to another format. It is judged only to see whether an ambiguity in the input
/// changes the verdict.
pub(crate) fn run(arguments: &ConvertArguments) -> Result<RunOutcome, Failure> {
    let output = ConvertOutput::of(arguments)?;
    let reading = arguments.reading.with_its_file()?;
    let mut original = Unpaired::load(&arguments.input, &reading, arguments.sort_by_time)?;
    refuse_idle(&original.name, &original.account.idle)?;
    let doubts = converted::keep(&mut original, &reading, &Limits::for_doubts());

    let name = original.name;
    let mut recording = original.recording;
    for warning in &recording.warnings {
        // A conversion has no report that could hold what asks for no action.
        if testimony_report::understanding::is_said(warning) {
            console::tell(&format!("note: {name}: {warning}"));
        } else {
            console::warn(&format!("{name}: {warning}"));
        }
    }
    for doubt in doubts {
        let fate = match output {
            ConvertOutput::History(_) => "Until then, the converted history is undecided too",
            ConvertOutput::Csv => "A table cannot keep this doubt, so check the original",
        };
        console::warn(&format!("{name}: {doubt}. {fate}"));
    }
    let has_unknown_start = doubts_in(&recording.header)
        .iter()
        .any(|doubt| Beginning::of_doubt(doubt) == Some(Beginning::Any));
    if has_unknown_start && matches!(output, ConvertOutput::Csv) {
        console::warn(&format!(
            "{name}: a table cannot keep --initial unknown, so give it to `check` too"
        ));
    }

    complete_header(&mut recording, &reading)?;
    let mut fields = ConvertJson {
        path: None,
        events: recording.events.len(),
        history: None,
    };
    let mut next = None;
    let is_printed = arguments.output.as_os_str() == "-";
    if is_printed && arguments.format.json {
        fields.history = Some(terminal::text_of(|mut out| {
            output.write(&recording, &mut out)
        })?);
    } else if is_printed {
        terminal::answer_with(|mut out| output.write(&recording, &mut out))?;
    } else {
        write_to(&arguments.output, |out| {
            if compression::is_packed_name(&arguments.output) {
                compression::pack(out, |out| output.write(&recording, out))
            } else {
                output.write(&recording, out)
            }
        })?;
        let events = counted(recording.events.len() as u64, "event");
        console::tell(&format!("{}: {events}", arguments.output.display()));
        fields.path = Some(arguments.output.display().to_string());
        if let ConvertOutput::History(_) = output {
            next = Some(NextStep::on("check", &arguments.output));
        }
    }

    let object = Answer::new(RunOutcome::Pass, fields, next);
    Ok(terminal::conclude(arguments.format, "", &object))
}

/// Writes the model, the promise, the level and the initial value from the user's options into the
/// header.
fn complete_header(recording: &mut Recording, reading: &Reading) -> Result<(), Failure> {
    if let Some(model) = reading.model()? {
        recording.header.model = Some(model);
    }
    reading
        .promise(&mut recording.header)
        .map_err(|problem| Failure::usage(anyhow!(problem)))?;
    if let Ok(Some(promise)) = reading.typed_promise() {
        recording.header.set_promise(promise);
    }
    recording.header.initial = initial(&recording.header, reading)?;
    Ok(())
}

impl ConvertOutput {
    fn of(arguments: &ConvertArguments) -> Result<Self, Failure> {
        let output = match arguments.to.as_deref() {
            Some("csv") => ConvertOutput::Csv,
            Some(word) => ConvertOutput::History(format_named(word)?),
            None => ConvertOutput::by_extension(&arguments.output)?,
        };
        match output {
            ConvertOutput::Csv | ConvertOutput::History(Format::JsonLines | Format::Edn) => {
                Ok(output)
            }
            ConvertOutput::History(format) => Err(Failure::usage(anyhow!(
                "{} is only read, not written; use jsonl, edn or csv",
                format.name()
            ))),
        }
    }

    fn by_extension(output: &Path) -> Result<Self, Failure> {
        let plain = if compression::is_packed_name(output) {
            output.with_extension("")
        } else {
            output.to_path_buf()
        };
        match plain.extension().and_then(|extension| extension.to_str()) {
            Some("jsonl" | "json" | "ndjson") => Ok(ConvertOutput::History(Format::JsonLines)),
            Some("edn") => Ok(ConvertOutput::History(Format::Edn)),
            Some("csv") => Ok(ConvertOutput::Csv),
            _ => Err(Failure::usage(anyhow!(
                "{}: the extension names no format; name the file .jsonl, .edn or .csv, or give \
                 --to",
                output.display()
            ))),
        }
    }

    fn write(self, recording: &Recording, out: &mut impl Write) -> io::Result<()> {
        match self {
            ConvertOutput::History(format) => write(recording, format, out),
            ConvertOutput::Csv => write_csv(recording, out),
        }
    }
}
