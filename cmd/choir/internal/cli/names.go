package cli

import (
	"io"

	"choir.example/internal/present/names"
)

// ShowNames returns a writer that makes messages readable before it passes them to w. Some
// user-chosen names are stored as encoded identifiers (such as Punycode), and the writer decodes
// them with names.Show. Callers must not split a word across two writes, because each write is
// processed separately.
func ShowNames(w io.Writer) io.Writer { return nameWriter{w} }

type nameWriter struct{ w io.Writer }

func (n nameWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(n.w, names.Show(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
