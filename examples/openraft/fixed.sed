# Moves the adapter to the release 0.10.0-alpha.37 and its API.
s/alpha\.[0-9][0-9]/alpha.37/
s/, SnapshotData = Store//
s/SnapshotOf<C>/SnapshotOf<C, Store>/g
/^impl Raft\(SnapshotBuilder\|StateMachine\|NetworkV2\)</a\    type SnapshotData = Store;
/fn begin_receiving_snapshot/,+2d
/fn transfer_leader/,+2{s/Rpc<()>/Rpc<TransferLeaderResponse<C>>/;s/Ok(())/Ok(Ok(()))/}
# The fix of 2080 is off by default. This is the shortest interval that openraft accepts.
/\.\.Config::default/i\            quorum_loss_probe_interval: Some(600),
