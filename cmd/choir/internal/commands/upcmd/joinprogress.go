package upcmd

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/rpc"
	"choir.example/node"
)

// joinLogFile is the node's log in the directory of choir join.
const joinLogFile = "node.log"

// progress prints the steps of choir join. It is safe for concurrent use.
type progress struct {
	w io.Writer

	mu   sync.Mutex // guards last and w
	last string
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

// observer returns callbacks that print the node's progress. The started channel is closed once the
// node is running.
func (m *member) observer(started chan<- struct{}) node.Observer {
	return node.Observer{
		Started: func() {
			m.progress.printf("node %s is running; waiting for a job", m.Name)
			close(started)
		},
		Sending: func(job string, round uint64, _ uint32, _ []byte) {
			m.progress.printf("job %s, round %d: sending this node's update", job, round)
		},
		Released: func(model string, version uint64, _ string) {
			at := ""
			if url := urlOf(m.config); url != "" {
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
			if own := hintOf(err); own != "" {
				hint = own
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
