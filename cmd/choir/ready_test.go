package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A probe's exit code shows whether a daemon is ready. If it is not, the output gives the reason.
func TestReadyProbe(t *testing.T) {
	t.Parallel()
	var code int
	var body string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/readyz":
			w.WriteHeader(code)
		case "/healthz":
			w.WriteHeader(http.StatusOK)
		default:
			t.Errorf("asked for %s", r.URL.Path)
		}
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	health := strings.TrimPrefix(server.URL, "http://")
	gone := httptest.NewServer(nil)
	away := strings.TrimPrefix(gone.URL, "http://")
	gone.Close()
	for _, kind := range []string{"coordinator", "node"} {
		for _, c := range []struct {
			health     string
			code       int
			body       string
			exit       int
			said, hint string
		}{
			{health, 200, "ok\n", 0, kind + " x1 is ready", ""},
			{health, 503, "no leader is known\n", 1, kind + " x1 is not ready: no leader is known\n", ""},
			{health, 503, `{"error":"the store is damaged"}`, 1,
				kind + " x1 is not ready: the store is damaged\n", ""},
			{away, 0, "", 1, kind + " x1 is not responding: ", ""},
			{"", 0, "", 1, kind + " x1 has no health address", "hint: set health in the configuration"},
		} {
			code, body = c.code, c.body
			text := fmt.Sprintf("name: x1\ndir: x1\nhealth: %q\n", c.health)
			if kind == "coordinator" {
				text += "address: 127.0.0.1:7101\ncluster: shop\n"
			}
			out, errs, exit := choir(t, kind, "ready", "--config", written(t, "x1.yaml", text))
			if said := out + errs; exit != c.exit || !strings.Contains(said, c.said) ||
				!strings.Contains(said, c.hint) {
				t.Errorf("%s, %d %q: exit code %d, %q", kind, c.code, c.body, exit, said)
			}
			out, errs, exit = choir(t, kind, "ready", "--alive", "--config", written(t, "x1.yaml", text))
			if answers := c.code != 0; (exit == 0) != answers || answers && out != kind+" x1 is alive\n" {
				t.Errorf("%s, %d %q: alive with exit code %d, %q", kind, c.code, c.body, exit, out+errs)
			}
		}
	}
}

func TestReadyDoesNotWaitWithoutAHealthAddress(t *testing.T) {
	config := written(t, "x1.yaml", "name: x1\ndir: x1\n")
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, errs, exit := choir(t, "node", "ready", "--wait", "1m", "--config", config)
		if exit != 1 || !strings.Contains(errs, "no health address") || time.Since(start) > 0 {
			t.Errorf("exit code %d after %v: %s", exit, time.Since(start), errs)
		}
	})
}
