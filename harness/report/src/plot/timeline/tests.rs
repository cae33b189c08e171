//! The drawing keeps the order that its caption claims.

use proptest::collection::vec;
use testimony_core::{Answer, Call, Function, Operation, Origin, Outcome};

use super::timeline;
use crate::plot::canvas::sheet::Sheet;
use crate::scene::fault_span::FaultSpan;
use crate::scene::{Scene, Shown};

/// A scene with one process for each read. Reads and faults are given as `(from, to)`.
fn scene(reads: &[(u64, u64)], faults: &[(u64, u64)]) -> Scene {
    let origin = |time| Origin {
        time: Some(time),
        ..Origin::default()
    };
    let read = |(process, &(from, to)): (u64, &(u64, u64))| {
        Shown::of(&Operation {
            process,
            input: Call {
                f: Function::Read,
                key: None,
                value: None,
            },
            outcome: Outcome::Completed(Answer::default()),
            called: u32::try_from(from).unwrap(),
            returned: u32::try_from(to).ok(),
            after: None,
            call: origin(from),
            end: Some(origin(to)),
        })
    };
    let band = |&(from, to): &(u64, u64)| FaultSpan {
        from,
        to,
        label: "kill".to_owned(),
        verified: true,
        title: String::new(),
    };
    Scene {
        operations: (0..).zip(reads).map(read).collect(),
        faults: faults.iter().map(band).collect(),
        ..Scene::default()
    }
}

/// The left and right edges of the rectangles of a class, in the order in which they are drawn.
fn edges(svg: &str, class: &str) -> Vec<f64> {
    let number = |tag: &str, name: &str| -> f64 {
        let (_, value) = tag.split_once(&format!(" {name}=\"")).unwrap();
        value.split('"').next().unwrap().parse().unwrap()
    };
    let start = format!("<rect class=\"{class}");
    let both = |tag| [number(tag, "x"), number(tag, "x") + number(tag, "width")];
    svg.split(&start).skip(1).flat_map(both).collect()
}

proptest::proptest! {
    #[test]
    fn what_happened_earlier_is_drawn_further_left(
        reads in vec((300..600_u64, 1..90_u64), 1..5),
        faults in vec((0..900_u64, 0..300_u64), 0..4),
    ) {
        let spans = |all: Vec<(u64, u64)>| {
            Vec::from_iter(all.into_iter().map(|(from, length)| (from, from + length)))
        };
        let reads = spans(reads);
        let faults = spans(faults);
        let svg = timeline(Sheet::Wide, &scene(&reads, &faults)).unwrap().into_string();
        let times = reads.iter().chain(&faults).flat_map(|&(from, to)| [from, to]);
        let drawn = Vec::from_iter(times.zip([edges(&svg, "bar"), edges(&svg, "shade")].concat()));
        assert_eq!(drawn.len(), 2 * (reads.len() + faults.len()));
        for (earlier, left) in &drawn {
            for (later, right) in drawn.iter().filter(|(time, _)| time > earlier) {
                assert!(left < right, "{earlier} is at {left}, and {later} at {right}");
            }
        }
    }
}
