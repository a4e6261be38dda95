package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestShopOpensOnlyOnceTheModelIsServed(t *testing.T) {
	for failures, served := range map[int64]bool{3: true, 1000: false} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) <= failures {
				http.NotFound(w, r)
				return
			}
			fmt.Fprint(w, "{}")
		}))
		err := awaitModel(t.Context(), node{url: server.URL}, 0)
		server.Close()
		if (err == nil) != served || served && requests.Load() != failures+1 {
			t.Errorf("%d failures: %v after %d requests", failures, err, requests.Load())
		}
	}
}
