package infer

// None is the name that turns off a choice, such as the group column.
const None = "none"

// Choices overrides the decisions of a draft. A zero field leaves its decision to the draft. Errors
// and notes refer to each field by its command-line flag.
type Choices struct {
	Filled     bool     // the label is true if its cell has a value
	Since      string   // the label is the time from this column's date to its own
	Time       string   // the time column
	LabelDelay string   // see schemas.Schema.LabelDelay
	Ignore     []string // columns that must not be inputs
	Keep       []string // columns that must be inputs
	Key        []string // the key columns, or None
	Group      string   // the group column, or None
	Inherit    []string // the columns that inherit from their group's first row, or None
	Owner      string   // the owner column, or None
}
