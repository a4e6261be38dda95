package dialects

// Options describe a file of rows in words, as configuration files and flags do. See parse.Config
// for their meaning.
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
