//! Waits for several things at once. `join_all` of the crate `futures` is compiled anew for each
//! kind of future; here all wait as one kind.

use futures_util::stream::{FuturesUnordered, StreamExt};
use testimony_engine::BoxFuture;

/// What all of them come to, in their order.
pub(crate) fn join_all<'a, T: Send + 'a>(
    futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>,
) -> BoxFuture<'a, Vec<T>> {
    Box::pin(until(boxed(futures), |_| false))
}

/// The same, or the first error: the others are dropped then.
pub(crate) fn try_join_all<'a, T: Send + 'a, E: Send + 'a>(
    futures: impl IntoIterator<Item: Future<Output = Result<T, E>> + Send + 'a>,
) -> BoxFuture<'a, Result<Vec<T>, E>> {
    let ended = until(boxed(futures), Result::is_err);
    Box::pin(async { ended.await.into_iter().collect() })
}

fn boxed<'a, T>(
    futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>,
) -> Vec<BoxFuture<'a, T>> {
    futures
        .into_iter()
        .map(|future| Box::pin(future) as _)
        .collect()
}

/// What those came to that have ended when all have, or when one `is_last`.
async fn until<T: Send>(futures: Vec<BoxFuture<'_, T>>, is_last: fn(&T) -> bool) -> Vec<T> {
    let mut outputs: Vec<Option<T>> = futures.iter().map(|_| None).collect();
    let mut running: FuturesUnordered<BoxFuture<'_, bool>> = FuturesUnordered::new();
    for (future, output) in futures.into_iter().zip(&mut outputs) {
        running.push(Box::pin(
            async move { is_last(output.insert(future.await)) },
        ));
    }
    while running.next().await == Some(false) {}
    drop(running);
    outputs.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn outputs_keep_their_order_and_an_error_waits_for_nothing() {
        let after = |turns: u32| async move {
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            if turns == 2 { Err(turns) } else { Ok(turns) }
        };
        assert_eq!(join_all([5, 2, 0].map(after)).await, [Ok(5), Err(2), Ok(0)]);
        assert_eq!(try_join_all([5, 0].map(after)).await, Ok(vec![5, 0]));
        assert_eq!(try_join_all([u32::MAX, 0, 2].map(after)).await, Err(2));
    }
}
