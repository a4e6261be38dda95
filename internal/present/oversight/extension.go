package oversight

import (
	"fmt"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// DescribeExtension summarises the proposed values that were added to a job's schema.
func DescribeExtension(r *audit.SchemaExtended) string {
	const maxNamed = 5
	var parts []string
	for _, a := range r.Added {
		parts = append(parts,
			fmt.Sprintf("%s from %s (%s)", a.Column, a.Node, JoinFirst(a.Values, maxNamed)))
	}
	return format.OneLine("added proposed values of " + JoinFirst(parts, maxNamed))
}
