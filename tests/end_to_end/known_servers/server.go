// A store of sets whose behavior is known. Usage: server BEHAVIOR IP
package main

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"sync"
)

func main() {
	behavior, ip := os.Args[1], os.Args[2]
	var mutex sync.Mutex
	sets := map[string][]json.RawMessage{}
	text, _ := os.ReadFile("journal")
	for _, line := range strings.Split(string(text), "\n") {
		if key, value, found := strings.Cut(line, " "); found {
			sets[key] = append(sets[key], json.RawMessage(value))
		}
	}
	journal, _ := os.OpenFile("journal", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	requests := 0
	http.ListenAndServe(ip+":8000", http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		var value json.RawMessage
		err := json.NewDecoder(request.Body).Decode(&value)
		mutex.Lock()
		defer mutex.Unlock()
		if requests++; requests == 60 && behavior == "panic" && len(text) == 0 {
			go panic("about to crash")
		}
		key := request.URL.Path
		if request.Method == "GET" {
			json.NewEncoder(response).Encode(sets[key])
		} else if err == nil {
			sets[key] = append(sets[key], value)
			if behavior != "memory" {
				journal.WriteString(key + " " + string(value) + "\n")
			}
		}
	}))
}
