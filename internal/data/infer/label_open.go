package infer

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// A yes/no label that is derived from a cell takes every row that is still open for a no, and a
// duration lacks its slowest recent rows (right censoring). Only the owner knows which rows are
// open, so the draft asks. The data only supply a proposal.

// openStatuses matches the usual words for an outcome that is not known yet.
var openStatuses = regexp.MustCompile(`(?i)pending|^(open|new)$|processing|progress|hold|waiting|` +
	`transit|review|^offen$|ausstehend|bearbeitung|^待|中$`)

// askAboutOpenRows asks how to recognise the open rows, unless the caller has said so.
func (c *collection) askAboutOpenRows(all *drafter, out *Draft) {
	label := out.Schema.LabelColumn()
	p := c.column(label.Name).all
	lacksDelay := !c.noDelay && out.Schema.LabelDelay == ""
	switch {
	case label.Since != "" && lacksDelay:
		q := all.delayQuestion(p, label)
		q.Finding = "the newest rows would count with only the short durations"
		out.Questions = append(out.Questions, q)
	case label.Pending != nil:
	case label.OneOf != nil && !c.nonePending && len(statuses(p, label)) > 2:
		out.Questions = append(out.Questions, all.pendingQuestion(p, label))
	case label.Filled && lacksDelay:
		out.Questions = append(out.Questions, all.delayQuestion(p, label))
	}
}

// statuses returns one spelling of each of the label's values.
func statuses(p *profile, label *schemas.Column) (values []string) {
	seen := map[string]bool{}
	for _, word := range slices.SortedFunc(maps.Keys(p.words), compareNatural) {
		if folded := schemas.Folded(word); !seen[folded] && !schemas.IsEmptyCell(label, word) {
			seen[folded] = true
			values = append(values, word)
		}
	}
	return values
}

// datedCell is a cell of the label with the age of its row.
type datedCell struct {
	text string
	age  float64 // seconds before the newest row
}

// newestFirst returns the column's cells in the rows that have a date.
func (d *drafter) newestFirst(p *profile) (cells []datedCell) {
	when := d.timeColumn()
	if when == nil || when.clock {
		return nil
	}
	texts := d.cells(p)
	for i, at := range d.instants(when) {
		if !math.IsNaN(at) {
			cells = append(cells, datedCell{texts[i], -at})
		}
	}
	slices.SortStableFunc(cells, func(a, b datedCell) int { return cmp.Compare(a.age, b.age) })
	for i := range slices.Backward(cells) {
		cells[i].age -= cells[0].age
	}
	return cells
}

// pendingQuestion proposes the values that sound open, and those that only the newest rows have.
func (d *drafter) pendingQuestion(p *profile, label *schemas.Column) Question {
	const minRows, minRecentShare = 5, .9
	cells := d.newestFirst(p)
	rows, recent := map[string]int{}, map[string]int{}
	for _, cell := range cells {
		rows[cell.text]++
		if cell.age < cells[len(cells)/4].age {
			recent[cell.text]++
		}
	}
	negatives := slices.DeleteFunc(statuses(p, label),
		func(value string) bool { return schemas.IsOneOf(label, value) })
	var open []string
	for _, value := range negatives {
		if openStatuses.MatchString(value) ||
			rows[value] >= minRows && float64(recent[value]) >= minRecentShare*float64(rows[value]) {
			open = append(open, value)
		}
	}
	q := Question{Flag: "pending", Column: p.name, Proposal: []string{None},
		Finding: fmt.Sprintf("these values would count as no, even if the outcome is still open: %.300s",
			schemas.QuotedList(negatives)),
		Hint: "no value looks open, so pass --pending none; or name each open one with --pending VALUE"}
	if len(open) == 0 || len(open) == len(negatives) {
		return q
	}
	var flags []string
	for _, value := range open {
		flags = append(flags, dialects.FlagText("pending", value))
	}
	q.Proposal = open
	q.Hint = "name the open values, probably with " + strings.Join(flags, " ") +
		"; or pass --pending none if all are final"
	return q
}

// delayQuestion asks how long an empty cell may still be filled.
func (d *drafter) delayQuestion(p *profile, label *schemas.Column) Question {
	q := Question{Flag: "label-delay", Column: p.name, Proposal: []string{"0"},
		Finding: "an empty cell would count as no, even if it may still be filled"}
	when := d.timeColumn()
	switch {
	case when == nil || when.clock:
		q.Hint = "pass --label-delay 0 if all rows are final; otherwise export the date of each row"
		return q
	case p.isDates(), label.Since != "":
		q.Proposal[0] = DelayCovering(d.offsetsFrom(p, when))
	default:
		q.Proposal[0] = DelayCovering([]float64{ageOfShortfall(d.newestFirst(p), label)})
	}
	q.Hint = "say how long that can take, probably with --label-delay " + q.Proposal[0] +
		"; or pass --label-delay 0 if all rows are final"
	if q.Proposal[0] == "0" {
		q.Hint = "the newest rows look final, so pass --label-delay 0; or say how long a cell can stay " +
			"empty, such as --label-delay 30d"
	}
	return q
}

// ageOfShortfall returns the age up to which rows are clearly less often true than the others, or 0.
// That is where the cumulative sum of the deviations from the mean peaks (Page's CUSUM).
func ageOfShortfall(cells []datedCell, label *schemas.Column) (age float64) {
	// By chance, the peak exceeds this many standard deviations of the total in 1 % of files.
	const critical = 1.5
	outcomes, total := make([]float64, len(cells)), 0.
	for i, cell := range cells {
		if schemas.FromText(label, cell.text, outcomes[i:i+1]) != nil {
			outcomes[i] = 0
		}
		total += outcomes[i]
	}
	rate := total / float64(len(cells))
	peak := critical * math.Sqrt(total*(1-rate))
	shortfall := 0.
	for i, cell := range cells {
		shortfall += rate - outcomes[i]
		if shortfall > peak {
			peak = shortfall
			age = cell.age
		}
	}
	return age
}

// DelayCovering returns the label delay, in whole days, that covers 99 % of some sorted durations in
// seconds.
func DelayCovering(seconds []float64) string {
	if len(seconds) == 0 {
		return "0"
	}
	days := math.Ceil(seconds[len(seconds)*99/100] / secondsPerDay)
	if days <= 0 {
		return "0"
	}
	return fmt.Sprintf("%.0fd", days)
}
