package job

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/job/mechanism"
)

// TextDisclosure says what the releases of a job with a text label reveal.
const TextDisclosure = "the model can memorise the texts that train it, and every party receives " +
	"it; secure aggregation does not prevent this, and an erasure does not undo it"

// DescribeProtection tells a node's owner how a job protects the node's rows.
func DescribeProtection(p mechanism.Privacy) string {
	var parts []string
	if masks := mechanism.MasksOf(p); masks.On {
		parts = append(parts, fmt.Sprintf("secure aggregation: the coordinators see only sums of at "+
			"least %d nodes", masks.LeastSum()))
	}
	if p.Protects() {
		parts = append(parts, "differential privacy: "+mechanism.Of(p).Guarantee(p))
	}
	return cmp.Or(strings.Join(parts, "; "), "none: rows stay here, but the coordinators see this "+
		"node's updates, statistics and metrics")
}
