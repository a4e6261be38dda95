// Package alertcode defines the closed list of codes with which a masked node reports its open
// alerts. A code names a table or a model, and carries no column, value, figure or time.
package alertcode

import (
	"cmp"
	"slices"

	choirv1 "choir.example/proto/choir/v1"
)

// The codes about a table.
const (
	Import = "import"
	Labels = "labels"
)

// The codes about a model.
const (
	History   = "history"
	LateInput = "late_input"
	Drift     = "drift"
	Quality   = "quality"
	Baseline  = "baseline"
	Worse     = "worse" // the critical form of Baseline
)

// Max is the maximum number of codes in one report.
const Max = 128

// All returns the closed list of codes.
func All() []string {
	return []string{Import, Labels, History, LateInput, Drift, Quality, Baseline, Worse}
}

// IsAboutTable reports whether a code names a table, and not a model.
func IsAboutTable(code string) bool { return code == Import || code == Labels }

// Limit returns at most Max codes from the list, in its order and without repeats. Sorting hides
// how many alerts lie behind a code, and in which order they arose.
func Limit(codes []*choirv1.AlertCode) (out []*choirv1.AlertCode) {
	list := All()
	for _, c := range codes {
		if slices.Contains(list, c.GetCode()) && c.Subject != "" {
			out = append(out, &choirv1.AlertCode{Code: c.Code, Subject: c.Subject})
		}
	}
	compare := func(a, b *choirv1.AlertCode) int {
		return cmp.Or(slices.Index(list, a.Code)-slices.Index(list, b.Code),
			cmp.Compare(a.Subject, b.Subject))
	}
	slices.SortFunc(out, compare)
	out = slices.CompactFunc(out, func(a, b *choirv1.AlertCode) bool { return compare(a, b) == 0 })
	return out[:min(len(out), Max)]
}

// Subjects returns the tables or models for which a report has the given code.
func Subjects(c *choirv1.Condition, code string) (names []string) {
	for _, one := range c.GetCodes() {
		if one.Code == code {
			names = append(names, one.Subject)
		}
	}
	return names
}
