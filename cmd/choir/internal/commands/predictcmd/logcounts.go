package predictcmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
)

// finishLog waits until the nodes have logged the file, and returns their counts.
func (s *scorer) finishLog(ctx context.Context) (sum predictionlog.Counts) {
	used := []*scorer{s}
	if s.router != nil {
		used = nil
		for _, to := range s.router.used() {
			used = append(used, to.scorer)
		}
	}
	for _, one := range used {
		if one.Logs {
			a, _ := one.score(ctx, batch{last: true}) // the file is scored, so only the counts can fail
			sum = sum.Plus(a.Log)
		}
	}
	return sum
}

// printLogCounts says how many of a file's predictions entered the prediction log.
func printLogCounts(w io.Writer, sum predictionlog.Counts, identifiers []schemas.Column) {
	table := &schemas.Schema{Columns: identifiers}
	if sum == (predictionlog.Counts{}) {
		return
	}
	line := "logged " + format.Count(sum.Logged, "prediction")
	if sum.Known > 0 {
		line += fmt.Sprintf("; %d not logged because the table has their outcome (%s)", sum.Known,
			livequality.OpenRowsHint)
	}
	if sum.Lost > 0 {
		line += fmt.Sprintf("; %d not logged because the node could not write them", sum.Lost)
	}
	if sum.NoKey > 0 {
		line += fmt.Sprintf("; %d not logged for lack of a usable %s (%s)", sum.NoKey,
			predictionlog.RecordName(table), strings.Join(predictionlog.RecordColumns(table), ", "))
	}
	if sum.NoOwner > 0 {
		line += fmt.Sprintf("; %d not logged for lack of an owner", sum.NoOwner)
		if records.KindOf(table).HasID() {
			line += " or a stored " + predictionlog.RecordName(table)
		}
	}
	fmt.Fprintln(w, line)
}
