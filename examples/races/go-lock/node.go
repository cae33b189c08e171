// A store of registers and counters. With MISTAKE=1, its compare-and-set releases the lock between
// the comparison and the update, and its addition takes no lock at all.
package main

import (
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
)

var (
	hasMistake = os.Getenv("MISTAKE") == "1"
	lock       sync.Mutex
	values     = map[string]string{}
	counters   = map[string]*int{}
)

func read(key string) (string, bool) {
	lock.Lock()
	defer lock.Unlock()
	value, found := values[key]
	return value, found
}

func write(key string, value string) {
	lock.Lock()
	defer lock.Unlock()
	values[key] = value
}

func compareAndSet(key string, old string, value string) bool {
	if hasMistake {
		if current, _ := read(key); current != old {
			return false
		}
		write(key, value)
		return true
	}
	lock.Lock()
	defer lock.Unlock()
	if values[key] != old {
		return false
	}
	values[key] = value
	return true
}

func counterOf(key string) *int {
	lock.Lock()
	defer lock.Unlock()
	if counters[key] == nil {
		counters[key] = new(int)
	}
	return counters[key]
}

func add(counter *int, amount int) {
	if !hasMistake {
		lock.Lock()
		defer lock.Unlock()
	}
	*counter += amount
}

func count(counter *int) int {
	lock.Lock()
	defer lock.Unlock()
	return *counter
}

func serve(answer http.ResponseWriter, request *http.Request) {
	words := strings.Split(request.URL.Path, "/")[1:]
	switch {
	case words[0] == "write" && len(words) == 3:
		write(words[1], words[2])
	case words[0] == "cas" && len(words) == 4:
		if !compareAndSet(words[1], words[2], words[3]) {
			answer.WriteHeader(http.StatusConflict)
		}
	case words[0] == "add" && len(words) == 3:
		amount, _ := strconv.Atoi(words[2])
		add(counterOf(words[1]), amount)
	case words[0] == "count" && len(words) == 2:
		io.WriteString(answer, strconv.Itoa(count(counterOf(words[1]))))
	default:
		value, found := read(words[len(words)-1])
		if !found {
			answer.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(answer, value)
	}
}

func main() {
	log.Fatal(http.ListenAndServe(net.JoinHostPort(os.Args[1], os.Args[2]), http.HandlerFunc(serve)))
}
