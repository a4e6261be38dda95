package inference

import (
	"errors"
	"slices"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/productfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/reasons"
	"choir.example/internal/usererr"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// ErrorReply is the JSON object that the prediction server and the control socket return for a
// failed request.
type ErrorReply struct {
	Error string `json:"error"`
	// Reason is a machine-readable error code. The codes are listed in proto/wire.md.
	Reason string `json:"reason,omitempty"`
	// BadRow is true if the error is about one invalid row (a validate.BadRow).
	BadRow bool `json:"bad_row,omitempty"`
	// `Strict` is true if the rows were rejected only because the table's schema lacks the setting
	// `grow: true`.
	Strict bool `json:"strict,omitempty"`

	// The remaining fields are set only by NewCommandErrorReply.
	Reasons string `json:"reasons,omitempty"` // all codes that apply, separated by spaces
	Hint    string `json:"hint,omitempty"`    // advice for the node owner
}

// namedErrors lists the values of ErrorReply.Reason, each with the sentinel error that it
// represents. If an error matches several sentinel errors, the first in the list is used.
var namedErrors = []struct {
	name string
	err  error
}{
	{"DISK_FULL", store.ErrDiskFull},
	{"CATALOGUE_COLUMNS", productfile.ErrColumns},
	{"REPEATED_ID", store.ErrRepeatedID},
	{"DOUBT", validate.ErrRejected},
	{"ZONE", validate.ErrZone},
	{"TOTALS", validate.ErrTotals},
	{"DECIMAL_COMMA", validate.ErrDecimalComma},
	{"THOUSANDS", validate.ErrThousands},
	{"DATES", schemas.ErrDates},
	{"MISSING_WORD", validate.ErrMissingWord},
	{"LABEL_WORDS", validate.ErrLabelWords},
	{"ENCODING", validate.ErrEncoding},
	{"OTHER_FILE", validate.ErrOtherFile},
	{"WHICH_SHEET", validate.ErrSheet},
	{"UNKNOWN_COLUMN", validate.ErrUnknownColumn},
	{"NEW_ID", schemas.ErrNewID},
	{"OVERLAP", store.ErrOverlap},
	{"UNDECLARED", store.ErrUndeclared},
	{"OTHER_SOURCE", store.ErrOtherSource},
	{"OLDER_FILE", store.ErrOlderFile},
	{"NO_KEY", errNoKey},
	{"REPEATED_KEY", store.ErrRepeatedKey},
	{"TOO_MANY_ROWS", store.ErrTooManyRows},
	{"KEY_REUSED", store.ErrTokenReused},
	{"STORE_TOO_LARGE", store.ErrTooLarge},
	{"NOT_STORED", store.ErrNotStored},
	{"NOT_IMPORTED", store.ErrNotImported},
	{"HOLDS_ROWS", store.ErrHoldsRows},
	{"NO_TABLE", store.ErrNoTable},
	{"WHICH_TABLE", store.ErrWhichTable},
	{"NO_SCHEMA", store.ErrNoSchema},
	{"OTHER_KEY", seal.ErrRecipient},
	{"DAMAGED_BACKUP", store.ErrDamagedBackup},
	{"NO_BACKUP", store.ErrNoBackup},
	{"BAD_RECIPIENT", seal.ErrBadRecipient},
	{"BAD_IDENTITY", seal.ErrBadIdentity},
	{"UNKNOWN_PREDICTION", ErrUnknownPrediction},
	{string(reasons.UnknownPath), reasons.UnknownPath},
	{string(reasons.UnknownField), schemas.ErrUnknownField},
	{string(reasons.AwaitsEnrolment), reasons.AwaitsEnrolment},
}

// newErrorReply returns the reply for err. If err matches a known sentinel error, the reply's
// Reason field holds the code for that error.
func newErrorReply(err error) ErrorReply {
	e := ErrorReply{Error: err.Error(), Strict: errors.Is(err, growth.ErrStrict)}
	for _, r := range namedErrors {
		if errors.Is(err, r.err) {
			e.Reason = r.name
			break
		}
	}
	return e
}

// NewCommandErrorReply is like newErrorReply, for the node owner's commands. It keeps everything by
// which a command chooses its advice.
func NewCommandErrorReply(err error) ErrorReply {
	e := newErrorReply(err)
	e.BadRow = errors.As(err, new(*validate.BadRow))
	for _, r := range namedErrors {
		if errors.Is(err, r.err) {
			e.Reasons = strings.TrimSpace(e.Reasons + " " + r.name)
		}
	}
	if hinted, ok := errors.AsType[*usererr.Hinted](err); ok {
		e.Hint = hinted.Hint
	}
	return e
}

// Err converts the reply back to an error. The result matches the same sentinel error as the node's
// original error.
func (e ErrorReply) Err() error {
	err := errors.New(e.Error)
	for _, r := range namedErrors {
		if r.name == e.Reason || slices.Contains(strings.Fields(e.Reasons), r.name) {
			err = usererr.WithKind(err, r.err)
		}
	}
	if e.Strict {
		err = usererr.WithKind(err, growth.ErrStrict)
	}
	if e.BadRow {
		err = &validate.BadRow{Err: err}
	}
	if e.Hint != "" {
		err = usererr.WithHint(err, e.Hint)
	}
	return err
}
