package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/console"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Nodes and commands use the proxy set in the environment, and report it if the proxy rejects them.
func TestBehindAProxy(t *testing.T) {
	asked := make(chan string, 10)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Method + " " + r.Host
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	for _, key := range []string{"https_proxy", "NO_PROXY", "no_proxy"} {
		t.Setenv(key, "")
	}
	t.Setenv("HTTPS_PROXY", proxy.URL)
	const address = "c1.example:7101"
	dir := operatorContext(t, address)
	f, err := client.ContextFlag{Context: dir}.Open(&cli.Terminal{Out: io.Discard, Err: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	_, command := f.Operators().GetStatus(t.Context(), &choirv1.StatusRequest{})
	_, node := daemon.DialViaProxy(t.Context(), address)
	for who, err := range map[string]error{"a command": command, "a node": node,
		"the console": console.New(f).Check(t.Context())} {
		if err == nil || !strings.Contains(err.Error(), "the proxy requires a user name and password") {
			t.Errorf("%s: %v", who, err)
		}
		if got := <-asked; got != "CONNECT "+address {
			t.Errorf("the proxy got %s", got)
		}
	}
}

// operatorContext writes an operator's context for a federation with one coordinator.
func operatorContext(t *testing.T, address string) string {
	t.Helper()
	dir := t.TempDir()
	root, err := seal.NewRoot("shop", time.Now(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key, err := seal.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	chain, err := root.Certify(seal.RoleOperator, "ada", key.Public().(ed25519.PublicKey), time.Now(),
		time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := client.SaveCredential(dir, seal.RoleOperator,
		&seal.Credential{Chain: chain, Key: key}); err != nil {
		t.Fatal(err)
	}
	if err := client.Save(dir, client.ContextFile{Cluster: "shop", Root: root.Fingerprint(),
		Addresses: []string{address}}, seal.LineageFrom(root.Certificate())); err != nil {
		t.Fatal(err)
	}
	return dir
}
