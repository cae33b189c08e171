//! The program's own `--help`, which groups the commands by the user's job, and the short `-h`.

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

const MORE_HELP: &str = "--help lists all options, such as --json and --verbose, and examples.";

/// Gives the program a help text with its commands in groups.
pub(crate) fn grouped(program: Command) -> Command {
    let header = program.get_styles().get_header();
    let text = format!("{}\n\n{header}Options:{header:#}\n", overview(&program));
    program.help_template(text + "{options}{after-help}")
}

/// Gives the program and its commands the help of `-h`, which has only the common options. Clap's
/// own short help would spread each option of `--help` over three lines.
pub(crate) fn shortened(mut program: Command) -> Command {
    let text = overview(&program) + "{after-help}";
    // The commands get their options only when they are built.
    program.build();
    without_rare_options(program).help_template(text)
}

fn without_rare_options(command: Command) -> Command {
    command
        .mut_args(|option| {
            let is_rare = option.get_help_heading().is_some() || option.get_id() == "help";
            if is_rare { option.hide(true) } else { option }
        })
        .mut_subcommands(without_rare_options)
        .after_help(MORE_HELP)
}

/// The template for the commands in their groups. The commands of no group stand on one line.
fn overview(program: &Command) -> String {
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
    let is_left = |name: &&str| GROUPS.iter().all(|(_, names)| !names.contains(name));
    let more = Vec::from_iter(shown.map(Command::get_name).filter(is_left)).join(", ");
    text + &format!("\n{header}More:{header:#} {more}")
}
