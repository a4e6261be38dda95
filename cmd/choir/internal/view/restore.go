package view

import (
	"fmt"
	"io"

	"choir.example/node"
)

// PrintRestoreSteps prints what remains to be done after a restore.
func PrintRestoreSteps(w io.Writer, r *node.RestoreReport) {
	for _, s := range r.Steps() {
		fmt.Fprintf(w, "choir: warning: %s\n  fix: %s\n", s.Text, s.Fix)
	}
}
