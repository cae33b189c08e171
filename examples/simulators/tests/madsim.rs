//! A register under madsim. The mistake: a writer returns once its request is sent.

use madsim::{net::Endpoint, runtime::Runtime};
use std::sync::{Arc, Mutex};
use testimony_checker::models::cell::{Cell, CellInput, CellInput::*, CellOutput, CellOutput::*};
use testimony_checker::{Budget, Verdict, check};
use testimony_history::History;

fn verdict(mistake: bool) -> Verdict<CellInput, CellOutput> {
    let sim = Runtime::with_seed_and_config(1, Default::default());
    let node = |number: u64| sim.create_node().ip([10, 0, 0, number as u8].into()).build();
    node(9).spawn(async {
        let socket = Endpoint::bind("10.0.0.9:1").await.unwrap();
        let mut value = [0];
        // A byte replaces the value; an empty message only reads it.
        while let Ok((_, client)) = socket.recv_from(0, &mut value).await {
            socket.send_to(client, 0, &value).await.unwrap();
        }
    });
    let shared = Arc::new(Mutex::new(History::builder()));
    let clients = [1, 2, 3].map(|process| (process, shared.clone())).map(|(process, shared)| {
        node(process).spawn(async move {
            let socket = Endpoint::bind("0.0.0.0:1").await?;
            let history = || shared.lock().unwrap();
            for mut value in (1..20).map(|round| [round * 3 + process as u8]) {
                let write = history().invoke(process, Write(i64::from(value[0]).into()));
                socket.send_to("10.0.0.9:1", 0, &value).await?;
                if !mistake {
                    socket.recv_from(0, &mut [0]).await?;
                }
                history().complete(write, Done);
                let read = history().invoke(process, Read);
                socket.send_to("10.0.0.9:1", 0, &[]).await?;
                socket.recv_from(0, &mut value).await?;
                history().complete(read, Value(i64::from(value[0]).into()));
            }
            std::io::Result::Ok(())
        })
    });
    clients.into_iter().for_each(|client| sim.block_on(client).unwrap().unwrap());
    let history = std::mem::take(&mut *shared.lock().unwrap()).finish();
    check(&Cell::new(0.into()), &history, &Budget::for_tests()).verdict
}

#[test]
fn only_the_mistake_is_illegal() {
    assert!(matches!(verdict(false), Verdict::Linearizable(_)));
    assert!(matches!(verdict(true), Verdict::Illegal(_)));
}
