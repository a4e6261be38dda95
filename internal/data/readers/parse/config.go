package parse

import (
	"io/fs"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Config says how a file of rows is written, where the file itself does not show it, and what to do
// about bad rows. The zero value detects what it can, returns an error for values with two possible
// readings, and accepts no bad row. Separator is only for CSV files; the other fields apply to
// every format.
type Config struct {
	// ',', ';', '|' or '\t'; 0 for the one that finds most columns of the schema in the header
	Separator rune
	// numbers are written as 1,5: the same as Numbers "1249,5", but with only a warning where that is
	// unlikely
	DecimalComma bool
	// number of bad rows that may be left out; with one more the whole file is rejected
	SkipBad int

	// how 1249.5 is written, such as "1.249,5"; empty for a decimal point, or any unambiguous form
	Numbers string `json:",omitempty"`
	// the order in dates such as 03/04/2026: "day-first" or "month-first"; if empty, a date such as
	// 21/04/2026 must show it, earlier in the file or in its first 64 KiB
	Dates string `json:",omitempty"`
	// the time zone of dates that name none, such as "Asia/Shanghai" or "+08:00"; empty for that
	// of the schema's time column, or else UTC
	Zone string `json:",omitempty"`
	// words for a missing value, separated by commas, such as "NA,NULL"
	Missing string `json:",omitempty"`
	// the word for true in a boolean label that uses other words than those choir knows
	Positive string `json:",omitempty"`
	// "utf-8", "utf-16", "windows-1252" or "gbk"; empty to detect it
	Encoding string `json:",omitempty"`
	// the name of a workbook's sheet; empty if only one visible sheet has values
	Sheet string `json:",omitempty"`
	// the file is right, whatever speaks against it
	AsIs bool `json:",omitempty"`
	// is for the choir command, which divides a file among nodes by it; nil selects all rows
	Filter *Filter `json:",omitempty"`
	// The file is its reader's own, and may unpack to any size that memory and disk allow. Others
	// may unpack to 16 MiB, or to 200 times their size.
	Own bool `json:"-"`
	// is for a node's tables, which compare the file with their earlier rows; may be nil
	Review *validate.Review `json:"-"`
	// rows may lack their label, which is then NaN, and the file its column
	Unlabelled bool `json:"-"`
	// the rows are a few events and no export, so all its JSON objects may lack the owner
	Batch bool `json:"-"`
	// limits the memory and temporary files of Parquet files, workbooks and images; may be nil
	Room *grid.Room `json:"-"`
	// is set before each row is passed on: whether its time is Zoneless, in no sure zone; may be nil
	Zoneless *bool `json:"-"`
	// is set for a folder of Parquet parts, whose lines count on through all of them: it returns the
	// part that holds a line, and the line in it; may be nil
	Place *func(line int) (part string, own int) `json:"-"`
	// how a table's earlier files were written; nil if nothing is remembered
	Earlier *dialects.Dialect `json:"-"`
	// whether the file's zone, from Zone or from the file itself, replaces the schema's; UTC never
	// replaces a zone. See Skipped.Zone.
	SetsZone bool `json:"-"`

	// Bad receives every bad row, with all that is wrong in it. The file is then read to the end
	// before it is rejected for its bad rows. May be nil.
	Bad validate.BadRows `json:"-"`
	// Growth takes the values that the schema lacks, if that has Grow. It must have begun with that
	// schema, and the rows fit its own. If it is nil, such values make bad rows.
	Growth *growth.Growth `json:"-"`

	images fs.FS // has the images that rows name by their paths; may be nil
}

// Check returns an error that names the first invalid setting.
func (c Config) Check() error {
	for _, f := range []struct {
		key, value string
		words      []string
	}{
		{"numbers", c.Numbers, dialects.NumberForms},
		{"dates", c.Dates, []string{schemas.DatesDayFirst, schemas.DatesMonthFirst}},
		{"encoding", c.Encoding, []string{dialects.EncodingUTF8, dialects.EncodingUTF16,
			dialects.EncodingWindows, dialects.EncodingGBK}},
	} {
		if f.value != "" && !slices.Contains(f.words, f.value) {
			return setting.Errorf(f.key, " is %s, want %s", schemas.Quoted(f.value),
				strings.Join(f.words, ", "))
		}
	}
	switch {
	case c.Separator != 0 && !slices.Contains(separators, c.Separator):
		return setting.Errorf("separator", " is %q, want one of %q", c.Separator, separators)
	case c.DecimalComma && c.Numbers != "" && c.Numbers != dialects.NumbersComma:
		return setting.Errorf("numbers", " is %s, beside a decimal comma", c.Numbers)
	}
	_, err := LoadZone(c.Zone)
	return err
}

// separators that a header may use, the most likely first
var separators = []rune{',', ';', '\t', '|'}

// SetImageDir lets the rows of a file name images by their paths in dir.
func (c *Config) SetImageDir(dir fs.FS) { c.images = dir }
