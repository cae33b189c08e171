//! A hunt of a slow server.

use crate::example::workplace;
use crate::program::{file, typed};

const SCENARIO: &str = r#"
nodes = 1
nemesis = "pause-one"
start_wait = "30s"

[system]
start.command = ["/usr/bin/python3", "server.py", "{ip}", "{port}"]
http.read = { path = "/{key}", value = "body", ok = 200 }
http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }
"#;

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_slow_server_gets_runs_at_its_own_pace_and_passes() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        file(at, "server.py", include_str!("pace/server.py"));
        file(at, "scenario.toml", SCENARIO);
        typed(at, "hunt --lab virtual --seeds 2 --jobs 1 --verbose")
            .exits_with(0)
            .complains(&["the system is slow"])
            .says(&["the run without faults: pass"]);
        assert!(
            crate::program::text_of(at, "runs/results.json").contains(r#""runs":2,"passed":2,"#)
        );
    }

    #[test]
    fn a_server_whose_queue_the_clients_have_filled_is_not_accused() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let server = include_str!("pace/server.py");
        file(at, "server.py", server.replace("1 / 12", "1 / 5"));
        file(at, "scenario.toml", SCENARIO);
        typed(at, "hunt --lab virtual --seeds 1 --jobs 1 --verbose")
            .exits_with(0)
            .says(&["the run without faults: pass"]);
    }
}
