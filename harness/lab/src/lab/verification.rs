//! Verifies that a fault or a heal took effect: on every node, and in time.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

use futures_util::future::join_all;
use testimony_engine::NodeName;
use tokio::time::timeout;

/// What was seen of an injection or a heal; on failure, why it is not as it should be.
pub(crate) type Seen = Result<Option<String>, String>;

/// How long a fault or a heal may take: the plan's `verify_timeout`, until the first start has
/// shown how slow the nodes are.
#[derive(Debug)]
pub(crate) struct VerifyTimeout {
    planned: Duration,
    measured: OnceLock<Duration>,
}

impl VerifyTimeout {
    pub(crate) fn new(planned: Duration) -> Self {
        let measured = OnceLock::new();
        VerifyTimeout { planned, measured }
    }

    pub(crate) fn get(&self) -> Duration {
        *self.measured.get().unwrap_or(&self.planned)
    }

    pub(crate) fn settle(&self, limit: Duration) {
        self.measured.get_or_init(|| limit);
    }
}

/// Does the same to every node, all at once, and goes on to the end also if one of them fails.
pub(crate) async fn all<'a, F>(
    nodes: &'a BTreeSet<NodeName>,
    act: impl Fn(&'a NodeName) -> F,
) -> Seen
where
    F: Future<Output = Result<(), String>> + Send,
{
    let results = join_all(nodes.iter().map(act)).await;
    let failed: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    if failed.is_empty() {
        Ok(None)
    } else {
        Err(failed.join("; "))
    }
}

/// What is not seen within the limit was not done; `what` goes on after the time that it took.
pub(crate) async fn within(
    limit: Duration,
    what: &str,
    seeing: impl Future<Output = Seen>,
) -> Seen {
    let millis = limit.as_millis();
    let late = |_| {
        Err(format!(
            "took longer than {millis} ms {what} (`verify_timeout`)"
        ))
    };
    timeout(limit, seeing).await.unwrap_or_else(late)
}
