// Wraps the library hashicorp/raft in an HTTP server: node ID HTTP RAFT DATA [bootstrap].
package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb"
)

type store struct{ sync.Map }

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (s *store) Restore(io.ReadCloser) error         { return nil }
func (s *store) Apply(entry *raft.Log) any {
	key, value, isWrite := strings.Cut(string(entry.Data), "=")
	if isWrite {
		s.Store(key, value)
	}
	found, _ := s.LoadOrStore(key, "")
	return found
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	config, values := raft.DefaultConfig(), &store{}
	config.LocalID, config.ShutdownOnRemove = raft.ServerID(os.Args[1]), false
	config.HeartbeatTimeout, config.ElectionTimeout = time.Second/2, time.Second/2
	log := must(boltdb.NewBoltStore(os.Args[4] + "/log"))
	peers := must(raft.NewTCPTransport(os.Args[3], nil, 3, time.Second, os.Stderr))
	node := must(raft.NewRaft(config, values, log, log, raft.NewDiscardSnapshotStore(), peers))
	if self := []raft.Server{{ID: config.LocalID, Address: peers.LocalAddr()}}; len(os.Args) > 5 {
		must(0, node.BootstrapCluster(raft.Configuration{Servers: self}).Error())
	}
	// A panic in a handler closes the connection, which leaves the outcome unknown.
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		id, address, _ := strings.Cut(r.URL.RawQuery, "=")
		switch path := r.URL.Path; {
		case path == "/status":
			members := node.GetConfiguration().Configuration()
			fmt.Fprintf(w, `{"role": "%v", "members": "%v"}`, node.State(), members)
		case path == "/get" && os.Getenv("MISTAKE") == "1": // The local copy may be behind.
			fmt.Fprint(w, values.Apply(&raft.Log{Data: []byte(id)}))
		case node.State() != raft.Leader:
			w.WriteHeader(http.StatusMisdirectedRequest)
		case path == "/join":
			must(0, node.AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, 0).Error())
		case path == "/leave":
			must(0, node.RemoveServer(raft.ServerID(id), 0, 0).Error())
		default:
			applied := node.Apply([]byte(r.URL.RawQuery), time.Second)
			fmt.Fprint(w, must(applied, applied.Error()).Response())
		}
	})
	panic(http.ListenAndServe(os.Args[2], nil))
}
