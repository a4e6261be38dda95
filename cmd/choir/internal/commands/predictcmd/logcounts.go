package predictcmd

import (
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
)

func addLogCounts(sum *scoring.Predictions, a scoring.Predictions) {
	sum.Logged, sum.NoKey, sum.NoOwner = sum.Logged+a.Logged, sum.NoKey+a.NoKey, sum.NoOwner+a.NoOwner
}

// printLogCounts says how many of a file's predictions entered the prediction log.
func printLogCounts(w io.Writer, sum scoring.Predictions, identifiers []schemas.Column) {
	keys := schemas.NewKeys(&schemas.Schema{Columns: identifiers})
	if keys == nil || sum.Logged+sum.NoKey+sum.NoOwner == 0 {
		return
	}
	line := "logged " + format.Count(sum.Logged, "prediction")
	if sum.NoKey > 0 {
		line += fmt.Sprintf("; %d not logged for lack of a usable key (%s)", sum.NoKey,
			strings.Join(keys.Columns(), ", "))
	}
	if sum.NoOwner > 0 {
		line += fmt.Sprintf("; %d not logged for lack of an owner or a stored key", sum.NoOwner)
	}
	fmt.Fprintln(w, line)
}
