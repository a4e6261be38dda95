package infer

import (
	"errors"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/usererr"
)

// Question is a finding that only the owner of the files can decide. A draft must not be used while
// it has any. Questions may quote cells, so they must not be stored or sent.
type Question struct {
	Flag     string   // the flag that answers it, without dashes; empty if there are several
	Column   string   // the column that it is about
	Proposal []string // the values of the flag that the data suggest
	Finding  string
	Hint     string
}

// LeakQuestion asks whether an input is known at prediction time.
func LeakQuestion(column, finding string) Question {
	return Question{Flag: "keep", Column: column, Finding: finding,
		Hint: "pass " + dialects.FlagText("ignore", column) + " if its value can change after the " +
			"prediction, and otherwise " + dialects.FlagText("keep", column)}
}

// Unanswered returns one error for all the questions, or nil if there are none.
func Unanswered(questions ...Question) error {
	if len(questions) == 0 {
		return nil
	}
	var findings, hints []string
	for _, q := range questions {
		findings = append(findings, "column "+q.Column+": "+q.Finding)
		hints = append(hints, q.Hint)
	}
	return usererr.WithHint(errors.New(strings.Join(findings, "\n")), strings.Join(hints, "\nhint: "))
}
