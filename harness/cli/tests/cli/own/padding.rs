//! `value_size` sends large values, shows their damage, and accuses no server that refuses them.

use super::SCENARIO;
use crate::example::{change, example};
use crate::program::{Answer, file, text_of, typed};

/// Runs the example's server, which stores this expression for the written value `v`.
fn storing(expression: &str) -> Option<(Answer, String)> {
    let folder = example("your-system")?;
    let folder = folder.path();
    let keys = "nodes = 1\nvalue_size = 5000\nwarm_up = '100ms'\nverify_timeout = '1s'\n\
                recovery = '2s'\nfinal_reads = '2s'\nfindings.patience = '5s'";
    change(folder, SCENARIO, "nodes = 3", keys);
    let stored = format!("(lambda v: {expression})(body['value'])");
    change(folder, "server.py", r#"body["value"]"#, &stored);
    let answer = typed(
        folder,
        "run scenario.toml --nemesis none --time 1s --seed 1",
    );
    Some((answer, text_of(folder, "runs/latest/history.jsonl")))
}

#[test]
fn the_server_gets_large_values_and_the_history_small_ones() {
    if let Some((answer, history)) = storing("v if len(str(v)) == 5000 else 0") {
        answer.exits_with(0);
        assert!(history.lines().all(|line| line.len() < 1_000));
    }
}

#[test]
fn a_client_program_may_return_a_large_value_of_a_register() {
    let Some(folder) = example("your-system") else {
        return;
    };
    let client = "import json, sys\n\
        values = {}\n\
        for call in map(json.loads, sys.stdin):\n    \
            if call['f'] == 'write': values[call['key']] = call['value']\n    \
            value = ['read', 'write'] if call['f'] == 'init' else values.get(call.get('key'))\n    \
            print(json.dumps({'id': call['id'], 'type': 'ok', 'value': value}), flush=True)\n";
    let scenario = "nodes = 1\nvalue_size = 1000\nworkload.name = 'register'\nwarm_up = '100ms'\n\
        system.start.command = ['python3', '-m', 'http.server', '--bind={ip}', '{port}']\n\
        system.client.command = 'python3 memory.py'";
    file(folder.path(), "memory.py", client);
    file(folder.path(), SCENARIO, scenario);
    typed(folder.path(), "run --nemesis none --time 500ms").exits_with(0);
}

#[test]
fn a_damaged_padding_is_a_violation() {
    if let Some((answer, _)) = storing("v[:4096] if len(self.values) > 2 else v") {
        answer.exits_with(1).says(&["padding damaged at byte 4096"]);
    }
}

#[cfg(slow_tests)]
#[test]
fn a_server_that_ends_or_hangs_on_a_large_value_is_accused() {
    for mistake in ["os.abort()", "__import__('time').sleep(999)"] {
        if let Some((answer, _)) = storing(&format!("{mistake} if isinstance(v, str) else v")) {
            answer.exits_with(1).says(&["`value_size`"]);
        }
    }
}

#[cfg(slow_tests)]
#[test]
fn a_server_that_stores_only_numbers_or_short_texts_is_not_accused() {
    for expression in ["int(v)", "0", "str(v)[:255]"] {
        if let Some((answer, _)) = storing(expression) {
            answer.exits_with(4).complains(&["`value_size`"]);
        }
    }
}
