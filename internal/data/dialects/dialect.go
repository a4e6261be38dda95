// Package dialects describes the format options of data files, such as the CSV separator, number
// format and encoding. Options holds the options that a user sets, and Dialect holds those that a
// table remembers from earlier imports. The package reads no files, so configuration packages can
// import it.
//
// Dialect and OddForms are public through aliases in package model/data.
package dialects

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Dialect holds the format options of a table's earlier files, whether the user set them or they
// were detected. It applies only where a new file is ambiguous and the user has set no option. The
// fields correspond to those of Options and are empty if unknown.
type Dialect struct {
	// Separator is the field separator of the files that used the saved number format (Numbers).
	// That number format is assumed only for CSV files with this separator.
	Separator string `json:"separator,omitempty"`
	// Numbers is the number format, given as the way in which 1249.5 is written.
	Numbers  string `json:"numbers,omitempty"`
	Dates    string `json:"dates,omitempty"`    // order of day and month
	Zone     string `json:"zone,omitempty"`     // time zone of timestamps that have none
	Encoding string `json:"encoding,omitempty"` // encoding of files that are not UTF-8
	Missing  string `json:"missing,omitempty"`  // words that mean a missing value
	Positive string `json:"positive,omitempty"` // word for true in a boolean label
	Negative string `json:"negative,omitempty"` // word for false in a boolean label
	// ArrowZones applies if the table's schema has no time zone. If it is true, Parquet timestamps
	// are read in the time zone of the file's Arrow schema. Tables created with storage format 3 or
	// earlier continue to read them in UTC.
	ArrowZones bool `json:"arrow_zones,omitempty"`
	// Columns holds the number formats that take precedence over Numbers in single columns.
	Columns ColumnForms `json:"columns,omitzero"`

	// Odd holds the format options of a recent file that was written differently from the table's
	// earlier files.
	Odd OddForms `json:"odd,omitzero"`
}

// flags returns the names and values of the equivalent command-line flags.
func (d Dialect) flags() [][2]string {
	return [][2]string{{"separator", d.Separator}, {"numbers", d.Numbers}, {"dates", d.Dates},
		{"zone", d.Zone}, {"encoding", d.Encoding}, {"missing", d.Missing}, {"positive", d.Positive}}
}

// String formats the dialect as command-line flags.
func (d Dialect) String() string {
	var all []string
	for _, f := range d.flags() {
		if f[1] != "" {
			all = append(all, FlagText(f[0], f[1]))
		}
	}
	if columns := d.Columns.String(); columns != "" {
		all = append(all, "(columns: "+columns+")")
	}
	if d.Odd != (OddForms{}) {
		all = append(all, "(except for one later file: "+d.Odd.String()+")")
	}
	return strings.Join(all, " ")
}

// FlagText formats a flag and its value for a shell.
func FlagText(name, value string) string {
	if strings.HasPrefix(value, "-") || strings.ContainsFunc(value, func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.N) && !strings.ContainsRune(".,-+:/_", r)
	}) {
		return "--" + name + "=" + strconv.Quote(value)
	}
	return "--" + name + " " + value
}

// OddForms holds the format options of a single file that was written differently from the table's
// earlier files. The table's saved [Dialect] switches to these options only if the next file uses
// them too. A field is empty if there is no such difference for its option.
type OddForms struct {
	// Separator is the file's field separator. It is saved together with the file's number format
	// (Numbers).
	Separator string `json:"separator,omitempty"`
	Numbers   string `json:"numbers,omitempty"`
	Dates     string `json:"dates,omitempty"`
	Encoding  string `json:"encoding,omitempty"`
	// Positive is the file's word for true in a boolean label. It is StandardLabels if the file
	// used standard words, such as true and false.
	Positive string `json:"positive,omitempty"`
	Negative string `json:"negative,omitempty"`
}

// StandardLabels is the value of OddForms.Positive for a boolean label that uses standard words,
// such as true and false, and so needs no format option.
const StandardLabels = "true"

// String formats the options as command-line flags.
func (o OddForms) String() string {
	if o.Positive == StandardLabels {
		o.Positive = ""
		return strings.TrimSpace(o.String() + " with standard label values")
	}
	return Dialect{Separator: o.Separator, Numbers: o.Numbers, Dates: o.Dates, Encoding: o.Encoding,
		Positive: o.Positive}.String()
}

// Changes returns notes for the user on how a table's dialect has changed.
func Changes(before, after Dialect) []string {
	return slices.DeleteFunc([]string{after.changeNote(before), after.conflictNote(before)},
		func(note string) bool { return note == "" })
}

// changeNote returns a one-line note that tells the user which format options have changed since an
// earlier dialect. It returns "" if none has changed. Saving a separator or the decimal point
// format for the first time does not count as a change, because files are read that way by default.
func (d Dialect) changeNote(earlier Dialect) string {
	var all []string
	before := earlier.flags()
	for i, f := range d.flags() {
		switch old := before[i]; {
		case f == old, old[1] == "" && (f[0] == "separator" || f == [2]string{"numbers", NumbersPoint}):
		case f[1] == "":
			all = append(all, "no longer "+FlagText(old[0], old[1]))
		case old[1] == "":
			all = append(all, FlagText(f[0], f[1]))
		default:
			all = append(all, FlagText(f[0], f[1])+" instead of "+FlagText(old[0], old[1]))
		}
	}
	if columns := d.Columns.String(); columns != earlier.Columns.String() {
		all = append(all, columns)
	}
	if all == nil {
		return ""
	}
	return "format options saved for later imports: " + strings.Join(all, "; ")
}

// conflictNote returns a one-line note for the user if a file's format differs from that of the
// table's earlier files. It returns "" if there is no such difference, or if `earlier` already
// records the same difference.
func (d Dialect) conflictNote(earlier Dialect) string {
	if d.Odd == earlier.Odd || d.Odd == (OddForms{}) {
		return ""
	}
	return fmt.Sprintf("unlike earlier files, one file was read as %s. The table switches to this "+
		"format only if the next file uses it too. Until then, files that are valid in both formats "+
		"are rejected as ambiguous",
		d.Odd)
}

// Layout describes the format of a data file, such as its header, separator and encoding. Excel
// workbooks and Parquet files have no separator or encoding. For them, Layout describes the CSV
// format that their users are likely to expect.
type Layout struct {
	JSON         bool     // each row is an object, and there is no header
	Header       []string // column names as written in the file
	Separator    byte
	Declared     bool // the file declares its separator in a first line such as "sep=;"
	DecimalComma bool
	CRLF         bool
	Mark         bool // the file starts with a byte-order mark
	// Encoding is a name from package charset. It is empty if the file is UTF-8, or if only ASCII
	// text has been read so far.
	Encoding string
}
