// A store whose first node keeps a journal. The second forwards calls to it, and copies its state.
// Each mistake shows once a node has restarted.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

var (
	mistake = "none"
	primary string // The address of n1, except on n1 itself.
	journal *os.File
	values  = map[string]string{}
	lock    sync.Mutex
	client  = http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func recoverFrom(folder string) {
	text, err := os.ReadFile(folder + "/journal")
	if err != nil {
		mistake = "none"
	}
	whole := string(text[:strings.LastIndex(string(text), "\n")+1])
	for _, record := range strings.Fields(whole) {
		if key, value, _ := strings.Cut(record, "="); mistake != "forgets" {
			values[key] = value
		}
	}
	journal, err = os.OpenFile(folder+"/journal", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	must(err)
	must(journal.Truncate(int64(len(whole))))
	must(journal.Sync())
	parent, err := os.Open(folder)
	must(err)
	must(parent.Sync())
}

func execute(key, value string) (int, string) {
	lock.Lock()
	defer lock.Unlock()
	if key == "state" {
		state, _ := json.Marshal(values)
		return 200, string(state)
	}
	if value != "" {
		_, err := fmt.Fprintf(journal, "%s=%s\n", key, value)
		must(err)
		must(journal.Sync())
		values[key] = value
	}
	if values[key] == "" {
		return 404, ""
	}
	return 200, values[key]
}

func forward(key, value string) (int, string) {
	response, err := client.Post("http://"+primary+"/"+key+"?"+value, "", nil)
	if err != nil {
		return 504, ""
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return 504, ""
	}
	return response.StatusCode, string(body)
}

func copyState() {
	for ; primary != "" && mistake != "lags"; time.Sleep(500 * time.Millisecond) {
		_, state := forward("state", "")
		lock.Lock()
		_ = json.Unmarshal([]byte(state), &values)
		lock.Unlock()
	}
}

func serve(out http.ResponseWriter, request *http.Request) {
	key, value := request.URL.Path[1:], request.URL.RawQuery
	status, answer := 503, ""
	switch {
	case mistake == "exits" && value != "":
		os.Exit(3)
	case mistake == "refuses":
	case primary == "" || key == "state":
		status, answer = execute(key, value)
	default:
		status, answer = forward(key, value)
	}
	out.WriteHeader(status)
	_, _ = io.WriteString(out, answer)
}

// The arguments are the addresses for clients and for the peer, the peer, and the data folder.
func main() {
	if strings.HasPrefix(os.Args[3], "n1=") {
		primary = os.Args[3][3:]
	}
	recoverFrom(os.Args[4])
	go copyState()
	go func() { must(http.ListenAndServe(os.Args[2], http.HandlerFunc(serve))) }()
	must(http.ListenAndServe(os.Args[1], http.HandlerFunc(serve)))
}
