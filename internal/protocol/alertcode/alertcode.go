// Package alertcode defines the closed list of codes with which a masked node reports its open
// alerts. A code names a table or a model, and carries no column, value, figure or time.
package alertcode

// The codes about a table.
const (
	Import = "import"
	Labels = "labels"
)

// The codes about a model.
const (
	History   = "history"
	LateInput = "late_input"
	Drift     = "drift"
	Quality   = "quality"
	Baseline  = "baseline"
	Worse     = "worse" // the critical form of Baseline
)

// All returns the closed list of codes.
func All() []string {
	return []string{Import, Labels, History, LateInput, Drift, Quality, Baseline, Worse}
}

// IsAboutTable reports whether a code names a table, and not a model.
func IsAboutTable(code string) bool { return code == Import || code == Labels }
