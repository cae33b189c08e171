//! A register under turmoil. The mistake: a writer returns once its request is sent.

use std::{cell::RefCell, rc::Rc};
use testimony_checker::models::cell::{Cell, CellInput, CellInput::*, CellOutput, CellOutput::*};
use testimony_checker::{Budget, Verdict, check};
use testimony_history::History;
use turmoil::net::UdpSocket;

fn verdict(mistake: bool) -> Verdict<CellInput, CellOutput> {
    let mut sim = turmoil::Builder::new().rng_seed(1).build();
    sim.host("server", || async {
        let socket = UdpSocket::bind("0.0.0.0:1").await?;
        let mut value = [0];
        loop {
            // A byte replaces the value; an empty message only reads it.
            let (_, client) = socket.recv_from(&mut value).await?;
            socket.send_to(&value, client).await?;
        }
    });
    let shared = Rc::new(RefCell::new(History::builder()));
    for process in 0..3 {
        let history = shared.clone();
        sim.client(format!("client-{process}"), async move {
            for mut value in (1..20).map(|round| [round * 3 + process as u8]) {
                let socket = UdpSocket::bind("0.0.0.0:0").await?;
                let write = history.borrow_mut().invoke(process, Write(i64::from(value[0]).into()));
                socket.send_to(&value, "server:1").await?;
                if !mistake {
                    socket.recv_from(&mut [0]).await?;
                }
                history.borrow_mut().complete(write, Done);
                let read = history.borrow_mut().invoke(process, Read);
                socket.send_to(&[], "server:1").await?;
                socket.recv_from(&mut value).await?;
                history.borrow_mut().complete(read, Value(i64::from(value[0]).into()));
            }
            Ok(())
        });
    }
    sim.run().unwrap();
    check(&Cell::new(0.into()), &shared.take().finish(), &Budget::for_tests()).verdict
}

#[test]
fn only_the_mistake_is_illegal() {
    assert!(matches!(verdict(false), Verdict::Linearizable(_)));
    assert!(matches!(verdict(true), Verdict::Illegal(_)));
}
