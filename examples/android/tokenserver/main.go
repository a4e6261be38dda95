// Tokenserver is the part of a shop's server that gives each installation of the app an enrolment
// token. It does not authenticate callers, so run it behind the shop's HTTPS proxy and login.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"time"
)

func main() {
	choir := flag.String("choir", "choir", "the choir binary")
	context := flag.String("context", "", "directory with the credential that issues device tokens")
	address := flag.String("listen", "127.0.0.1:8090", "address to listen on")
	flag.Parse()
	if *context == "" {
		log.Fatal("-context is required")
	}

	routes := http.NewServeMux()
	routes.HandleFunc("POST /choir/token", func(w http.ResponseWriter, r *http.Request) {
		create := exec.CommandContext(r.Context(), *choir, "token", "create", "--role", "device",
			"--expiry", "10m", "--context", *context)
		create.Stderr = os.Stderr
		token, err := create.Output()
		if err != nil {
			log.Printf("create token: %v", err)
			http.Error(w, "no token is available", http.StatusServiceUnavailable)
			return
		}
		w.Write(token)
	})

	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("http://%s/choir/token\n", listener.Addr())
	server := http.Server{Handler: routes, ReadHeaderTimeout: 10 * time.Second}
	log.Fatal(server.Serve(listener))
}
