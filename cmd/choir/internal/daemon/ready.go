package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// readyTimeout limits a request to the health address. It is shorter than the default probe timeout
// of orchestrators such as Kubernetes.
const readyTimeout = 900 * time.Millisecond

// AliveFlag defines the --alive flag of `choir node ready` and `choir coordinator ready`.
type AliveFlag struct {
	Alive bool `help:"Check only that the daemon responds (/healthz), for liveness probes. A daemon that is waiting for its peers is alive but not ready."`
}

// endpoint returns the URL path to request and the word to print on success.
func (a AliveFlag) endpoint() (path, successText string) {
	if a.Alive {
		return "/healthz", "alive"
	}
	return "/readyz", "ready"
}

// ReadyHelp is the help text of `choir node ready` and `choir coordinator ready`.
const ReadyHelp = `Use this command for probes that run next to the daemon, such as in a container.
It requests /readyz from the health address in the configuration, and exits with status 0 if the
daemon is ready. Otherwise it prints the reason and exits with status 1. Add --wait in scripts that
have just started the daemon.`

// Await repeats Probe until it succeeds or the wait is over. It does not wait for a daemon that has
// no health address.
func (a AliveFlag) Await(
	ctx context.Context, t *cli.Terminal, wait cli.WaitFlag, who, address string,
) error {
	if address == "" {
		wait.Wait = 0
	}
	return wait.Retry(ctx, func() error { return a.Probe(ctx, t, who, address) })
}

// Probe queries the daemon's health address and prints the status. It returns an error if the
// daemon is not ready or, with --alive, not alive.
func (a AliveFlag) Probe(ctx context.Context, t *cli.Terminal, who, address string) error {
	if address == "" {
		return usererr.WithHint(fmt.Errorf("%s has no health address", who),
			"set health in the configuration, for example to 127.0.0.1:9101, and restart the daemon")
	}
	path, successText := a.endpoint()
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req) // bypasses any HTTP proxy
	if err != nil {
		return fmt.Errorf("%s is not responding: %w", who, err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, 64<<10))
	if err != nil {
		return fmt.Errorf("%s is not responding: %w", who, err)
	}
	if reply.StatusCode == http.StatusOK {
		var page struct{ Damaged string }
		if json.Unmarshal(body, &page) == nil && page.Damaged != "" {
			successText += ", but damaged: " + page.Damaged
		}
		_, err = fmt.Fprintln(t.Out, who+" is "+successText)
		return err
	}
	var said node.ErrorReply // nodes respond in JSON, coordinators in plain text
	_ = json.Unmarshal(body, &said)
	said.Error = cmp.Or(said.Error, strings.TrimSpace(string(body)), reply.Status)
	return fmt.Errorf("%s is not %s: %w", who, successText, said.Err())
}
