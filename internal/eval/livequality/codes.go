package livequality

import (
	"cmp"
	"slices"

	"choir.example/internal/protocol/alertcode"
	choirv1 "choir.example/proto/choir/v1"
)

// MaxCodes is the maximum number of alert codes in one report.
const MaxCodes = 128

// LimitCodes returns at most MaxCodes known codes, sorted and without repeats. Sorting hides
// how many alerts lie behind a code, and in which order they arose.
func LimitCodes(codes []*choirv1.AlertCode) (out []*choirv1.AlertCode) {
	list := alertcode.All()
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
	return out[:min(len(out), MaxCodes)]
}

// CodeSubjects returns the tables or models for which a report has the given code.
func CodeSubjects(c *choirv1.Condition, code string) (names []string) {
	for _, one := range c.GetCodes() {
		if one.Code == code {
			names = append(names, one.Subject)
		}
	}
	return names
}
