package oversight

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/present/format"
)

// DescribeSkipped returns a sentence that names the tables that an erasure skipped, or "".
func (o Order) DescribeSkipped() string {
	const maxNodes = 20
	var nodes []string
	for _, node := range slices.Sorted(maps.Keys(o.Skipped)) {
		nodes = append(nodes, format.OneLine(fmt.Sprintf("%s (%s)", node, o.Skipped[node])))
	}
	if nodes == nil {
		return ""
	}
	return fmt.Sprintf("Order %d skipped tables that, according to their owners, describe no "+
		"customers: %s.", o.Number, JoinFirst(nodes, maxNodes))
}
