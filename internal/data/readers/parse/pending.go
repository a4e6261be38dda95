package parse

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// maxNewStatuses limits the values that a warning names.
const maxNewStatuses = 10

// pendingRows tracks the rows whose label says that the outcome is not known yet.
type pendingRows struct {
	cell     string         // the current row's label if it is pending
	kept     int            // number of rows that were delivered
	unlisted map[string]int // number of rows per new status; "" stands for those past the limit
}

// isPending is like schemas.IsPending, but respects the file's format options.
func (f *fieldParser) isPending(c *schemas.Column, text string) bool {
	return schemas.IsPending(c, text) && utf8.ValidString(text) &&
		!slices.Contains(f.missing, text) && (schemas.Declares(c, text) || !f.isOwnWord(c, text))
}

// isOwnWord reports whether the format options, and not NoneOf, say what a label's cell means.
func (f *fieldParser) isOwnWord(c *schemas.Column, text string) bool {
	if c.NoneOf == nil || c.Cancelled || text == "" || schemas.IsMissingWord(text) {
		return false
	}
	return f.yes != "" && !schemas.IsOneOf(c, text) ||
		(text == f.labels.yes || text == f.labels.no) && !schemas.Declares(c, text)
}

// count counts the current row if the label does not list its status.
func (p *pendingRows) count(label *schemas.Column) {
	status := p.cell
	if status == "" || schemas.Lists(label.Pending, status) {
		return
	}
	if p.unlisted[status] == 0 && len(p.unlisted) >= maxNewStatuses {
		status = ""
	}
	p.unlisted[strings.Clone(status)]++
}

// warnings reports the new statuses. It quotes cells, so the result must not be stored.
func (p *pendingRows) warnings(file string, s *schemas.Schema) []string {
	var all []string
	for _, status := range slices.Sorted(maps.Keys(p.unlisted)) {
		if status != "" {
			all = append(all, schemas.Quoted(status)+" ("+format.Count(p.unlisted[status], "row")+")")
		}
	}
	if all == nil {
		return nil
	}
	if n := p.unlisted[""]; n > 0 {
		all = append(all, "others ("+format.Count(n, "row")+")")
	}
	return []string{fmt.Sprintf("%s: column %s: unlisted values count as pending: %s; add each to "+
		"oneOf (yes), noneOf (no) or pending in the schema file; on a node, then run choir data schema "+
		"FILE and import the rows again. Until then, a stored row keeps its earlier outcome", file,
		s.Label, strings.Join(all, ", "))}
}
