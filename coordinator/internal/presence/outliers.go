package presence

import (
	"context"
	"maps"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/data/schemas"
	choirv1 "choir.example/proto/choir/v1"
)

// Limits on the number of outlier columns kept from a node's report, and on the number of outlier
// nodes in a job's status.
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

// OutlierNodes returns the nodes, sorted by name, that have reported to any coordinator that their
// numeric columns differ greatly from the job's statistics. It always returns nil for a masked or
// private job.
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
		return nil // no node can have trained a job with an invalid schema
	}
	return all.outliers(j.Name, parsed)
}

// outliers returns the nodes that report outlier columns for a job. It keeps only numeric columns
// of the schema and removes duplicates.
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
