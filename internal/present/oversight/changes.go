package oversight

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/format"
)

// Change is one line of the terms that an update changes.
type Change struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`

	brief string // if the two texts would be too long
}

// String words the change on one line.
func (c Change) String() string {
	if c.brief != "" {
		return strings.ToLower(c.Name) + ": " + c.brief
	}
	return fmt.Sprintf("%s: from [%s] to [%s]", strings.ToLower(c.Name), c.From, c.To)
}

// Changes compares the terms with later ones of the same job. It leaves out what no update sets:
// added rounds, the end date and the first model.
func (t *Terms) Changes(next *Terms) (all []Change) {
	was, now := t.updatable(), next.updatable()
	for i, l := range was {
		if l == now[i] || l.Name == "Sums" && t.HideAmong == 0 { // Protection names new masks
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

// updatable returns the lines that an update may change. All terms have all of them.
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
	}
}

// maxNamedColumns is the most columns that a change names in a list.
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
		return "another order"
	}
	return strings.Join(parts, " and ")
}

// DescribeChanges words the changes of one update.
func DescribeChanges(all []Change) string {
	if len(all) == 0 {
		return "only settings that are not in its terms"
	}
	var texts []string
	for _, c := range all {
		texts = append(texts, c.String())
	}
	return strings.Join(texts, "; ")
}
