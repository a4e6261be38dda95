package node

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

func TestPortInUse(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p, dir := newTestFederation(t, "test"), t.TempDir()
	_ = p.node(dir, nil, "c1").Close()
	cfg := configIn(dir)
	cfg.HTTP = l.Addr().String()
	_, err = New(cfg, p.deps())
	nodetest.WantError(t, err, "listen for predictions on "+cfg.HTTP, "is the port in use?")
	cfg.HTTP = ""
	n, err := New(cfg, p.deps()) // the failed start has released the store
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// A stopped node has closed its port, and closing the node again is not an error.
func TestServerEndsWithTheNode(t *testing.T) {
	// This test is not parallel, because it closes the connections of http.DefaultClient.
	p := newTestFederation(t, "test")
	n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.HTTP = "127.0.0.1:0" }, "c1")
	address := n.Address()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	resp, err := http.Get("http://" + address + "/v2/health/live")
	if err != nil || resp.StatusCode != 200 {
		t.Errorf("live: %v, %v", resp, err)
	} else {
		resp.Body.Close()
	}
	http.DefaultClient.CloseIdleConnections()
	cancel()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(tier.Timeout):
		t.Fatal("the node does not stop")
	}
	if err := n.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("the port was not given back: %v", err)
	}
	_ = l.Close()
}

// predict requests two predictions of the model "toy" from a running node, and returns their id.
func predict(t *testing.T, n *Node) (id string) {
	t.Helper()
	resp, err := http.Post("http://"+n.Address()+"/v2/models/toy/infer", "application/json",
		strings.NewReader(nodetest.Request))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var reply struct{ Parameters map[string]string }
	if err := json.NewDecoder(resp.Body).Decode(&reply); err != nil || resp.StatusCode != 200 {
		t.Fatalf("%s, %v", resp.Status, err)
	}
	return reply.Parameters["prediction_id"]
}
