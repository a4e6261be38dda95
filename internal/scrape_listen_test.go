package internal_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"choir.example/internal/telemetry/scrape"
)

const token = "a token that only tests know"

// file writes a temporary file and returns its path.
func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serving starts a server that stops when the test ends.
func serving(t *testing.T, c scrape.Config) *scrape.Server {
	t.Helper()
	r := prometheus.NewRegistry()
	scrape.RegisterProcess(r, "v1.2.3")
	scrape.RegisterDisk(r, "choir_test", t.TempDir())
	s, err := scrape.Listen(c, r, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return s
}

func ask(t *testing.T, client *http.Client, url, authorization string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	reply, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	b, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply.StatusCode, string(b)
}

// Callers with the token get the metrics and nothing else; others get nothing.
func TestTokenOpensMetrics(t *testing.T) {
	s := serving(t, scrape.Config{Listen: "127.0.0.1:0", TokenFile: file(t, "token", token+"\n")})
	for _, c := range []struct {
		path, authorization string
		code                int
	}{
		{"/metrics", "Bearer " + token, 200},
		{"/metrics", "", 401},
		{"/metrics", "Bearer ", 401},
		{"/metrics", "Bearer " + token + "x", 401},
		{"/metrics", "Bearer " + token[1:], 401},
		{"/metrics", "Basic " + token, 401},
		{"/readyz", "", 401},
		{"/readyz", "Bearer " + token, 404},
	} {
		code, body := ask(t, http.DefaultClient, "http://"+s.Address()+c.path, c.authorization)
		if code != c.code || strings.Contains(body, "choir_") != (c.code == 200) {
			t.Errorf("%s with %q: %d, want %d\n%.300s", c.path, c.authorization, code, c.code, body)
		}
		if c.code != 200 {
			continue
		}
		for _, want := range []string{`choir_build_info{goversion="go`, `version="v1.2.3"} 1`,
			"\ngo_goroutines ", "\nchoir_test_disk_bytes ", "\nchoir_test_disk_free_bytes "} {
			if !strings.Contains(body, want) {
				t.Errorf("no %q in\n%s", want, body)
			}
		}
	}
}

func TestMetricsOverTLS(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	s := serving(t, scrape.Config{
		Listen: "127.0.0.1:0", TokenFile: file(t, "token", token),
		Certificate: file(t, "server.crt", certificate),
		Key: file(t, "server.key",
			string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))),
	})
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(certificate))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool},
		DisableKeepAlives: true}}
	if code, body := ask(t, client, "https://"+s.Address()+"/metrics", "Bearer "+token); code != 200 ||
		!strings.Contains(body, "choir_build_info") {
		t.Errorf("%d %.300s", code, body)
	}
}

func TestConfigIsRefused(t *testing.T) {
	full := scrape.Config{Listen: "0.0.0.0:9301", TokenFile: "token"}
	if err := (scrape.Config{}).Check(); err != nil {
		t.Errorf("none: %v", err)
	}
	if err := full.Check(); err != nil {
		t.Errorf("%+v: %v", full, err)
	}
	for want, change := range map[string]func(*scrape.Config){
		"Metrics: Listen is missing":                   func(c *scrape.Config) { c.Listen = "" },
		"Metrics: Listen is 9301; expected host:port":  func(c *scrape.Config) { c.Listen = "9301" },
		"Metrics: Listen is :http; expected host:port": func(c *scrape.Config) { c.Listen = ":http" },
		"Metrics: TokenFile is missing: a bearer token is required because " +
			"other machines can reach " +
			"0.0.0.0:93": func(c *scrape.Config) { c.TokenFile = "" },
		"Metrics: Certificate and key must be set " +
			"together": func(c *scrape.Config) { c.Key = "server.key" },
	} {
		c := full
		change(&c)
		if err := c.Check(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%+v: %v, want %s", c, err, want)
		}
	}
	short := scrape.Config{Listen: "127.0.0.1:0", TokenFile: file(t, "token", "1234\n")}
	if _, err := scrape.Listen(short, prometheus.NewRegistry(), os.ReadFile); err == nil ||
		!strings.Contains(err.Error(), "has 4 characters; expected at least 16") {
		t.Errorf("a short token: %v", err)
	}
}
