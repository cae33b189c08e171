//! The program's own `--help`, which groups the commands by the user's job.

pub(super) mod examples;

use std::fmt::Write;

use clap::Command;

const GROUPS: [(&str, &[&str]); 3] = [
    ("Test", &["init", "doctor", "run", "hunt"]),
    ("Check", &["check", "convert"]),
    (
        "Reproduce",
        &["replay", "shrink", "confirm", "bisect", "keep", "pack"],
    ),
];

/// Commands that still work, but that the help leaves out because others do their jobs.
const SUPERSEDED: [&str; 3] = ["simulate", "explain", "report"];

/// Gives the program a help text with its commands in groups. The commands of no group stand on one
/// line.
pub(crate) fn grouped(program: Command) -> Command {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let mut text = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (group, names) in GROUPS {
        let _ = writeln!(text, "\n{header}{group}:{header:#}");
        for name in names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("each command of a group has a summary");
            let _ = writeln!(text, "  {literal}{name:8}{literal:#} {about}");
        }
    }
    let shown = program
        .get_subcommands()
        .filter(|command| !command.is_hide_set());
    let is_left = |name: &&str| {
        !SUPERSEDED.contains(name) && GROUPS.iter().all(|(_, names)| !names.contains(name))
    };
    let more = Vec::from_iter(shown.map(Command::get_name).filter(is_left)).join(", ");
    let _ = writeln!(
        text,
        "\n{header}More:{header:#} {more}\n\n{header}Options:{header:#}"
    );
    program.help_template(text + "{options}{after-help}")
}
