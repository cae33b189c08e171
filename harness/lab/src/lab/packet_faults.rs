//! The faults of links in a network that carries real packets, each verified with probes.

mod cut;
mod network;
mod shape;

use std::sync::Arc;

use futures_util::future::try_join_all;

use super::injection::Prepared;
use super::verification::prefix_error;
use crate::link::LinkFault;
use cut::PacketCut;
pub(crate) use network::{PacketLinks, PacketNetwork};
use shape::PacketShape;

/// Prepares an injection that drops all packets on the fault's links.
pub(crate) fn cut(links: Arc<PacketLinks<impl PacketNetwork>>, fault: Arc<LinkFault>) -> Prepared {
    Prepared::lasting(PacketCut::new(links, fault))
}

/// Prepares an injection that delays, throttles, loses or damages packets on the fault's links.
pub(crate) fn shape(
    links: Arc<PacketLinks<impl PacketNetwork>>,
    fault: Arc<LinkFault>,
) -> Prepared {
    Prepared::lasting(PacketShape::new(links, fault))
}

/// Resets the connections over the fault's links. Without a connection it fails.
pub(crate) fn reset(
    links: Arc<PacketLinks<impl PacketNetwork>>,
    fault: Arc<LinkFault>,
) -> Prepared {
    Prepared::instant(async move {
        let net = &links.net;
        let resets = fault.links.iter();
        let resets =
            resets.map(|link| async move { net.reset(link).await.map_err(prefix_error(link)) });
        match try_join_all(resets).await?.into_iter().sum::<usize>() {
            0 => Err("there was no connection to drop".to_owned()),
            ends => Ok(Some(format!("{ends} ends of connections dropped"))),
        }
    })
}
