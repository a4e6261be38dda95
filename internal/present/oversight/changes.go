package oversight

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/format"
)

// Change describes one of the job terms that a job update changes.
type Change struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`

	brief string // short summary, used instead of From and To if set
}

// String describes the change in one line.
func (c Change) String() string {
	if c.brief != "" {
		return strings.ToLower(c.Name) + ": " + c.brief
	}
	return fmt.Sprintf("%s: from [%s] to [%s]", strings.ToLower(c.Name), c.From, c.To)
}

// Changes returns the differences between the job terms t and a later version of them, `next`. It
// ignores the terms that a job update cannot change: added rounds, the end date and the initial
// model.
func (t *Terms) Changes(next *Terms) (all []Change) {
	was, now := t.updatable(), next.updatable()
	for i, l := range was {
		// Skip unchanged lines. If the job was not masked before, also skip the "Sums" line, which
		// describes the secure aggregation groups. A switch to masking is already reported by the
		// "Protection" line.
		if l == now[i] || l.Name == "Sums" && t.HideAmong == 0 {
			continue
		}
		c := Change{Name: l.Name, From: format.OneLine(l.Text), To: format.OneLine(now[i].Text)}
		if l.Name == "Columns" && t.Complete && t.MoreColumns+next.MoreColumns == 0 {
			c.brief = format.OneLine(describeColumnChanges(t.Columns, next.Columns))
		}
		all = append(all, c)
	}
	return all
}

// updatable formats the job terms that a job update can change. It always returns the same terms in
// the same order, so that two results can be compared by index.
func (t *Terms) updatable() []Line {
	return []Line{
		{"Purpose", t.purpose()},
		{"Columns", t.scoped(t.columns())},
		{"Nodes", t.nodes()},
		{"Recurrence", t.scoped(t.recurrence())},
		{"Protection", t.protection()},
		{"Sums", t.grouping()},
		{"Statistics", t.renewal()},
		{"Trainer", t.trainer()},
		{"New values", t.proposals()},
	}
}

// maxNamedColumns is the maximum number of added or dropped columns that a change lists.
const maxNamedColumns = 20

func describeColumnChanges(was, now []string) string {
	var parts []string
	note := func(verb string, names, but []string) {
		var rest []string
		for _, name := range names {
			if !slices.Contains(but, name) {
				rest = append(rest, join([]string{name}, ""))
			}
		}
		if len(rest) > 0 {
			parts = append(parts, verb+" "+JoinFirst(rest, maxNamedColumns))
		}
	}
	note("adds", now, was)
	note("drops", was, now)
	if len(parts) == 0 {
		return "reordered"
	}
	return strings.Join(parts, " and ")
}

// DescribeChanges describes the changes of one job update in one line.
func DescribeChanges(all []Change) string {
	if len(all) == 0 {
		return "only settings outside the job terms changed"
	}
	var texts []string
	for _, c := range all {
		texts = append(texts, c.String())
	}
	return strings.Join(texts, "; ")
}
