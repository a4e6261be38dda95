package rollout

import (
	"fmt"

	"choir.example/internal/present/format"
)

// DescribeEvaluationData describes the data that a release's metrics were measured on. It returns
// "" if there are no rows. `nodes` is 0 for a public data set. `newest` is true if the nodes used
// only their newest validation rows.
func DescribeEvaluationData(nodes, rows int64, newest bool) string {
	switch {
	case rows == 0:
		return ""
	case nodes == 0:
		return "measured on " + format.Count(rows, "public row")
	case newest:
		return fmt.Sprintf("measured on the newest %s of %s", format.Count(rows, "validation row"),
			format.Count(nodes, "node"))
	}
	return fmt.Sprintf("measured on all %s of %s", format.Count(rows, "validation row"),
		format.Count(nodes, "node"))
}

// DescribeNewest replaces DescribeEvaluationData for a basket recommender. It takes the result of
// scorecard.Log.Newest.
func DescribeNewest(cases string) string { return "measured on each node's " + cases }
