package records

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Source identifies a till or another system that exports rows. The rows of two sources never meet.
// It is derived from the source's name, so it is the same in all tables.
type Source uint32

const (
	// Loose is the source of a row that meets every source. Such a row was posted, or was stored by
	// a version of choir without sources, and no file has repeated it since.
	Loose Source = iota
	// DefaultSource is the source of files that name none.
	DefaultSource
)

// MaxSourceName is the maximum length of a source's name, in characters.
const MaxSourceName = 100

// SourceOf returns the source with a name, in any case. The empty name is DefaultSource.
func SourceOf(name string) Source {
	name = strings.ToLower(strings.TrimSpace(name))
	if name == "" {
		return DefaultSource
	}
	sum := sha256.Sum256([]byte("choir/source/v1|" + name))
	return Source(binary.BigEndian.Uint32(sum[:]) | 1<<31)
}

// CheckSourceName returns an error if a name cannot be shown in a message.
func CheckSourceName(name string) error {
	if !utf8.ValidString(name) || utf8.RuneCountInString(name) > MaxSourceName ||
		strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("the source's name must be text of at most %d characters", MaxSourceName)
	}
	return nil
}

// Exports is the owner's declaration of what the files of one source hold. It decides what becomes
// of the stored rows that a file lacks. The zero value means that the owner has not said.
type Exports string

// The declarations.
const (
	// Complete files hold everything in their period. Stored rows that they lack are removed.
	Complete Exports = "complete"
	// Orders files hold whole orders. Only the absent lines of their own orders are removed.
	Orders Exports = "orders"
	// Rows files hold single rows, and remove nothing. Without ids, all their rows are new.
	Rows Exports = "rows"
)

// Check returns an error unless e is empty or one of the declarations.
func (e Exports) Check() error {
	switch e {
	case "", Complete, Orders, Rows:
		return nil
	}
	return fmt.Errorf("exports is %.40q; expected %s, %s or %s", string(e), Complete, Orders, Rows)
}
