// Package rowsfile reads files of rows and their schemas, with the flags of a command.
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

// Flags describe the format of a file of rows. Configuration files have the same keys.
type Flags struct {
	Separator    string `help:"csv: the character between fields, or tab. Default: detected from the header." placeholder:"CHAR"`
	Numbers      string `help:"How the file writes 1249.5: 1249.5, 1249,5, 1,249.5 or 1.249,5. Needed if the file is ambiguous." placeholder:"EXAMPLE"`
	DecimalComma bool   `help:"The same as --numbers 1249,5."`
	Dates        string `help:"Order in dates such as 03/04/2026: day-first or month-first. Needed unless a date near the start shows it." placeholder:"ORDER"`
	Zone         string `help:"Time zone of dates that name none, such as Asia/Shanghai or +08:00. Default: the table's or schema's, else UTC." placeholder:"ZONE"`
	Missing      string `help:"Words that mean a missing value, such as NA,NULL,-. An empty field always does." placeholder:"WORDS"`
	Positive     string `help:"The word that means true in a boolean label, such as ja for ja and nein, or 2 for 1 and 2." placeholder:"WORD"`
	Encoding     string `help:"Text encoding: utf-8, utf-16, windows-1252 or gbk. Default: detected." placeholder:"NAME"`
	Sheet        string `help:"xlsx: the sheet to read. Needed if several have values." placeholder:"NAME"`
	SkipBad      int    `help:"Leave out up to N bad rows. More are an error." placeholder:"N"`
	AsIs         bool   `help:"The file is right, although it looks wrong: a scale has jumped, say, or a row looks like a total."`
}

func (f *Flags) options(format string) dialects.Options {
	return dialects.Options{
		Format: format, Separator: f.Separator, Numbers: f.Numbers, Dates: f.Dates, Missing: f.Missing,
		Positive: f.Positive, Encoding: f.Encoding, SkipBad: f.SkipBad, Zone: f.Zone, Sheet: f.Sheet,
		AsIs: f.AsIs,
	}
}

// ReadOptions returns the format and its settings. Errors name the flag.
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

// Open opens a file of data and returns its size.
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

// hints are the hints for errors about files of rows.
var hints = []struct {
	kind error
	hint string
}{
	{validate.ErrRejected, "correct the file; if it is right as it is, say so with --as-is"},
	{validate.ErrTotals,
		"--skip-bad 1 leaves a row of totals out; if it is no total, use --as-is without --skip-bad"},
	{validate.ErrThousands,
		"if the separator is for thousands, use --numbers 1,249.5 or --numbers 1.249,5, otherwise " +
			"--numbers 1249.5 or --numbers 1249,5"},
	{validate.ErrDecimalComma, "use --numbers 1249,5"},
	{schemas.ErrDates, "use --dates day-first or --dates month-first"},
	{validate.ErrMissingWord,
		"name the words that mean a missing value, such as --missing NA,NULL"},
	{validate.ErrLabelWords, "if a word means that the outcome is not known yet, name it, such as " +
		"--missing open; otherwise name the label's word for true, such as --positive ja"},
	{validate.ErrEncoding, "save it as UTF-8: in a spreadsheet as CSV UTF-8 or .xlsx, or with iconv; " +
		"or use --encoding NAME if the error names one"},
	{infer.ErrLabel, "--label COLUMN says what to predict"},
	{validate.ErrOtherFile,
		"choir reads CSV, JSON lines, Parquet, .xlsx and labelled texts, with or without gzip"},
	{validate.ErrUnknownColumn, "if it is another name of a column, give that column aliases; otherwise " +
		"list it under ignore in the schema"},
}

// GrowthHint is the hint for an id that the schema does not have.
const GrowthHint = "if the id is new, let the schema grow: add it to the column's categories or " +
	"raise its max, raise the max of a history of it, and give a node that schema with " +
	"choir data schema FILE; its rows stay"

const strictHint = "with grow: true in its schema, a table takes new values, further or absent " +
	"columns, and days or rows without an outcome"

// Hint returns the hint for an error about a file of rows. It is empty if only another file helps.
func Hint(err error) string {
	hint := hintByKind(err)
	if hint == "" && errors.As(err, new(*validate.BadRow)) {
		return "correct the file, or leave bad rows out with --skip-bad N"
	}
	return hint
}

// ScoringHint is Hint without the advice that only an import can follow.
func ScoringHint(err error) string {
	if errors.Is(err, schemas.ErrNewID) || errors.Is(err, validate.ErrTotals) {
		return ""
	}
	return hintByKind(err)
}

func hintByKind(err error) string {
	var matched []string
	for _, c := range hints {
		if errors.Is(err, c.kind) {
			matched = append(matched, c.hint)
		}
	}
	if len(matched) == 0 && errors.Is(err, schemas.ErrNewID) { // the causes above are likelier
		matched = append(matched, GrowthHint)
	}
	if errors.Is(err, growth.ErrStrict) {
		matched = append(matched, strictHint)
	}
	return strings.Join(matched, "; ")
}

// WithHint adds its hint to an error about a file of rows, if it has one.
func WithHint(err error) error {
	if hint := Hint(err); hint != "" {
		return usererr.WithHint(err, hint)
	}
	return err
}

// PrintSkipped prints which rows were left out, and warnings about the others.
func PrintSkipped(t *cli.Terminal, skipped validate.Skipped) {
	PrintWarnings(t, skipped, "--numbers 1.249,5 or 1,249.5")
}

// PrintWarnings is PrintSkipped for commands with another setting in place of --numbers.
func PrintWarnings(t *cli.Terminal, skipped validate.Skipped, numbers string) {
	for _, bad := range skipped.First {
		fmt.Fprintf(t.Err, "left out: %s\n", bad)
	}
	if more := skipped.Rows - len(skipped.First); more > 0 {
		fmt.Fprintf(t.Err, "left out: %d more\n", more)
	}
	if len(skipped.Further) > 0 {
		fmt.Fprintf(t.Err, "columns that are not in the schema were ignored: %q\n", skipped.Further)
	}
	if len(skipped.Absent) > 0 {
		fmt.Fprintf(t.Err, "optional columns are absent: %s\n", strings.Join(skipped.Absent, ", "))
	}
	if skipped.OneLabel != "" {
		fmt.Fprintf(t.Err, "warning: %s; a model needs both answers, from other files or nodes\n",
			skipped.OneLabel)
	}
	for _, note := range skipped.Notes {
		fmt.Fprintf(t.Err, "note: %s\n", note)
	}
	for _, warning := range skipped.Warnings {
		fmt.Fprintf(t.Err, "warning: %s\n", warning)
	}
	for _, warning := range skipped.Doubts {
		fmt.Fprintf(t.Err,
			"warning: %s; if points or commas separate thousands, read the file again with %s\n", warning,
			numbers)
	}
}
