package data

import (
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
)

// Options describe a file of rows in words, as configuration files and flags do. See CSV for their
// meaning.
type Options struct {
	Format string `json:"format,omitempty" yaml:"format"` // csv, jsonl or text; default: detected
	// between columns: one character, or tab; default: detected
	Separator string `json:"separator,omitempty" yaml:"separator"`
	// how 1249.5 is written: "1249.5", "1249,5", "1,249.5" or "1.249,5"; default: only unambiguous
	// numbers
	Numbers string `json:"numbers,omitempty" yaml:"numbers"`
	// whether 03/04/2026 is day-first or month-first; default: as a date near the start shows
	Dates string `json:"dates,omitempty" yaml:"dates"`
	// words for a missing value, separated by commas; default: NA, NULL and the like
	Missing string `json:"missing,omitempty" yaml:"missing"`
	// the word for true in a boolean label; default: true, yes, 1 and the like
	Positive string `json:"positive,omitempty" yaml:"positive"`
	// utf-8, utf-16, windows-1252 or gbk; default: UTF-8, or UTF-16 or GBK if detected
	Encoding string `json:"encoding,omitempty" yaml:"encoding"`
	SkipBad  int    `json:"skip_bad,omitempty" yaml:"skip_bad"` // most bad rows to skip
	// time zone, or offset such as +08:00, of dates that name none; default: the schema's, or UTC
	Zone string `json:"zone,omitempty" yaml:"zone"`
	// the sheet of an Excel workbook; default: the only one with values
	Sheet string `json:"sheet,omitempty" yaml:"sheet"`
	// the file is right, although it looks wrong
	AsIs bool `json:"as_is,omitempty" yaml:"as_is"`
}

// How converts the options. Its error names the first invalid one.
func (o Options) How() (Format, CSV, error) {
	how := CSV{Numbers: o.Numbers, Dates: o.Dates, Missing: o.Missing, Positive: o.Positive,
		Encoding: o.Encoding, SkipBad: o.SkipBad, Zone: o.Zone, Sheet: o.Sheet, AsIs: o.AsIs}
	format := Format(o.Format)
	switch {
	case format != "" && format != FormatCSV && format != FormatJSONL && format != FormatText:
		return "", how, setting.Errorf("format", " is %s, want csv, jsonl or text", schemas.Quoted(o.Format))
	case o.Separator != "" && format != "" && format != FormatCSV:
		return "", how, setting.Errorf("separator", " is for csv, not for %s", format)
	case o.SkipBad < 0:
		return "", how, setting.Errorf("skip_bad", " is %d, want a number of rows", o.SkipBad)
	case o.Separator == "tab" || o.Separator == `\t`:
		how.Separator = '\t'
	case o.Separator != "" && !strings.Contains(",;|\t", o.Separator):
		return "", how, setting.Errorf("separator", " is %s, want , ; | or tab", schemas.Quoted(o.Separator))
	case o.Separator != "":
		how.Separator = rune(o.Separator[0])
	}
	return format, how, how.Check()
}
