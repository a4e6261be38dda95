package orders

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// maxTableBytes keeps the result of joinTables below the limit of audit.Confirmation.Skipped.
const maxTableBytes = 2000

// joinTables formats names for audit.Confirmation.Skipped, and counts those that do not fit.
func joinTables(names []string) string {
	text := ""
	for i, name := range names {
		longer := text + format.OneLine(name) + ", "
		if len(longer) > maxTableBytes {
			return fmt.Sprintf("%s%d more", text, len(names)-i)
		}
		text = longer
	}
	return strings.TrimSuffix(text, ", ")
}

// withColumnGap adds audit.GapColumn to a value of audit.Confirmation.Gaps.
func withColumnGap(gaps string) string {
	named := append(strings.Split(gaps, ","), audit.GapColumn)
	absent := func(gap string) bool { return !slices.Contains(named, gap) }
	return strings.Join(slices.DeleteFunc(audit.Gaps(), absent), ",")
}
