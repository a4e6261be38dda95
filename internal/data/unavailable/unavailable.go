// Package unavailable defines the requests and replies for the items that a table's recommenders
// must omit, such as those that are sold out. The table's catalogue stores them.
package unavailable

import (
	"encoding/json"
	"errors"
)

// MaxChange limits the items that one request names.
const MaxChange = 1 << 18

// ErrInvalid is wrapped by the errors for a change that a retry cannot fix.
var ErrInvalid = errors.New("invalid list of unavailable items")

// List is a sorted set of item names.
type List struct {
	Items []string `json:"items"`
}

// Change edits a list. Its fields are applied in order, and its zero value changes nothing.
type Change struct {
	Set    []Name `json:"set"` // replaces the list, unless it is nil
	Add    []Name `json:"add"`
	Remove []Name `json:"remove"`
}

// Name is an item's name as it appears in data files.
type Name string

// UnmarshalJSON accepts a string or a number.
func (n *Name) UnmarshalJSON(b []byte) error {
	if b[0] != '"' && json.Unmarshal(b, (*json.Number)(n)) == nil {
		return nil
	}
	return json.Unmarshal(b, (*string)(n))
}
