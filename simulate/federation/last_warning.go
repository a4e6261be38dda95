package federation

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
)

// LastWarning records the most recent warning or error that was logged. The zero value is ready to
// use.
type LastWarning struct {
	mu   sync.Mutex // guards text
	text string
}

// Watch returns a logger that forwards records to log. It also records warnings and errors in w,
// even if log discards them.
func (w *LastWarning) Watch(log *slog.Logger) *slog.Logger {
	return slog.New(&warningHandler{next: log.Handler(), last: w})
}

// Text returns the most recent warning with its attributes, or "" if there was none.
func (w *LastWarning) Text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text
}

// warningHandler forwards every log record to another handler (`next`). It also stores warnings and
// errors in a LastWarning.
type warningHandler struct {
	next  slog.Handler
	attrs []slog.Attr
	last  *LastWarning
}

func (h *warningHandler) Enabled(ctx context.Context, l slog.Level) bool {
	return l >= slog.LevelWarn || h.next.Enabled(ctx, l)
}

func (h *warningHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		words := []string{r.Message}
		add := func(a slog.Attr) bool {
			words = append(words, fmt.Sprintf("%s=%v", a.Key, a.Value))
			return true
		}
		for _, a := range h.attrs {
			add(a)
		}
		r.Attrs(add)
		h.last.mu.Lock()
		h.last.text = strings.Join(words, " ")
		h.last.mu.Unlock()
	}
	if !h.next.Enabled(ctx, r.Level) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

func (h *warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &warningHandler{h.next.WithAttrs(attrs),
		append(h.attrs[:len(h.attrs):len(h.attrs)], attrs...), h.last}
}

func (h *warningHandler) WithGroup(name string) slog.Handler {
	return &warningHandler{h.next.WithGroup(name), h.attrs, h.last}
}
