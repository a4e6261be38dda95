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

// readyTimeout is shorter than the default timeout of probes in orchestrators.
const readyTimeout = 900 * time.Millisecond

// AliveFlag is the flag --alive.
type AliveFlag struct {
	Alive bool `help:"Check only that it answers (/healthz), for probes that restart it. A daemon that waits for others is alive but not ready."`
}

// endpoint returns the path to ask for, and the word for success.
func (a AliveFlag) endpoint() (path, successText string) {
	if a.Alive {
		return "/healthz", "alive"
	}
	return "/readyz", "ready"
}

// ReadyHelp is the help that choir node ready and choir coordinator ready share.
const ReadyHelp = `For probes that run a command beside the daemon, such as in a container. It asks /readyz at the health address in the
configuration, and exits 0 if the daemon is ready. Otherwise it prints the reason and exits 1. Scripts that have
just started the daemon can add --wait.`

// Probe returns an error if the daemon is not ready, or not alive.
func (a AliveFlag) Probe(ctx context.Context, t *cli.Terminal, who, address string) error {
	if address == "" {
		return usererr.WithHint(fmt.Errorf("%s has no health address", who),
			"set health in its configuration, such as 127.0.0.1:9101, and restart it")
	}
	path, successText := a.endpoint()
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return err
	}
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req) // never through a proxy
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", who, err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, 64<<10))
	if err != nil {
		return fmt.Errorf("%s does not answer: %w", who, err)
	}
	if reply.StatusCode == http.StatusOK {
		var page struct{ Damaged string }
		if json.Unmarshal(body, &page) == nil && page.Damaged != "" {
			successText += ", but damaged: " + page.Damaged
		}
		_, err = fmt.Fprintln(t.Out, who+" is "+successText)
		return err
	}
	var said node.ErrorReply // a coordinator does not answer in JSON
	_ = json.Unmarshal(body, &said)
	said.Error = cmp.Or(said.Error, strings.TrimSpace(string(body)), reply.Status)
	return fmt.Errorf("%s is not %s: %w", who, successText, said.Err())
}
