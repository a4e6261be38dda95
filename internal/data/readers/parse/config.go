package parse

import (
	"io/fs"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/charset"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Config holds the format options that cannot be detected from a data file, and the policy for
// invalid rows. The zero value detects as much as possible, returns an error for ambiguous values,
// and tolerates no invalid rows. Separator applies only to CSV files; the other fields apply to
// every format.
type Config struct {
	// Separator is ',', ';', '|' or '\t'. If it is 0, the parser tries each one on the header, and
	// picks the one that yields the most column names from the schema.
	Separator rune
	// DecimalComma means that numbers use a decimal comma, as in "1,5". The Numbers field can specify
	// the same format, but is stricter. With DecimalComma, a file that seems to use another format
	// causes only a warning.
	DecimalComma bool
	// SkipBad is the maximum number of invalid rows to skip. If there are more, the whole file is
	// rejected.
	SkipBad int

	// Numbers gives the number format by example: it is the number 1249.5 as the file would write
	// it, such as "1.249,5". If Numbers is empty, the file's numbers must use a decimal point or be
	// otherwise unambiguous.
	Numbers string `json:",omitempty"`
	// Dates is the field order in dates such as 03/04/2026: "day-first" or "month-first". If it is
	// empty, the order is inferred from an unambiguous date such as 21/04/2026, which must occur
	// earlier in the file or in its first 64 KiB.
	Dates string `json:",omitempty"`
	// Zone is the time zone for times that do not specify one, such as "Asia/Shanghai" or "+08:00".
	// It defaults to the zone of the schema's time column, or else UTC.
	Zone string `json:",omitempty"`
	// Missing is a comma-separated list of strings that denote a missing value, such as "NA,NULL".
	Missing string `json:",omitempty"`
	// Positive is the value that means true in a boolean label. It is needed if the file uses
	// values that choir does not recognise as booleans.
	Positive string `json:",omitempty"`
	// Encoding is the web name of the encoding of a file that is not Unicode, such as
	// "windows-1252" or "shift_jis". UTF-8 and UTF-16 need none.
	Encoding string `json:",omitempty"`
	// Sheet is the name of the workbook sheet to read. It may be empty if only one visible sheet
	// contains data.
	Sheet string `json:",omitempty"`
	// AsIs accepts the file despite validation warnings.
	AsIs bool `json:",omitempty"`
	// Filter selects the rows to read; nil selects all rows. The choir command uses it to partition
	// a file among nodes.
	Filter *Filter `json:",omitempty"`
	// Own marks the file as trusted because users supplied it themselves. A trusted file may
	// decompress to any size that memory and disk allow. Other files are limited to 16 MiB or 200
	// times their size, whichever is larger.
	Own bool `json:"-"`
	// Review, if not nil, validates the file against the existing rows of a node's table.
	Review *validate.Review `json:"-"`
	// Unlabelled allows rows without a label, and files without the label column. A missing label
	// is NaN.
	Unlabelled bool `json:"-"`
	// keepWaiting and keepPending are set by KeepWaiting and KeepPending.
	keepWaiting, keepPending bool
	// streamBaskets is set by StreamBaskets.
	streamBaskets bool
	// reuseRows is set by ReuseRows.
	reuseRows bool
	// stored is set by WithStoredTimes.
	stored StoredTimes
	// Batch means that the input is a small batch of JSON events rather than a full export. In such
	// a batch, the column that identifies a row's owner may be absent from every event. In an event
	// log, a row of a batch may lack its time, and is invalid without a visitor or an action.
	Batch bool `json:"-"`
	// Room, if not nil, limits the memory and temporary disk space used to read Parquet files,
	// workbooks and images.
	Room *grid.Room `json:"-"`
	// Zoneless, if not nil, points to a flag that the parser sets before it delivers each row. The
	// flag is true if the time zone of that row's time is not known for certain.
	Zoneless *bool `json:"-"`
	// Aliases, if not nil, is set before each row is delivered. It holds the hash of the row's
	// customer in lower case if that is an e-mail address with capitals, and is empty otherwise.
	Aliases *records.Aliases `json:"-"`
	// Omitted, if not nil, receives the rows of the file that are not delivered. The row is valid
	// only during the call. Its categories are numbered as in Growth at that moment. It is a
	// pointer so that programs can compare options with ==.
	Omitted *func(row schemas.Row, why Omission) error `json:"-"`
	// Place is an optional output that is set if the input is a directory of Parquet files. Lines
	// are numbered consecutively across those files. The parser stores in *Place a function that
	// converts such a line number to a file name and a line within that file.
	Place *func(line int) (part string, own int) `json:"-"`
	// Earlier holds the format options saved from earlier imports into the same table, or nil if
	// format options are not saved.
	Earlier *dialects.Dialect `json:"-"`
	// SetsZone allows the file's time zone to replace the schema's time zone, but a zone is never
	// replaced by UTC. The file's time zone comes from the Zone field or from the file's metadata.
	// See also Skipped.Zone.
	SetsZone bool `json:"-"`

	// Bad, if not nil, receives every invalid row with all of its errors. The file is then read to
	// the end before it is rejected for having too many invalid rows.
	Bad validate.BadRows `json:"-"`
	// Growth adds new values from the file, such as new categories, to a schema that has Grow set.
	// The parsed rows then conform to the extended schema. Growth must have been created from the
	// schema that is used to read the file. If Growth is nil, rows with new values are invalid.
	Growth *growth.Growth `json:"-"`

	// Shared, if not nil, supplies the rows of a CSV file.
	Shared *SharedRows `json:"-"`

	images fs.FS // contains the image files that rows refer to by path; may be nil
}

// Check returns an error that names the first invalid setting.
func (c Config) Check() error {
	for _, f := range []struct {
		key, value string
		words      []string
	}{
		{"numbers", c.Numbers, dialects.NumberForms},
		{"dates", c.Dates, []string{schemas.DatesDayFirst, schemas.DatesMonthFirst}},
	} {
		if f.value != "" && !slices.Contains(f.words, f.value) {
			return setting.Errorf(f.key, " is %s; expected one of %s", schemas.Quoted(f.value),
				strings.Join(f.words, ", "))
		}
	}
	switch {
	case c.Encoding != "" && charset.Name(c.Encoding) == "":
		return setting.Errorf("encoding", " is %s; expected a web encoding, such as windows-1252, "+
			"gbk or shift_jis", schemas.Quoted(c.Encoding))
	case c.Separator != 0 && !slices.Contains(separators, c.Separator):
		return setting.Errorf("separator", " is %q; expected one of %q", c.Separator, separators)
	case c.DecimalComma && c.Numbers != "" && c.Numbers != dialects.NumbersComma:
		return setting.Errorf("numbers", " is %s, which conflicts with the decimal comma setting",
			c.Numbers)
	}
	_, err := LoadZone(c.Zone)
	return err
}

// separators lists the supported field separators, most common first.
var separators = []rune{',', ';', '\t', '|'}

// SetImageDir allows rows to refer to image files by their paths in dir.
func (c *Config) SetImageDir(dir fs.FS) { c.images = dir }

// KeepPending is like KeepWaiting, and also delivers the rows with a pending label, as a table
// stores them. Skipped.NoOutcome does not count those.
func KeepPending(c Config) Config {
	c.keepPending = true
	return KeepWaiting(c)
}

// KeepWaiting returns options that deliver the rows without a label, if the schema has a label
// delay. Skipped.NoOutcome counts them, and their label is NaN. Unlike Config.Unlabelled, the
// options still require the label column. The file may lack all history features.
func KeepWaiting(c Config) Config {
	c.keepWaiting = true
	return c
}

// StreamBaskets returns options that leave the histories empty if the schema sets Baskets. The rows
// then arrive in file order, and are not held in memory.
func StreamBaskets(c Config) Config {
	c.streamBaskets = true
	return c
}

// ReuseRows returns options under which a row is valid only until the callback returns.
func ReuseRows(c Config) Config {
	c.reuseRows = true
	return c
}

// WithStoredTimes returns options for a table that has rows.
func WithStoredTimes(c Config, stored StoredTimes) Config {
	c.stored = stored
	return c
}
