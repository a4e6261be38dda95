package cli

import (
	"io"
	"sync"
	"unicode/utf8"

	"choir.example/internal/present/format"
)

// Escape returns a writer that replaces control characters with markers such as [U+001B], so that
// text from files and peers cannot control the user's terminal. Both streams of every command pass
// through it. It keeps line breaks; use format.OneLine for text that must not add a line.
func Escape(w io.Writer) io.Writer { return &escapeWriter{w: w} }

type escapeWriter struct {
	w io.Writer

	mu      sync.Mutex // guards partial
	partial []byte     // the start of a character that the next write completes
}

func (e *escapeWriter) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := append(e.partial, p...)
	end := max(len(text)-utf8.UTFMax+1, 0)
	for end < len(text) && utf8.FullRune(text[end:]) {
		end++
	}
	_, err := e.w.Write(format.ShowControls(text[:end]))
	e.partial = append(text[:0], text[end:]...)
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Data returns the writer for output that programs read, such as CSV, JSON Lines or a schema. A
// file or pipe receives the exact bytes, and a terminal receives them escaped.
func Data(w io.Writer) io.Writer {
	if IsTerminal(w) {
		return Escape(raw(w))
	}
	return raw(w)
}

// raw undoes Escape and ShowNames.
func raw(w io.Writer) io.Writer {
	switch w := w.(type) {
	case nameWriter:
		return raw(w.w)
	case *escapeWriter:
		return raw(w.w)
	}
	return w
}
