// Registers in files, behind a cache that reads fill and writes invalidate.
// With MISTAKE=1, a read fills the cache even if a write has overtaken it.
package main

import (
	"errors"
	"log"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
)

var (
	mistake = os.Getenv("MISTAKE") == "1"
	mutex   sync.Mutex
	cache   = map[string][]byte{}
	writes  int
)

func read(file string) ([]byte, error) {
	mutex.Lock()
	value, cached := cache[file]
	writesBefore := writes
	mutex.Unlock()
	if cached {
		return value, nil
	}
	// A miss reads without the mutex, so that hits do not wait for it.
	value, err := os.ReadFile(file)
	mutex.Lock()
	defer mutex.Unlock()
	if err == nil && (writes == writesBefore || mistake) {
		cache[file] = value
	}
	return value, err
}

func write(file string, value []byte) error {
	mutex.Lock()
	defer mutex.Unlock()
	writes++
	delete(cache, file)
	if err := os.WriteFile(file+".new", value, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

func serve(answer http.ResponseWriter, request *http.Request) {
	file := filepath.Join(os.Args[2], url.PathEscape(request.URL.Path))
	var value []byte
	var err error
	if request.Method == http.MethodPut {
		err = write(file, []byte(request.URL.RawQuery))
	} else {
		value, err = read(file)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		answer.WriteHeader(http.StatusNotFound)
	case err != nil:
		http.Error(answer, err.Error(), http.StatusInternalServerError)
	default:
		answer.Write(value)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: node IP:PORT DATA")
	}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(serve)))
}
