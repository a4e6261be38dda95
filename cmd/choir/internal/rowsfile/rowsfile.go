// Package rowsfile opens data files and their schemas for the choir commands. Flags defines the
// format options, such as --separator and --numbers. ReadSchema reads a schema file, Draft and
// DraftShared infer a schema from data, and Hint suggests a fix for a read error.
package rowsfile

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Flags holds the command-line flags that describe the format of a data file. The same options have
// the same names in configuration files.
type Flags struct {
	Separator    string `help:"CSV field separator: a character, or tab. Default: detected from the header." placeholder:"CHAR" group:"Data file format:"`
	Numbers      string `help:"Number format of the file. Pass one of these examples: 1249.5 or 1249,5 or 1,249.5 or 1.249,5. Required if the file is ambiguous." placeholder:"EXAMPLE" group:"Data file format:"`
	DecimalComma bool   `help:"The same as --numbers 1249,5." group:"Data file format:"`
	Dates        string `help:"Order of day and month in dates such as 03/04/2026: day-first or month-first. Required unless a date near the start of the file is unambiguous." placeholder:"ORDER" group:"Data file format:"`
	Zone         string `help:"Time zone for dates that have none, such as Asia/Shanghai or +08:00. Default: the --zone of an earlier import, the zone of the table or schema, or UTC." placeholder:"ZONE" group:"Data file format:"`
	Missing      string `help:"Words that mean a missing value, such as NA,NULL,-. An empty field is always a missing value." placeholder:"WORDS" group:"Data file format:"`
	Positive     string `help:"The label value that means true, for a boolean label. For example, pass ja for the values ja and nein, or 2 for the values 1 and 2. When a schema is drafted, this may be several of the label's values, separated by commas." placeholder:"WORD" group:"Data file format:"`
	Encoding     string `help:"Encoding of text that is not Unicode, such as windows-1252, gbk or shift_jis." placeholder:"NAME" group:"Data file format:"`
	Sheet        string `help:"The sheet to read from an .xlsx file. Required if several sheets contain data." placeholder:"NAME" group:"Data file format:"`
	SkipBad      int    `help:"Skip up to N bad rows. If there are more, the command fails." placeholder:"N" group:"Data validation:"`
	AsIs         bool   `help:"Accept the file despite all validation warnings, such as a sudden change of scale or a row that looks like a total. In a draft, also accept every finding whose hint names this flag." group:"Data validation:"`
}

func (f *Flags) options(format string) dialects.Options {
	return dialects.Options{
		Format: format, Separator: f.Separator, Numbers: f.Numbers, Dates: f.Dates, Missing: f.Missing,
		Positive: f.Positive, Encoding: f.Encoding, SkipBad: f.SkipBad, Zone: f.Zone, Sheet: f.Sheet,
		AsIs: f.AsIs,
	}
}

// ReadOptions returns the file format and the reader settings that the flags select. Errors name
// the invalid flag.
func (f *Flags) ReadOptions(format string) (readers.Format, readers.CSV, error) {
	found, how, err := readers.Configure(f.options(format))
	how.DecimalComma, how.Own = f.DecimalComma, true
	if err == nil {
		err = how.Check()
	}
	if settingErr := (*setting.Error)(nil); errors.As(err, &settingErr) {
		flag := "--" + strings.ReplaceAll(settingErr.Path, "_", "-")
		return found, how, usererr.Usage(flag+settingErr.Err.Error(), "")
	}
	return found, how, err
}

// Open opens a data file and returns it with its size in bytes.
func Open(path string) (*os.File, int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, usererr.FileError("data", err)
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory", path)
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

// hints maps kinds of errors in data files to hints.
var hints = []struct {
	kind error
	hint string
}{
	{validate.ErrRejected, "correct the file or, if it is already correct, accept it with --as-is"},
	{validate.ErrTotals,
		"use --skip-bad 1 to skip a row of totals; if the row is ordinary data, use --as-is instead of " +
			"--skip-bad"},
	{validate.ErrThousands,
		"if the point or comma separates thousands, use --numbers 1,249.5 or --numbers 1.249,5; " +
			"otherwise use --numbers 1249.5 or --numbers 1249,5"},
	{validate.ErrDecimalComma, "use --numbers 1249,5"},
	{schemas.ErrDates, "use --dates day-first or --dates month-first"},
	{validate.ErrMissingWord,
		"list the words that mean a missing value, such as --missing NA,NULL"},
	{validate.ErrLabelWords, "specify the label value that means true, such as --positive ja. If a " +
		"value means that the outcome is not known yet, draft with --pending VALUE, or add " +
		"pending: [VALUE] to the label in the schema"},
	{validate.ErrEncoding, "name the file's encoding, such as --encoding windows-1252 (Western " +
		"Europe, the Americas), gbk (China) or shift_jis (Japan), or save the file as CSV UTF-8 " +
		"or .xlsx"},
	{infer.ErrLabel, "choose the column to predict with --label COLUMN"},
	{validate.ErrOtherFile,
		"choir reads CSV, JSON lines, Parquet, .xlsx and labelled texts, with or without gzip"},
	{validate.ErrSheet, "choose the sheet with --sheet NAME"},
	{validate.ErrUnknownColumn, "if this is another name for a column in the schema, add it to that " +
		"column's aliases; otherwise list it under ignore in the schema"},
}

// GrowthHint is the hint for an id that is not in the schema.
const GrowthHint = "if the id is new, extend the schema: (1) add the id to the column's " +
	"categories, or raise the column's max; (2) raise the max of any history column built from this " +
	"column; (3) run choir data schema FILE on the node. The node keeps its rows"

const strictHint = "set grow: true in the schema to accept new values, extra or missing columns, " +
	"and days or rows without an outcome"

// Hint returns the hint for an error in a data file. It returns "" if no option or correction is
// known to help.
func Hint(err error) string {
	hint := hintByKind(err)
	if hint == "" && errors.As(err, new(*validate.BadRow)) {
		return "correct the file, or skip bad rows with --skip-bad N"
	}
	return hint
}

// ScoringHint is like Hint, for batch prediction. It omits advice that applies only to an import.
func ScoringHint(err error) string {
	if errors.Is(err, schemas.ErrNewID) || errors.Is(err, validate.ErrTotals) {
		return ""
	}
	return hintByKind(err)
}

func hintByKind(err error) string {
	if errors.Is(err, validate.ErrZone) { // --as-is would read the times in the wrong zone
		return "name the file's time zone with --zone"
	}
	var matched []string
	for _, c := range hints {
		if errors.Is(err, c.kind) {
			matched = append(matched, c.hint)
		}
	}
	// Suggest extending the schema only if no other hint matched, because the other causes are more
	// likely.
	if len(matched) == 0 && errors.Is(err, schemas.ErrNewID) {
		matched = append(matched, GrowthHint)
	}
	if errors.Is(err, growth.ErrStrict) {
		matched = append(matched, strictHint)
	}
	return strings.Join(matched, "; ")
}

// WithHint attaches the result of Hint to err. It returns err unchanged if there is no hint.
func WithHint(err error) error {
	if hint := Hint(err); hint != "" {
		return usererr.WithHint(err, hint)
	}
	return err
}

// PrintSkipped prints the rows that were skipped, and the notes and validation warnings about the
// file.
func PrintSkipped(t *cli.Terminal, skipped validate.Skipped) {
	PrintWarnings(t, skipped, "--numbers 1.249,5 or 1,249.5")
}

// PrintWarnings is like PrintSkipped, for commands that have no --numbers flag. The `numbers`
// argument is the text with which hints tell the user how to set the number format.
func PrintWarnings(t *cli.Terminal, skipped validate.Skipped, numbers string) {
	for _, bad := range skipped.First {
		fmt.Fprintf(t.Err, "skipped: %s\n", bad)
	}
	if more := skipped.Rows - len(skipped.First); more > 0 {
		fmt.Fprintf(t.Err, "skipped: %d more\n", more)
	}
	if len(skipped.Further) > 0 {
		fmt.Fprintf(t.Err, "columns that are not in the schema were ignored: %q\n", skipped.Further)
	}
	if len(skipped.Absent) > 0 {
		fmt.Fprintf(t.Err, "optional columns are missing from the file: %s\n",
			strings.Join(skipped.Absent, ", "))
	}
	if skipped.OneLabel != "" {
		fmt.Fprintf(t.Err, "warning: %s; a model needs examples of both classes, so other files or "+
			"nodes must supply the other class\n",
			skipped.OneLabel)
	}
	for _, note := range skipped.Notes {
		fmt.Fprintf(t.Err, "note: %s\n", note)
	}
	for _, warning := range skipped.Warnings {
		fmt.Fprintf(t.Err, "warning: %s\n", warning)
	}
	for _, warning := range skipped.SeparatorWarnings {
		fmt.Fprintf(t.Err,
			"warning: %s; if points or commas separate thousands, read the file again with %s\n", warning,
			numbers)
	}
}
