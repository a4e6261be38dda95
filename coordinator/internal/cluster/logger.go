package cluster

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// NewRaftLogger returns a logger that forwards the raft library's output to log. It uses debug
// level because the library logs every heartbeat.
func NewRaftLogger(log *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Info, Output: &lineWriter{log, "raft"}, DisableTime: true,
	})
}

// lineWriter writes the log lines of another library to slog at debug level.
type lineWriter struct {
	log  *slog.Logger
	from string
}

func (w *lineWriter) Write(b []byte) (int, error) {
	n := len(b)
	for n > 0 && b[n-1] == '\n' {
		n--
	}
	w.log.Log(context.Background(), slog.LevelDebug, string(b[:n]), "from", w.from)
	return len(b), nil
}

var _ io.Writer = (*lineWriter)(nil)
