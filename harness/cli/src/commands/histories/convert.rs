//! `testimony convert`: a history from one format to another.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use anyhow::anyhow;
use serde::Serialize;
use testimony_history::{Format, Recording, Value, write, write_csv};
use testimony_report::{RunOutcome, counted};

use crate::answer::{Answer, NextStep};
use crate::commands::args::ConvertArguments;
use crate::commands::terminal;
use crate::files::compression;
use crate::files::disk::output::{self, Kind};
use crate::files::history_file::{Unpaired, refuse_idle};
use crate::files::reading::options::Reading;
use crate::files::reading::{Beginning, doubts_in, format_named, initial};
use crate::judge::ambiguity::converted;
use crate::shell::console;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// The key in the header that tells a conversion from a recording.
const MARK: &str = "converted";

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
    let format = ConvertOutput::of(arguments)?;
    let kind = Kind {
        name: "marked as a conversion",
        is_ours: if arguments.force {
            |_| true
        } else {
            is_conversion
        },
        remedy: match format {
            ConvertOutput::History(_) => "the input comes first; name another file as the output",
            ConvertOutput::Csv => "a table has no room for the mark; --force replaces it",
        },
    };
    let is_printed = arguments.output.as_os_str() == "-";
    if !is_printed {
        output::check(&arguments.output, kind)?;
    }

    let reading = arguments.reading.with_its_file()?;
    let mut input = Unpaired::load(&arguments.input, &reading, arguments.sort_by_time)?;
    refuse_idle(&input.name, &input.account.idle)?;

    let ambiguities = converted::keep(&mut input, &reading, &Limits::for_doubts());
    print_parser_warnings(&input);
    warn_of_ambiguities(&input, &ambiguities, format);

    complete_header(&mut input.recording, &reading)?;
    let answer = if is_printed {
        convert_to_stdout(&input.recording, format, arguments)?
    } else {
        convert_to_file(&input.recording, format, &arguments.output, kind)?
    };
    Ok(terminal::conclude(arguments.format, "", &answer))
}

/// Whether a file has the mark in its header, which EDN keeps in a comment.
fn is_conversion(file: File) -> bool {
    let line = compression::unpacked(file).map(output::first_line_of);
    let line = line.unwrap_or_default();
    output::is_marked(line.trim_start_matches(";; testimony "), MARK)
}

/// Prints the parser's warnings, and also its notes, since a conversion has no report to hold them.
fn print_parser_warnings(input: &Unpaired) {
    let name = &input.name;
    for warning in &input.recording.warnings {
        if testimony_report::understanding::is_said(warning) {
            console::tell(&format!("note: {name}: {warning}"));
        } else {
            console::warn(&format!("{name}: {warning}"));
        }
    }
}

/// Warns of what is uncertain about the input, and says whether the output preserves that.
fn warn_of_ambiguities(input: &Unpaired, ambiguities: &[String], format: ConvertOutput) {
    let name = &input.name;
    let consequence = match format {
        ConvertOutput::History(_) => "Until then, the converted history is undecided too",
        ConvertOutput::Csv => "A table cannot keep this doubt, so check the original",
    };
    for ambiguity in ambiguities {
        console::warn(&format!("{name}: {ambiguity}. {consequence}"));
    }

    let has_unknown_start = doubts_in(&input.recording.header)
        .iter()
        .any(|doubt| Beginning::of_doubt(doubt) == Some(Beginning::Any));
    if has_unknown_start && matches!(format, ConvertOutput::Csv) {
        console::warn(&format!(
            "{name}: a table cannot keep --initial unknown, so give it to `check` too"
        ));
    }
}

/// Prints the converted history, or with `--json` embeds it in the returned answer.
fn convert_to_stdout(
    recording: &Recording,
    format: ConvertOutput,
    arguments: &ConvertArguments,
) -> Result<Answer, Failure> {
    let mut fields = ConvertJson {
        path: None,
        events: recording.events.len(),
        history: None,
    };
    if arguments.format.json {
        let text = terminal::text_of(|mut out| format.write(recording, &mut out))?;
        fields.history = Some(text);
    } else {
        terminal::answer_with(|mut out| format.write(recording, &mut out))?;
    }
    Ok(Answer::new(RunOutcome::Pass, fields, None))
}

/// Writes the converted history to `path`, compressed if the extension asks for that.
fn convert_to_file(
    recording: &Recording,
    format: ConvertOutput,
    path: &Path,
    kind: Kind,
) -> Result<Answer, Failure> {
    output::write(path, kind, |out| {
        if compression::is_packed_name(path) {
            compression::pack(out, |out| format.write(recording, out))
        } else {
            format.write(recording, out)
        }
    })?;
    let events = counted(recording.events.len() as u64, "event");
    console::tell(&format!("{}: {events}", path.display()));

    let fields = ConvertJson {
        path: Some(path.display().to_string()),
        events: recording.events.len(),
        history: None,
    };
    let next = match format {
        ConvertOutput::History(_) => Some(NextStep::on("check", path)),
        ConvertOutput::Csv => None,
    };
    Ok(Answer::new(RunOutcome::Pass, fields, next))
}

/// Writes the model, the promise, the level and the initial value from the user's options into the
/// header, and marks it.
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
    recording.header.set(MARK, Value::Bool(true));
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
