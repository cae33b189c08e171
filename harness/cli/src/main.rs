//! The `testimony` program.

fn main() -> std::process::ExitCode {
    testimony::main()
}
