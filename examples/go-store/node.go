// Quorum registers (ABD): each operation queries a majority, then updates a majority.
// With MISTAKE=1, a read that reaches no majority answers from this node's copy.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

type entry struct {
	Key, Value string
	Version    int
}

// The value breaks ties, because concurrent writes can choose the same version.
func (e entry) newerThan(other entry) bool {
	return e.Version > other.Version || e.Version == other.Version && e.Value > other.Value
}

var (
	mistake = os.Getenv("MISTAKE") == "1"
	peers   []string
	client  = http.Client{
		Timeout:   400 * time.Millisecond,
		Transport: &http.Transport{MaxIdleConnsPerHost: 16},
	}
	mutex   sync.Mutex
	entries = map[string]entry{}
	journal *os.File
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func replay(path string) {
	var err error
	journal, err = os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	must(err)
	text, err := io.ReadAll(journal)
	must(err)
	// A kill can tear the last line, which the node then never acknowledged.
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	must(journal.Truncate(int64(len(text))))
	must(journal.Sync())
	for lines := json.NewDecoder(bytes.NewReader(text)); lines.More(); {
		var stored entry
		must(lines.Decode(&stored))
		entries[stored.Key] = stored
	}
}

// merge stores the offer if it is newer, and returns this node's entry. Version 0 only queries.
func merge(offer entry) entry {
	mutex.Lock()
	defer mutex.Unlock()
	if offer.newerThan(entries[offer.Key]) {
		must(json.NewEncoder(journal).Encode(offer))
		must(journal.Sync())
		entries[offer.Key] = offer
	}
	return entries[offer.Key]
}

func ask(peer string, offer entry) *entry {
	body, _ := json.Marshal(offer)
	answer, err := client.Post("http://"+peer, "application/json", bytes.NewReader(body))
	if err != nil {
		return nil
	}
	defer answer.Body.Close()
	var held entry
	if json.NewDecoder(answer.Body).Decode(&held) != nil {
		return nil
	}
	return &held
}

// round offers an entry to all nodes, and returns the newest answer and whether a majority replied.
func round(offer entry) (entry, bool) {
	answers := make(chan *entry, len(peers))
	for _, peer := range peers {
		go func(peer string) { answers <- ask(peer, offer) }(peer)
	}
	newest, missing := merge(offer), (len(peers)+1)/2
	for pending := len(peers); pending > 0 && missing > 0; pending-- {
		if held := <-answers; held != nil {
			missing--
			if held.newerThan(newest) {
				newest = *held
			}
		}
	}
	newest.Key = offer.Key
	return newest, missing == 0
}

func servePeer(answer http.ResponseWriter, request *http.Request) {
	var offer entry
	if err := json.NewDecoder(request.Body).Decode(&offer); err != nil {
		http.Error(answer, err.Error(), http.StatusBadRequest)
		return
	}
	json.NewEncoder(answer).Encode(merge(offer))
}

func serveClient(answer http.ResponseWriter, request *http.Request) {
	key, writing := request.URL.Path, request.Method == http.MethodPut
	newest, reached := round(entry{Key: key})
	if !reached && mistake && !writing {
		io.WriteString(answer, newest.Value)
		return
	}
	if !reached {
		http.Error(answer, "no majority; nothing was written", http.StatusServiceUnavailable)
		return
	}
	if writing {
		newest = entry{key, request.URL.RawQuery, newest.Version + 1}
	}
	// A read also updates a majority, or a later read could miss the write that this one saw.
	if _, reached = round(newest); !reached {
		http.Error(answer, "no majority; the outcome is unknown", http.StatusGatewayTimeout)
		return
	}
	io.WriteString(answer, newest.Value)
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: node IP:PORT IP:PEER-PORT 'PEER PEER...' DATA")
	}
	peers = strings.Fields(os.Args[3])
	replay(os.Args[4] + "/journal")
	go func() { must(http.ListenAndServe(os.Args[2], http.HandlerFunc(servePeer))) }()
	must(http.ListenAndServe(os.Args[1], http.HandlerFunc(serveClient)))
}
