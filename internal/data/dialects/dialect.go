// Package dialects describes how files of rows are written: the options that a user gives, and what
// a table remembers of its earlier files. It reads no files, so configurations can import it.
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

// Dialect is how the earlier files of a table were written: what their settings said, and what they
// showed. It decides only what a file and its settings leave open. The fields are those of Options,
// and empty where nothing is known.
type Dialect struct {
	Separator string `json:"separator,omitempty"` // of the files that Numbers holds for
	Numbers   string `json:"numbers,omitempty"`   // how 1249.5 is written
	Dates     string `json:"dates,omitempty"`     // the order of day and month
	Zone      string `json:"zone,omitempty"`      // of times that name none
	Encoding  string `json:"encoding,omitempty"`  // of files that are not UTF-8
	Missing   string `json:"missing,omitempty"`   // words for a missing value
	Positive  string `json:"positive,omitempty"`  // a boolean label's word for true
	Negative  string `json:"negative,omitempty"`  // and its word for false
	// A schema without a zone takes the hours of a Parquet file in the zone of Arrow's schema. Tables
	// of formats up to 3 hold the hours of UTC from such files, and go on that way.
	ArrowZones bool `json:"arrow_zones,omitempty"`

	Odd OddForms `json:"odd,omitzero"` // how one file has differed since
}

// flags returns the names and values of the flags that say the same.
func (d Dialect) flags() [][2]string {
	return [][2]string{{"separator", d.Separator}, {"numbers", d.Numbers}, {"dates", d.Dates},
		{"zone", d.Zone}, {"encoding", d.Encoding}, {"missing", d.Missing}, {"positive", d.Positive}}
}

// String describes the dialect as flags.
func (d Dialect) String() string {
	var all []string
	for _, f := range d.flags() {
		if f[1] != "" {
			all = append(all, FlagText(f[0], f[1]))
		}
	}
	if d.Odd != (OddForms{}) {
		all = append(all, "(but one file since: "+d.Odd.String()+")")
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

// OddForms are the forms in which one file has contradicted a Dialect. They are empty where the
// last file that showed a form has agreed with it.
type OddForms struct {
	Separator string `json:"separator,omitempty"` // of the file that Numbers holds for
	Numbers   string `json:"numbers,omitempty"`
	Dates     string `json:"dates,omitempty"`
	Encoding  string `json:"encoding,omitempty"`
	Positive  string `json:"positive,omitempty"` // StandardLabels for those that need no setting
	Negative  string `json:"negative,omitempty"`
}

// StandardLabels is OddForms.Positive for a label whose words need no setting.
const StandardLabels = "true"

// String describes the forms as flags.
func (o OddForms) String() string {
	if o.Positive == StandardLabels {
		o.Positive = ""
		return strings.TrimSpace(o.String() + " with ordinary labels")
	}
	return Dialect{Separator: o.Separator, Numbers: o.Numbers, Dates: o.Dates, Encoding: o.Encoding,
		Positive: o.Positive}.String()
}

// Changes returns notes for the user on how a table's dialect has changed.
func Changes(before, after Dialect) []string {
	return slices.DeleteFunc([]string{after.changeNote(before), after.conflictNote(before)},
		func(note string) bool { return note == "" })
}

// changeNote says in a line what has changed since an earlier dialect; it may be empty. A first
// separator and a first decimal point are no news, because files are read that way without a
// memory.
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
	if all == nil {
		return ""
	}
	return "the table remembers for later files: " + strings.Join(all, "; ")
}

// conflictNote says in a line in which forms a file is the first to differ; it may be empty.
func (d Dialect) conflictNote(earlier Dialect) string {
	if d.Odd == earlier.Odd || d.Odd == (OddForms{}) {
		return ""
	}
	return fmt.Sprintf("unlike the others, one file was read as %s; the table remembers that only if "+
		"the next file agrees, and meanwhile refuses one that can be read both ways", d.Odd)
}

// Layout is how a file is written. For a workbook or Parquet, it is the CSV that suits their users.
type Layout struct {
	JSON         bool     // each row is an object, and there is no header
	Header       []string // with the file's own spelling
	Separator    byte
	Declared     bool // a first line such as sep=; names the separator
	DecimalComma bool
	CRLF         bool
	Mark         bool // it begins with a byte-order mark
	// utf-16, windows-1252 or gbk; empty for UTF-8, and as long as all text has been ASCII
	Encoding string
}
