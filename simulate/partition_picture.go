package simulate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/simulate/partition"
)

// Picture returns the distribution of examples among nodes for the run that x and cfg describe,
// without running it. It excludes examples that are moved to the coordinators' side or held out for
// evaluation.
func Picture(x Experiment, cfg RunConfig) (partition.Picture, error) {
	t, err := newTrial(x, cfg)
	if err != nil {
		return partition.Picture{}, fmt.Errorf("experiment %s: %w", x.Name, err)
	}
	p := partition.NewPicture(t.parts, t.data.Examples())
	p.Column, p.Values = t.partitionValues()
	if s := t.data.Schema; s != nil && len(p.Labels) > 0 {
		p.Label, p.Classes = s.Label, classNames(s)
	}
	if d := t.data.Trainer; d != nil {
		p.Label = d.Label
		p.Classes = d.Classes
	}
	return p, nil
}

// classNames returns the names of the label's classes, indexed by class number.
func classNames(s *schemas.Schema) []string {
	i := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Name == s.Label })
	switch s.Columns[i].Kind {
	case schemas.Boolean:
		return []string{"no", "yes"}
	case schemas.Category:
		return s.Columns[i].Categories
	}
	return nil
}

// partitionValues returns the column that the examples were partitioned by, and each node's values
// in that column. It returns zero values if the partition is not by column or the values have no
// names.
func (t *trial) partitionValues() (column string, values []string) {
	by, ok := t.partitioner.(partition.Column)
	if !ok {
		return "", nil
	}
	column = cmp.Or(by.Name, t.data.Natural)
	named := false
	for _, part := range t.parts {
		groups := map[int32]bool{}
		for _, e := range part {
			groups[t.data.Columns[column][e]] = true
		}
		var names []string
		for _, g := range slices.Sorted(maps.Keys(groups)) {
			name := t.data.GroupName(column, g)
			named = named || name != ""
			names = append(names, cmp.Or(name, "(none)"))
		}
		values = append(values, joinFirstNames(names))
	}
	if !named {
		return "", nil
	}
	return column, values
}

// joinFirstNames joins names for display. If there are more than four, it lists only the first
// three.
func joinFirstNames(names []string) string {
	if more := len(names) - 3; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:3], ", "), more)
	}
	return strings.Join(names, ", ")
}
