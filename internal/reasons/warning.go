package reasons

// Warning identifies a validation warning that a table stores beside its text.
type Warning struct {
	Code   Code   `json:"code,omitempty"`   // empty if nothing depends on the kind of warning
	Column string `json:"column,omitempty"` // empty if it concerns whole rows
}

// Codes of validation warnings.
const (
	NumbersLarger  Code = "numbers_larger"
	NumbersSmaller Code = "numbers_smaller"
)
