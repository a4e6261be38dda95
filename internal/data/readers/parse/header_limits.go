package parse

import (
	"fmt"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// ErrTooWide ends the errors about a file with more columns than a schema can have.
var ErrTooWide = fmt.Errorf("a schema has at most %d columns; export fewer, or write a schema "+
	"with grow: true that lists only those you need", schemas.MaxColumns)

// CheckWidth refuses a header with too many names, before a draft spends time and memory on them.
func CheckWidth(header []string) error {
	named := 0
	for _, name := range header {
		if name != "" {
			named++
		}
	}
	if named > schemas.MaxColumns {
		return fmt.Errorf("the file has %d columns, but %w", named, ErrTooWide)
	}
	return nil
}

// CheckName returns an error if a schema could not contain the name.
func CheckName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("column %s: %w", schemas.Quoted(name), validate.ErrEncoding)
	}
	return nil
}
