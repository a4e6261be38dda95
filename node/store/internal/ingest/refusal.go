package ingest

import "errors"

// The reasons for which an import refuses a file that it could read. The errors give counts and
// name the earlier file, but hold no values.
var (
	// ErrUndeclared means that the result depends on what the source's files hold. Source.Exports
	// settles it.
	ErrUndeclared = errors.New("it is not known what the exports of this source hold")
	// ErrOtherSource means that the file contradicts the stored rows, as another till's file would.
	// Source.System or Source.Replace settles it.
	ErrOtherSource = errors.New("the file seems to come from another source")
	// ErrOlderFile means that the file is older than the table, and would undo later changes.
	// Source.Replace settles it.
	ErrOlderFile = errors.New("the file is older than the stored rows")
)
