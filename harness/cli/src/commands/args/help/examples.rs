//! The examples at the end of `--help`. A test parses each of them.

pub(crate) const PROGRAM: &str = "Examples:
  testimony run --target raft             # test the bundled Raft cluster
  testimony run --bug local-reads --open  # find a planted bug, and open the report
  testimony check history.jsonl           # check a recorded history
  testimony init                          # write a scenario for your own system
  testimony manual tutorial               # a first test of your own server

Exit codes: 0 pass, 1 violation, 2 usage error or unreadable input, 3 undecided, 4 broken run \
(the harness failed, or nothing was tested).";

pub(crate) const RUN: &str = "Examples:
  testimony run --target raft --time 10s
  testimony run scenario.toml --seeds 20 --jobs 4 --junit junit.xml
  testimony run --target etcd --nemesis kill-leader,halves
  testimony run scenario.toml --lab virtual --interleavings 0..50
  testimony run --lab maelstrom -- ./node.py

More: testimony manual report, labs, faults, workloads or scenario-keys";

pub(crate) const HUNT: &str = "Examples:
  testimony hunt scenario.toml --for 10m
  testimony hunt --bug commit-earlier-term --no-audit
  testimony hunt --target multi-paxos --seeds 1000 --keep-going

More: testimony manual hunt, nightly or triggers";

pub(crate) const MERGE: &str = "Examples:
  testimony merge part-1.json part-2.json
  testimony merge downloaded-shards --out campaign

More: testimony manual campaigns";

pub(crate) const CAMPAIGN: &str = "Examples:
  testimony campaign --on kubernetes --image my-system --shards 100 -- hunt scenario.toml --for 1h
  testimony campaign --on slurm --shards 10 --print -- run scenario.toml --seeds 1000
  testimony campaign --attach runs/campaign-20260101t120000z-4711

More: testimony manual campaigns";

pub(crate) const CHECK: &str = "Examples:
  testimony check history.jsonl
  testimony check --model cas-register --html why.html --open history.edn
  testimony check runs/latest --key k4
  testimony check --follow --until-quiet 10s history.jsonl
  testimony check --level snapshot-isolation transactions.edn

More: testimony manual histories, properties or transactions";

pub(crate) const REPLAY: &str = "Examples:
  testimony replay runs/latest --until-violation 5
  testimony replay runs/latest --interleavings 0..200
  testimony replay runs/latest --stop-at finding

More: testimony manual fixing or virtual";

pub(crate) const SHRINK: &str = "Examples:
  testimony shrink history.jsonl --output small.jsonl
  testimony shrink runs/latest --within 30s";

pub(crate) const CONFIRM: &str = "Examples:
  testimony confirm runs/latest
  testimony confirm runs/latest --fixed

More: testimony manual fixing";

pub(crate) const BISECT: &str = "Examples:
  testimony bisect runs/latest v1.2..HEAD --build make

More: testimony manual fixing";

pub(crate) const KEEP: &str = "Examples:
  testimony keep runs/latest

More: testimony manual fixing";

pub(crate) const PACK: &str = "Examples:
  testimony pack runs/latest --output red.tar.gz
  testimony replay red.tar.gz

More: testimony manual fixing";

pub(crate) const REPORT: &str = "Examples:
  testimony report runs/latest --open
  testimony report runs/latest --verbose --time-limit 10m

More: testimony manual report";

pub(crate) const CONVERT: &str = "Examples:
  testimony convert history.edn history.jsonl
  testimony convert runs/latest operations.csv

More: testimony manual history-format";

pub(crate) const INIT: &str = "Examples:
  testimony init
  testimony init --from compose.yaml
  testimony init ci/scenario.toml --target external

More: testimony manual your-system";

pub(crate) const CLIENT: &str = "Examples:
  testimony client --check scenario.toml
  testimony client --check -- python3 client.py

More: testimony manual clients";

pub(crate) const MAELSTROM: &str = "Examples:
  testimony maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
  testimony maelstrom test -w broadcast --bin ./node --rate 100 --nemesis partition

More: testimony manual maelstrom";

pub(crate) const MANUAL: &str = "Examples:
  testimony manual your-system | less";

pub(crate) const COMPLETIONS: &str = "Examples:
  testimony completions bash > ~/.local/share/bash-completion/completions/testimony
  testimony completions zsh > ~/.zfunc/_testimony
  testimony completions fish > ~/.config/fish/completions/testimony.fish";

pub(crate) const MAN: &str = "Examples:
  testimony man | man -l -
  testimony man --out ~/.local/share/man/man1";
