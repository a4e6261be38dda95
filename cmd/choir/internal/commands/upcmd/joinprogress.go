package upcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// joinLogFile is the name of the log file that `choir join` writes for its node.
const joinLogFile = "node.log"

// roundLineInterval is the minimum time between two lines about the rounds of one job.
const roundLineInterval = 10 * time.Second

// progress prints the steps of choir join. It is safe for concurrent use.
type progress struct {
	w       io.Writer
	revoked atomic.Bool // true once the node has reported that it is revoked

	mu        sync.Mutex // guards w and the fields below
	last      string
	lastRound map[string]time.Time // when a round was last printed, by job name
}

// printRound prints a job's first round, and then at most one round per roundLineInterval.
func (p *progress) printRound(job string, round uint64, now time.Time) {
	p.mu.Lock()
	maps.DeleteFunc(p.lastRound,
		func(_ string, at time.Time) bool { return now.Sub(at) >= roundLineInterval })
	_, recent := p.lastRound[job]
	if !recent {
		if p.lastRound == nil {
			p.lastRound = map[string]time.Time{}
		}
		p.lastRound[job] = now
	}
	p.mu.Unlock()
	if !recent {
		p.printf("job %s, round %d: sending this node's update", job, round)
	}
}

// printf prints a line unless it repeats the previous line, as it would after a retry.
func (p *progress) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if line := fmt.Sprintf(format, args...); line != p.last {
		p.last = line
		fmt.Fprintln(p.w, line)
	}
}

// openLog returns a logger that writes to the node's log file and also prints warnings and errors.
func (m *member) openLog() (*slog.Logger, error) {
	path := filepath.Join(m.dir, joinLogFile)
	log, err := m.supervisor.openLog(path, m.config.LogKeys)
	if err != nil {
		return nil, err
	}
	m.progress.printf("node %s: the log is in %s", m.Name, path)
	warnings := warningHandler{progress: m.progress,
		hint: "see choir node status --config " + cli.ShellQuote(m.configPath())}
	return slog.New(slog.NewMultiHandler(log.Handler(), warnings)), nil
}

// observer returns callbacks that print the node's progress. The channel `started` is closed once
// the node is running.
func (m *member) observer(started chan<- struct{}, now func() time.Time) node.Observer {
	return node.Observer{
		Started: func() {
			m.progress.printf("node %s is running; waiting for a job", m.Name)
			close(started)
		},
		Sending: func(job string, round uint64, _ uint32, _ []byte) {
			m.progress.printRound(job, round, now())
		},
		Released: func(model string, version uint64, _ string) {
			at := ""
			if url := m.config.URL(); url != "" {
				at = " at " + url
			}
			m.progress.printf("serving release %d of %s%s", version, model, at)
		},
	}
}

// warningHandler is a slog.Handler that prints warnings and errors in the style of other commands.
type warningHandler struct {
	progress *progress
	hint     string // default hint for errors that have none
	attrs    []slog.Attr
}

func (warningHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h warningHandler) WithGroup(string) slog.Handler { return h }

func (h warningHandler) Handle(_ context.Context, r slog.Record) error {
	var details []string
	cause, hint := "", h.hint
	r = r.Clone()
	r.AddAttrs(h.attrs...)
	for a := range r.Attrs {
		err, isError := a.Value.Any().(error)
		switch {
		case isError:
			cause = ": " + err.Error()
			if errors.Is(err, seal.ErrRevoked) {
				h.progress.revoked.Store(true)
			}
			if own := hintOf(err); own != "" {
				hint = own
			} else if h.progress.revoked.Load() &&
				(errors.Is(err, seal.ErrRevoked) || rpc.HasCode(err, codes.Unavailable)) {
				hint = "this node is revoked; to rejoin, ask the operator for an invitation with another name"
			} else if rpc.HasCode(err, codes.Unavailable) {
				hint = "check that choir up is running and that this machine can reach its --address"
			}
		case a.Key != "node": // omit the node's name, as choir join runs only one node
			details = append(details, a.Key+" "+a.Value.String())
		}
	}
	text, severity := r.Message, "warning"
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	if r.Level >= slog.LevelError {
		severity = "error"
	}
	h.progress.printf("choir: %s: %s\nhint: %s", severity, format.OneLine(text+cause),
		format.OneLine(hint))
	return nil
}
