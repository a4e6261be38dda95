package validate

import "errors"

// ErrUnknownColumn is wrapped by errors about a column or key that is neither in the schema nor in
// its Ignore.
var ErrUnknownColumn = errors.New("the column is not in the schema")

// ErrMissingColumn is wrapped by errors about a header that lacks a column of the schema.
var ErrMissingColumn = errors.New("the file lacks a column of the schema")

// ErrLabelWords is wrapped by errors about a boolean label with its own words, such as 1 and 2.
var ErrLabelWords = errors.New("the label has words of its own")

// ErrMissingWord is wrapped by errors about a word that may stand for a missing value.
var ErrMissingWord = errors.New("a word for missing values is read only when asked for")

var (
	// ErrDecimalComma is wrapped by errors about numbers such as 1,5 if parse.Config does not allow
	// a decimal comma.
	ErrDecimalComma = errors.New("a decimal comma is read only when asked for")
	// ErrThousands is wrapped by errors about numbers that may mean a thousand times as much.
	ErrThousands = errors.New("it may be a thousand times as much")
)

// ErrEncoding is wrapped by errors about text that is not UTF-8 and whose encoding cannot be
// detected.
var ErrEncoding = errors.New("the text is not UTF-8")

// ErrOtherFile is wrapped by errors about files that are not text, or tables that cannot be read as
// rows. They say what to do.
var ErrOtherFile = errors.New("the file is of another kind")

// ErrOtherRows is wrapped by the error about a file to score that lacks most inputs of a model.
var ErrOtherRows = errors.New("the file has other rows than the model reads")
