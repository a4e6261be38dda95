package interview

import (
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/records"
)

// undecided leaves the declaration to the first import that needs it.
const undecided = "later"

// askExports asks what later exports will hold. Event logs, and tables with neither an id nor a
// time, only add rows, so they need no answer.
func (v *interview) askExports() ([]Flag, error) {
	table := v.current.Table
	identified := table.Named(columntable.Key) != nil || table.Named(columntable.Group) != nil ||
		table.Named(columntable.Time) != nil
	if !v.AskExports || table.Events || !identified {
		return nil, nil
	}
	fmt.Fprint(v.Out, `
A later export may lack stored rows. What that means depends on what each export holds:
  complete  everything in its period, so missing rows are removed; rules out private jobs
  orders    whole orders, so only the missing lines of its orders are removed
  rows      single rows, so nothing is removed; without ids, all its rows are new
  later     decide when an import needs it
`)
	answer, err := v.ask(question{text: "What does each export hold?",
		proposal: []string{undecided},
		words: []string{string(records.Complete), string(records.Orders), string(records.Rows),
			undecided}})
	switch {
	case errors.Is(err, errInputEnded): // an import asks again, so nothing is guessed
		return nil, nil
	case err != nil || answer[0] == undecided:
		return nil, err
	}
	return flagsFor("exports", answer), nil
}
