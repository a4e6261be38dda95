package localnode

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/reasons"
	"choir.example/node"
)

func TestStatusOfANodeThatWaitsToEnrol(t *testing.T) {
	const waits = "it waits for a coordinator to enrol it: c1 is off"
	file, err := ReadConfig("")
	if err != nil {
		t.Fatal(err)
	}
	replies := map[string]node.ErrorReply{"another daemon": {Error: "another daemon"},
		waits: {Error: waits, Reason: string(reasons.AwaitsEnrolment)}}
	for probeErr, want := range map[string]string{waits: waits,
		"another daemon": "the node is not enrolled"} {
		health := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			_ = json.NewEncoder(w).Encode(replies[probeErr])
		}))
		file.Name, file.Dir, file.Health = "n1", t.TempDir(), health.Listener.Addr().String()
		_, err := Status(t.Context(), &cli.Terminal{Out: io.Discard, Err: io.Discard}, file)
		health.Close()
		if err == nil || !strings.Contains(err.Error(), want) ||
			errors.Is(err, node.ErrNotEnrolled) == (probeErr == waits) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
