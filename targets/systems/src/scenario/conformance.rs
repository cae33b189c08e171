//! Examines a client program: a proxy loses and delays its messages, and the program's answers are
//! compared with what the node then holds.

mod candidate;
mod proxy;
pub(super) mod store;

use testimony_engine::Plan;

use super::address::Address;
use super::program::protocol::Outcome;
use super::program::session::Session;
use candidate::{Candidate, shows};
use proxy::Trick;

/// How many messages of one update are disturbed in turn. In a transaction only the last commits.
const MESSAGES_MAX: u32 = 8;

/// The result of one trial.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// The behaviour expected of an honest program.
    pub claim: &'static str,
    /// How this program deviated, and in which line.
    pub lie: Option<String>,
}

type Lie = Result<Option<String>, String>;

/// # Errors
/// If the program does not work even without faults, so that the trials would show nothing.
pub(super) async fn hold(
    session: &Session,
    plan: &Plan,
    nodes: &[Address],
) -> Result<Vec<Finding>, String> {
    let it = &mut Candidate::admit(session, plan, nodes).await?;
    let lies = [
        (
            "reports success only after the node's answer",
            update(it, Trick::LoseRequest).await?,
        ),
        (
            "neither fails nor repeats an update after a timeout",
            update(it, Trick::DelayAnswer).await?,
        ),
        (
            "neither fails nor repeats it after a lost connection",
            update(it, Trick::Disconnect).await?,
        ),
        (
            "invents no answer, and gives a late one to no other call",
            late_answer(it).await?,
        ),
        ("keeps concurrent calls apart", overtaking(it).await?),
    ];
    Ok(lies.map(|(claim, lie)| Finding { claim, lie }).into())
}

/// Plays the trick on each message of an update.
async fn update(it: &mut Candidate<'_>, trick: Trick) -> Lie {
    for message in 1..=MESSAGES_MAX {
        // This also lets the program reconnect after the previous trick.
        it.store().await?;
        let item = it.fresh();
        it.proxy.arm(trick, message);
        let told = it.ask(&it.update(item)).await?;
        if !it.proxy.disarm().await {
            break;
        }
        let Some(told) = told else { continue };
        let lie = match (&told.outcome, trick) {
            (Outcome::Completed(_), Trick::LoseRequest) if !it.finds(item).await? => {
                "success was reported too early: the node never received the update, but the \
                 program answered `ok`"
            }
            (Outcome::Failed(_) | Outcome::Elsewhere(_), _) if it.finds(item).await? => {
                "the update took effect and only the node's answer was missing, but the program \
                 answered that it failed"
            }
            _ if trick != Trick::LoseRequest && it.proxy.saw_again(item) => {
                "the program sent the update a second time, so it may take effect twice: turn off \
                 the driver's retries. It answered"
            }
            _ => continue,
        };
        return Ok(Some(format!("{lie} {}", it.session.cite(&told))));
    }
    Ok(None)
}

/// The answer to one read arrives after its timeout, just before the process's next read.
async fn late_answer(it: &mut Candidate<'_>) -> Lie {
    let (one, other) = (it.store().await?, it.store().await?);
    it.proxy.arm(Trick::DelayAnswer, 1);
    let first = it.ask(&it.observation(one)).await?;
    it.proxy.disarm().await;
    let second = it.ask(&it.observation(other)).await?;
    let invented = first.filter(|told| shows(told, one) == Some(false));
    let invented = invented.map(|told| {
        let line = it.session.cite(&told);
        format!("the node's answer to a read never arrived, but the program made one up {line}")
    });
    Ok(invented.or_else(|| it.mix_up(&second?, one)))
}

/// One process's read waits while another's is answered.
async fn overtaking(it: &mut Candidate<'_>) -> Lie {
    let (one, other) = (it.store().await?, it.store().await?);
    it.proxy.arm(Trick::DelayAnswer, 1);
    let first = it.send(0, &it.observation(one))?;
    it.proxy.first_message().await;
    let second = it.wait(it.send(1, &it.observation(other))?).await;
    it.proxy.disarm().await;
    let first = it.wait(first).await;
    let lie = first.and_then(|told| it.mix_up(&told, other));
    Ok(lie.or_else(|| it.mix_up(&second?, one)))
}
