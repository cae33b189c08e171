// The standard library's HTTP server and client, as drive.py describes them.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
)

func capitals(writer http.ResponseWriter, request *http.Request) {
	body, _ := io.ReadAll(request.Body)
	writer.Write(bytes.ToUpper(body))
}

func post(url string, body []byte) {
	response, err := http.Post(url, "text/plain", bytes.NewReader(body))
	if err != nil {
		fmt.Println("refused")
		return
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	fmt.Printf("%d %.8s\n", len(answer), answer)
}

func main() {
	if os.Args[1] == "serve" {
		log.Fatal(http.ListenAndServe(":"+os.Args[2], http.HandlerFunc(capitals)))
	}
	body, _ := os.ReadFile("body")
	for _, url := range os.Args[2:] {
		post(url, body)
		post(url, body)
	}
}
