// Package rowfilter selects the rows of a file by the value of one column. It lets several nodes
// import one file, each its own rows, without a copy of the file for each.
package rowfilter

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// ErrNoColumn is wrapped by errors about a file that lacks the column.
var ErrNoColumn = errors.New("the file lacks the column that selects rows")

// Filter selects the rows in which a column has one of some values. The column need not be in the
// schema. Values are compared as texts, and a missing value is the empty text.
type Filter struct {
	Column string   `json:"column" yaml:"column"`
	Values []string `json:"values" yaml:"values"`
}

// Digest identifies the selected rows of the file that has a digest. Both digests are in hex. A nil
// filter selects all rows, and returns the file's digest.
func (f *Filter) Digest(file string) string {
	if f == nil {
		return file
	}
	values := slices.Sorted(slices.Values(f.Values))
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %q %q", file, f.Column, values)))
}
