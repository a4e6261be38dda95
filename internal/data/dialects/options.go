package dialects

// Options holds the format options of a data file as they appear in configuration files and flags.
// See parse.Config for their meaning.
type Options struct {
	Format string `json:"format,omitempty" yaml:"format"` // csv, jsonl or text; default: detected
	// column separator: one character, or tab; default: detected
	Separator string `json:"separator,omitempty" yaml:"separator"`
	// number format, written as "1249.5", "1249,5", "1,249.5" or "1.249,5"; default: accept only
	// unambiguous numbers
	Numbers string `json:"numbers,omitempty" yaml:"numbers"`
	// whether 03/04/2026 is day-first or month-first; default: detected from dates near the start
	// of the file
	Dates string `json:"dates,omitempty" yaml:"dates"`
	// comma-separated words that mean a missing value; default: NA, NULL and similar
	Missing string `json:"missing,omitempty" yaml:"missing"`
	// the word that means true in a boolean label; default: true, yes, 1 and similar
	Positive string `json:"positive,omitempty" yaml:"positive"`
	// a web encoding, such as windows-1252, gbk or shift_jis; default: UTF-8 or UTF-16
	Encoding string `json:"encoding,omitempty" yaml:"encoding"`
	SkipBad  int    `json:"skip_bad,omitempty" yaml:"skip_bad"` // maximum number of bad rows to skip
	// time zone, or offset such as +08:00, for dates without one; default: the schema's zone, or
	// UTC
	Zone string `json:"zone,omitempty" yaml:"zone"`
	// the sheet to read from an Excel workbook; default: the only sheet that has values
	Sheet string `json:"sheet,omitempty" yaml:"sheet"`
	// accept the file despite validation warnings
	AsIs bool `json:"as_is,omitempty" yaml:"as_is"`
}
