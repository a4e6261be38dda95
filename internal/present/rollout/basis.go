package rollout

import (
	"fmt"

	"choir.example/internal/present/format"
)

// DescribeEvaluationData says what a release's figures were measured on: so many rows of so many
// nodes, which may have read only their newest. No nodes stand for a public set. It is empty
// without rows.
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
