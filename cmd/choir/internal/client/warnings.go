package client

import (
	"fmt"
	"io"

	"choir.example/internal/present/format"
)

// PrintWarnings prints the warnings from a coordinator's reply.
func PrintWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "choir: warning:", format.OneLine(warning))
	}
}
