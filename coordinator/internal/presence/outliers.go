package presence

import (
	"context"
	"maps"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// Most odd columns that are kept of a node's report, and most odd nodes in a job's status.
const maxOutlierColumns, maxOddNodes = 16, 64

// sanitizeOutliers returns a copy of bounded size that is safe to print.
func sanitizeOutliers(reported []*choirv1.OddColumn) (clean []*choirv1.OddColumn) {
	for _, c := range reported[:min(len(reported), maxOutlierColumns)] {
		clean = append(clean, &choirv1.OddColumn{Job: printable(c.GetJob()),
			Column: printable(c.GetColumn()), How: printable(c.GetHow()),
			SinceDay: c.GetSinceDay()})
	}
	return clean
}

// OutlierNodes returns the members that have told any coordinator that their numbers are far from a
// job's statistics, by name. A masked or private job has none, whatever nodes say.
func (p *Tracker) OutlierNodes(
	ctx context.Context, s *state.State, j *state.Job,
) []*choirv1.OddNode {
	schema := j.MustSpec().Schema
	if len(schema) == 0 || j.Declared().Guarded() {
		return nil
	}
	all := p.Fleet(ctx, s)
	maps.DeleteFunc(all, func(name string, one Status) bool {
		member, known := s.Nodes[name]
		return len(one.Report.GetOddColumns()) == 0 || !known || member.Revoked
	})
	if len(all) == 0 {
		return nil
	}
	parsed, err := schemas.ParseSchema(schema)
	if err != nil {
		return nil // no node has worked for such a job
	}
	return all.outliers(j.Name, parsed)
}

// outliers takes only the columns of numbers that the schema has, each once.
func (s Statuses) outliers(job string, schema *schemas.Schema) (nodes []*choirv1.OddNode) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		node, reported := &choirv1.OddNode{Node: name}, sanitizeOutliers(s[name].Report.GetOddColumns())
		for _, c := range schema.Columns {
			at := slices.IndexFunc(reported, func(outlier *choirv1.OddColumn) bool {
				return outlier.Job == job && outlier.Column == printable(c.Name)
			})
			if at >= 0 && c.Kind == schemas.Numeric {
				node.Columns = append(node.Columns, reported[at])
			}
		}
		if len(node.Columns) > 0 && len(nodes) < maxOddNodes {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
