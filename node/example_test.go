package node_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/model/data"
	"choir.example/node"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// This example enrols a node with a token and imports its private rows. Calling Run would then make
// the node participate in rounds.
func Example() {
	dir, err := os.MkdirTemp("", "choir")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, quiet := context.Background(), slog.New(slog.DiscardHandler)

	// In a deployment the coordinators run elsewhere, and `choir token create` creates the token.
	network := federation.NewMemoryNetwork()
	site := federation.FederationConfig{Dir: filepath.Join(dir, "site"), Cluster: "shop",
		Coordinators: 1, Heartbeat: 50 * time.Millisecond, Network: network, Log: quiet}
	f, err := federation.Start(ctx, site)
	if err != nil {
		log.Fatal(err)
	}
	defer f.Close()
	reply, err := f.Operator().CreateToken(ctx, &choirv1.CreateTokenRequest{LifetimeMs: 3_600_000})
	if err != nil {
		log.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		log.Fatal(err)
	}

	config := node.DefaultConfig()
	config.Name, config.Dir = "till-7", filepath.Join(dir, "till-7")
	deps := node.Deps{Log: quiet, Dial: network.Dialer("till-7"), Now: time.Now, Rand: rand.Reader}
	if err := node.Enrol(ctx, config, deps, token); err != nil {
		log.Fatal(err)
	}
	n, err := node.New(config, deps)
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()

	schema, err := data.ParseSchema([]byte(`{"name": "visits", "unit": "visit", "label": "bought",
		"columns": [
			{"name": "pages", "kind": "numeric", "max": 100, "required": true},
			{"name": "bought", "kind": "boolean", "required": true}]}`))
	if err != nil {
		log.Fatal(err)
	}
	if err := n.Store().SetSchema(schema); err != nil {
		log.Fatal(err)
	}
	file := strings.NewReader("pages,bought\n3,no\n14,yes\n")
	done, err := n.Store().Import(ctx, file, node.Source{Name: "visits.csv"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(done.Added, "rows imported")
	// Output: 2 rows imported
}
