package cli

import (
	"io"

	"choir.example/internal/present/names"
)

// ShowNames returns a writer that replaces generated identifiers with the names that users chose;
// see names.Show. Callers must not split a word across two writes, because each write is processed
// separately.
func ShowNames(w io.Writer) io.Writer { return nameWriter{w} }

type nameWriter struct{ w io.Writer }

func (n nameWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(n.w, names.Show(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// verbatim returns the underlying writer if w came from ShowNames, and w itself otherwise.
func verbatim(w io.Writer) io.Writer {
	if n, ok := w.(nameWriter); ok {
		return n.w
	}
	return w
}
