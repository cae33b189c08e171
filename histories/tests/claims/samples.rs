//! Histories in the formats of other tools: our samples, and what those tools recorded.

use std::path::Path;

use testimony_history::{Format, Kind, Model, Outcome, ReadOptions, read};

#[test]
fn recorded_histories_are_read_and_paired() {
    for folder in prerequisites::history_folders() {
        read_and_pair(&folder);
    }
}

fn read_and_pair(folder: &Path) {
    let table = std::fs::read_to_string(folder.join("VERDICTS.tsv")).expect("it has a list");
    let mut files = 0;
    for line in table.lines().skip(1) {
        let [file, model, initial, _verdict] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{line}");
        };
        let bytes = std::fs::read(folder.join(file)).expect(file);
        let recording =
            read(&bytes, &ReadOptions::default()).unwrap_or_else(|error| panic!("{file}: {error}"));
        let model = Model::from_name(model).expect(model);
        let (history, warnings) = recording
            .history(model)
            .unwrap_or_else(|error| panic!("{file}: {error}"));
        assert_eq!(warnings, [], "{file}");
        let invocations = recording
            .events
            .iter()
            .filter(|event| event.kind == Kind::Invoke);
        assert_eq!(history.operations().len(), invocations.count(), "{file}");
        assert!(
            history
                .operations()
                .iter()
                .any(|op| matches!(op.outcome, Outcome::Completed(_)))
        );
        assert!(
            recording.header.model.is_none_or(|told| told == model),
            "{file}"
        );
        let told = recording
            .header
            .initial
            .as_ref()
            .map_or("null".to_owned(), |initial| initial.to_string());
        assert_eq!(told, initial, "{file}");
        let format = Format::detect(&bytes, &ReadOptions::default());
        let expected = match file.split('/').next() {
            Some("porcupine-etcd") => Format::PorcupineLog,
            Some("porcupine-kv") => Format::PorcupineKv,
            _ => Format::Edn,
        };
        assert_eq!(format, expected, "{file}");
        files += 1;
    }
    assert!(files > 0, "{} lists no file", folder.display());
}
