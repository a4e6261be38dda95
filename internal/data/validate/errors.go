package validate

import "errors"

// ErrUnknownColumn is wrapped by errors about a column or JSON key that is neither in the schema
// nor in its Ignore list.
var ErrUnknownColumn = errors.New("the column is not in the schema")

// ErrMissingColumn is wrapped by errors about a header that lacks a column of the schema.
var ErrMissingColumn = errors.New("the file lacks a column of the schema")

// ErrLabelWords is wrapped by errors about a boolean label with non-standard values, such as 1 and
// 2.
var ErrLabelWords = errors.New("the boolean label has non-standard values")

// ErrMissingWord is wrapped by errors about a cell whose text looks like a placeholder for a
// missing value.
var ErrMissingWord = errors.New("text that marks a missing value must be declared explicitly")

var (
	// ErrDecimalComma is wrapped by errors about numbers such as 1,5 if parse.Config does not allow
	// a decimal comma.
	ErrDecimalComma = errors.New("a decimal comma must be enabled explicitly")
	// ErrThousands is wrapped by errors about numbers such as 1.249, whose separator could be
	// either a decimal separator or a thousands separator.
	ErrThousands = errors.New("the separator may be a thousands separator")
)

// ErrEncoding is wrapped by errors about text that is neither Unicode nor in the encoding that the
// user named.
var ErrEncoding = errors.New("the text is not UTF-8")

// ErrOtherFile is wrapped by errors about files that are not text, or whose contents cannot be read
// as rows. Those errors include advice on what to do.
var ErrOtherFile = errors.New("the file type is not supported")

// ErrSheet is wrapped by errors about which sheet of a valid workbook to read.
var ErrSheet = errors.New("no sheet is chosen")

// ErrOtherRows is wrapped by the error about a batch prediction file that lacks inputs of the model,
// if the AsIs option could accept it.
var ErrOtherRows = errors.New("the file lacks input columns of the model")

// ErrIncompleteEvent is wrapped by the error for a posted event that has no visitor, or has neither
// an item nor a search term.
var ErrIncompleteEvent = errors.New("the event is incomplete")
