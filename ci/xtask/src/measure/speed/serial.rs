//! Generates histories of one client, in which the number of keys, ranges or lock acquisitions
//! grows with the length.

use super::clients::{Exchange, Generated, Load, Turn};
use super::stores::{acknowledged, answered};

/// Generates `calls` sequential calls from `round(1)`, `round(2)`, and so on. They are preceded by
/// one `unknown` call for every 200, which never takes effect.
fn rounds(
    header: &'static str,
    calls: usize,
    unknown: Option<&str>,
    round: fn(usize) -> Vec<Exchange>,
) -> Generated {
    let lost = unknown.map_or(0, |_| calls / 200);
    let mut call = |_: Turn<'_>| acknowledged(unknown.unwrap_or_default().to_owned());
    let load = Load {
        clients: 1,
        calls: lost,
        unknown: 1.0,
    };
    Generated::record(header, load, &mut call).then((1..).flat_map(round).take(calls))
}

/// Each round writes a new key, lists its prefix, removes the key, and watches both changes.
pub(super) fn listed_keys(calls: usize) -> Generated {
    rounds(r#""model":"watch""#, calls, None, |round| {
        let key = format!(r#""jobs/{round}""#);
        let prefix = r#""key":"jobs/""#;
        let written_at = 2 * round;
        let removed_at = 2 * round + 1;
        let written = format!("[{written_at},{key},0]");
        let removed = format!("[{removed_at},{key},null]");

        let write = format!(r#""f":"write","key":{key},"value":0"#);
        let list = format!(r#""f":"read",{prefix}"#);
        let remove = format!(r#""f":"remove","key":{key}"#);
        let watch = format!(r#""f":"watch",{prefix},"value":{written_at}"#);
        vec![
            answered(write, "result", &written_at.to_string()),
            answered(list, "value", &format!("[{written},[{written_at}]]")),
            answered(remove, "result", &removed_at.to_string()),
            answered(watch, "result", &format!("[{written},{removed}]")),
        ]
    })
}

pub(super) fn watched_ranges(calls: usize) -> Generated {
    rounds(r#""model":"watch""#, calls, None, |round| {
        let key = format!(r#""{round:08}""#);
        let watch = format!(r#""f":"watch","key":[{key},null],"value":{round}"#);
        vec![
            answered(
                format!(r#""f":"write","key":{key},"value":0"#),
                "result",
                &round.to_string(),
            ),
            answered(watch, "result", &format!("[[{round},{key},0]]")),
        ]
    })
}

pub(super) fn leases(calls: usize) -> Generated {
    const ACQUIRE: &str = r#""f":"acquire""#;
    let header = r#""model":"mutex","promise":"lease 1s""#;
    rounds(header, calls, Some(ACQUIRE), |round| {
        vec![
            answered(ACQUIRE.to_owned(), "result", &round.to_string()),
            answered(r#""f":"renew""#.to_owned(), "result", "true"),
            answered(ACQUIRE.to_owned(), "result", "false"),
            acknowledged(r#""f":"release""#.to_owned()),
        ]
    })
}

pub(super) fn swapping_queue(calls: usize) -> Generated {
    const DEQUEUE: &str = r#""f":"dequeue""#;
    let header = r#""model":"queue","promise":"at-least-once-acked""#;
    rounds(header, calls, Some(DEQUEUE), |round| {
        let enqueue = |value: usize| acknowledged(format!(r#""f":"enqueue","value":{value}"#));
        let dequeue = |value: usize| answered(DEQUEUE.to_owned(), "value", &value.to_string());
        let first = 2 * round;
        let second = first + 1;
        vec![
            enqueue(first),
            enqueue(second),
            dequeue(second),
            dequeue(first),
        ]
    })
}
