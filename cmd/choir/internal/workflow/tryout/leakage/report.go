package leakage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer"
	"choir.example/internal/present/format"
)

// Report is the result of Review. Scripts depend on its JSON encoding.
type Report struct {
	Rows    int  `json:"rows"`    // number of open rows; the rows of a group count once
	Checked bool `json:"checked"` // false if there were too few open rows, or if Closed
	// Closed is true if the open rows are copies of labelled rows, including their outcomes.
	Closed bool `json:"closed,omitempty"`
	// Unfinished counts the labelled rows that seem to be still open; a group counts once.
	Unfinished int `json:"unfinished,omitempty"`
	// Excluded lists the late columns that are not inputs. Kept lists those that the user kept.
	Excluded []Finding `json:"excluded,omitempty"`
	Kept     []Finding `json:"kept,omitempty"`
	// Suspects lists the inputs that differ markedly in open rows, but may only have drifted.
	Suspects []Finding `json:"suspects,omitempty"`
	// Explained lists the inputs that differ in open rows, but follow the calendar or the shop.
	Explained []Finding `json:"explained,omitempty"`
	Added     []string  `json:"added,omitempty"`      // dates that became inputs
	LacksTime string    `json:"lacks_time,omitempty"` // the time column, if open rows lack it

	group  string // the group column, if any
	label  string
	config Config

	unfinishedAges []float64 // the seconds from each such row to the newest one, in increasing order
}

// Finding says how a column differs between open and labelled rows.
type Finding struct {
	Column string `json:"column"`
	Reason string `json:"reason"`

	verdict verdict
	brief   string // a late column's reason for the schema file, which must not quote cells
}

type verdict int

const (
	explained verdict = iota + 1
	suspect
	late
)

// fewOpenRows is the number of open rows below which the check often misses a late column that is
// rarely filled, such as a refund.
const fewOpenRows = 100

// Summary says what was checked, and names the late columns.
func (r *Report) Summary() string {
	rows := format.Count(r.Rows, "open row")
	if r.group != "" {
		rows += " (one per " + r.group + ")"
	}
	switch {
	case r.Rows == 0:
		return "no open rows to check; pass --open FILE with rows whose outcome is not known yet"
	case r.Closed:
		return "not checked, because the open rows are copies of labelled rows, including their " +
			"outcomes; pass --open FILE with rows whose outcome is not known yet"
	case !r.Checked:
		return fmt.Sprintf("too few open rows to check: %s; pass --open FILE with at least %d", rows,
			minOpenRows)
	}
	text := "checked " + rows
	if r.Excluded != nil {
		text += "; excluded as known only afterwards: " + columnsOf(r.Excluded)
	}
	if r.Kept != nil {
		text += "; known only afterwards but kept, so the metrics may be too good: " + columnsOf(r.Kept)
	}
	if r.Suspects != nil {
		text += "; different in open rows: " + columnsOf(r.Suspects)
	}
	if r.LacksTime != "" {
		text += "; they lack the time column " + r.LacksTime
	} else if r.Excluded == nil && r.Kept == nil && r.Suspects == nil {
		text += " and found no input that is known only afterwards"
	}
	if r.Unfinished > 0 {
		text += "; some labelled rows are still open"
	}
	if r.Rows < fewOpenRows {
		text += "; so few rows can miss a column that is rarely filled"
	}
	return text
}

// Questions returns the findings that the user must answer.
func (r *Report) Questions() (all []infer.Question) {
	c := r.config
	if r.LacksTime != "" && !c.keeps(r.LacksTime) && !c.TimeChosen {
		q := infer.Question{Flag: "time", Column: r.LacksTime,
			Finding: "open rows lack this time column, so predictions would lack the inputs that are " +
				"derived from it",
			Hint: "choose an earlier date with --time COLUMN, or pass " +
				dialects.FlagText("ignore", r.LacksTime) + "; if predictions will have it, pass " +
				dialects.FlagText("time", r.LacksTime)}
		if c.Fixed {
			q.Hint = "choose an earlier date in the schema; if predictions will have this one, pass " +
				dialects.FlagText("keep", r.LacksTime)
		}
		all = append(all, q)
	}
	if r.Unfinished > 0 && !c.DelayChosen {
		all = append(all, r.delayQuestion())
	}
	for _, f := range r.Kept {
		if !c.keeps(f.Column) {
			all = append(all, infer.Question{Flag: "keep", Column: f.Column,
				Finding: "it seems to be known only afterwards: " + f.Reason,
				Hint: "move the column to the schema's ignore list; if predictions will have it, pass " +
					dialects.FlagText("keep", f.Column)})
		}
	}
	return all
}

func (r *Report) delayQuestion() infer.Question {
	delay, fix := infer.DelayCovering(r.unfinishedAges), "remove them from the export"
	switch {
	case delay == "0":
	case r.config.Fixed:
		fix = "add \"labelDelay: " + delay + "\" to the schema"
	default:
		fix = "pass --label-delay " + delay + ", which covers them"
	}
	return infer.Question{Flag: "label-delay", Column: r.label, Proposal: []string{delay},
		Finding: fmt.Sprintf("at least %d labelled rows seem to be still open, but would count as final",
			r.Unfinished),
		Hint: fix + "; or pass --label-delay 0 if their labels are final"}
}

// Warnings returns the findings that the user should review.
func (r *Report) Warnings() (all []string) {
	for _, f := range r.Kept {
		all = append(all, fmt.Sprintf("column %s seems to be known only afterwards: %s; unless "+
			"predictions will have it, remove --keep", f.Column, f.Reason))
	}
	fix := "move the column to the schema's ignore list"
	for _, f := range r.Suspects {
		if !r.config.Fixed {
			fix = fmt.Sprintf("pass --ignore %q, and otherwise --keep %[1]q", f.Column)
		}
		if !r.config.keeps(f.Column) {
			all = append(all, fmt.Sprintf("column %s may be known only afterwards: %s; if it can "+
				"change after the prediction, %s", f.Column, f.Reason, fix))
		}
	}
	return all
}

// Suspicion says why a column may be known only afterwards, or returns "". `strong` is false if the
// column is only a suspect. r may be nil.
func (r *Report) Suspicion(column string) (reason string, strong bool) {
	r = cmp.Or(r, &Report{})
	for _, f := range slices.Concat(r.Excluded, r.Kept, r.Suspects) {
		if f.Column == column {
			return f.Reason, f.verdict == late
		}
	}
	return "", false
}

func columnsOf(findings []Finding) string {
	var names []string
	for _, f := range findings {
		names = append(names, f.Column)
	}
	return strings.Join(names, ", ")
}
