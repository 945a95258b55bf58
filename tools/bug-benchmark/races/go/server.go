// An HTTP server whose sessions and metrics take locks that are unrelated to the races.
// It is built with one other file, which defines readValue and changeValue.
// Values are JSON, and a missing key has the empty string.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
)

var repaired = os.Getenv("REPAIRED") == "true"
var metrics, requestsBySession, requestsByKey counters

type counters struct {
	mutex  sync.Mutex
	values map[string]int
}

func (c *counters) add(name string, amount int) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.values == nil {
		c.values = map[string]int{}
	}
	c.values[name] += amount
}

type change struct{ method, body string }

// applyTo returns the new value. POST appends to a list.
func (c change) applyTo(oldValue string) string {
	switch {
	case c.method == http.MethodDelete:
		return ""
	case c.method == http.MethodPut:
		return c.body
	case oldValue == "":
		return "[" + c.body + "]"
	default:
		return strings.TrimSuffix(oldValue, "]") + "," + c.body + "]"
	}
}

func handle(response http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		http.Error(response, err.Error(), http.StatusBadRequest)
		return
	}
	key := request.URL.Path
	metrics.add("in_flight", 1)
	defer metrics.add("in_flight", -1)
	requestsBySession.add(request.RemoteAddr, 1)
	requestsByKey.add(key, 1)
	metrics.add("bytes_received", len(body))
	metrics.add(request.Method, 1)
	if request.Method != http.MethodGet {
		changeValue(key, change{request.Method, string(body)})
		return
	}
	value := readValue(key)
	if value == "" {
		metrics.add("misses", 1)
		response.WriteHeader(http.StatusNotFound)
	}
	metrics.add("bytes_sent", len(value))
	io.WriteString(response, value)
}

func main() {
	log.Fatal(http.ListenAndServe(":"+os.Getenv("PORT"), http.HandlerFunc(handle)))
}
