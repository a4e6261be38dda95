package orders

import (
	"fmt"
	"strings"

	"choir.example/internal/present/format"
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
