package presence

import (
	"context"
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// An outlier column is a column whose values on one node differ greatly from a job's statistics.
// These constants limit how many such columns are kept from a node's report, and how many affected
// nodes are listed in a job's status.
const maxOutlierColumns, maxOddNodes = 16, 64

// sanitizeOutliers returns a copy of the outlier columns that a node has reported. The copy is
// limited in size and safe to print.
func sanitizeOutliers(reported []*choirv1.OddColumn) (clean []*choirv1.OddColumn) {
	for _, c := range reported[:min(len(reported), maxOutlierColumns)] {
		clean = append(clean, &choirv1.OddColumn{Job: printable(c.GetJob()),
			Column: printable(c.GetColumn()), How: printable(c.GetHow()),
			SinceDay: c.GetSinceDay()})
	}
	return clean
}

// OutlierNodes returns the nodes whose numeric columns differ greatly from the job's statistics,
// sorted by name. It uses the reports that nodes have sent to any coordinator. It always returns
// nil for a masked or private job.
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
		return nil // No node can have trained with an invalid schema, so there are no outliers to report.
	}
	return all.outliers(j.Name, parsed)
}

// outliers returns the nodes that report columns whose values differ greatly from a job's
// statistics. It ignores duplicate reports, and reports about anything other than a numeric column
// of the schema.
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
