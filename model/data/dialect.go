package data

import (
	"cmp"
	"fmt"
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
			all = append(all, flagText(f))
		}
	}
	if d.Odd != (OddForms{}) {
		all = append(all, "(but one file since: "+d.Odd.String()+")")
	}
	return strings.Join(all, " ")
}

func flagText(f [2]string) string {
	if strings.HasPrefix(f[1], "-") || strings.ContainsFunc(f[1], func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.N) && !strings.ContainsRune(".,-+:/_", r)
	}) {
		return "--" + f[0] + "=" + strconv.Quote(f[1])
	}
	return "--" + f[0] + " " + f[1]
}

// news says in a line what has changed since an earlier dialect; it may be empty. A first separator
// and a first decimal point are no news, because files are read that way without a memory.
func (d Dialect) news(earlier Dialect) string {
	var all []string
	before := earlier.flags()
	for i, f := range d.flags() {
		switch old := before[i]; {
		case f == old, old[1] == "" && (f[0] == "separator" || f == [2]string{"numbers", NumbersPoint}):
		case f[1] == "":
			all = append(all, "no longer "+flagText(old))
		case old[1] == "":
			all = append(all, flagText(f))
		default:
			all = append(all, flagText(f)+" instead of "+flagText(old))
		}
	}
	if all == nil {
		return ""
	}
	return "the table remembers for later files: " + strings.Join(all, "; ")
}

// recalled returns the settings with those of earlier files that no file can contradict.
func (c CSV) recalled() CSV {
	if c.Earlier != nil {
		c.zoneRecalled = c.Zone == ""
		c.Zone, c.Missing = cmp.Or(c.Zone, c.Earlier.Zone), cmp.Or(c.Missing, c.Earlier.Missing)
	}
	return c
}

// recall lets the memory decide what the settings leave open. form is their form of numbers.
func (f *fields) recall(form string) {
	d := f.how.earlier()
	f.times.usual, f.signs = d.Dates, signs{form: form, given: form != ""}
	if f.how.Review != nil {
		f.times.swaps.newest, f.times.swaps.daily = f.how.Review.Newest, f.how.Review.Daily
	}
	if f.how.Positive == "" {
		f.words.yes, f.words.no = d.Positive, d.Negative
	}
	f.recallNumbers("", firstValues{})
}

// earlier is zero without a memory.
func (c CSV) earlier() Dialect { return *cmp.Or(c.Earlier, &Dialect{}) }

func separatorName(separator rune) string {
	switch separator {
	case 0:
		return ""
	case '\t':
		return "tab"
	}
	return string(separator)
}

// examine lets the first rows of a table say how it is written, before any is read.
func (f *csvFile) examine() {
	fields, t := &f.fields, f.table
	var first firstValues
	t.lookAhead(func(row []string) {
		for i, k := range f.columns {
			if k < 0 {
				continue
			}
			switch text, kind := strings.TrimSpace(row[i]), f.schema.Columns[k].Kind; {
			case kind == Time:
				fields.times.learn(text)
			case fields.how.Earlier == nil:
			case kind == Numeric && t.typed == nil:
				first.seeNumber(text)
			case kind == Boolean && k == f.label:
				fields.words.foresee(text)
			}
		}
	})
	fields.recallNumbers(separatorName(t.comma), first)
	if t.typed != nil { // its true numbers have been given the remembered form
		fields.signs.unsure = false
		f.recallForTexts(t.typed)
	}
	for i, k := range f.columns {
		if k >= 0 && f.schema.Columns[k].Kind == Time {
			fields.times.settleZone(fields.how, f.schema, t.zoneOf(i))
		}
	}
}

// contradiction returns an error if the file contradicts the memory after rows were read by it.
func (f *reading) contradiction() error {
	fields := &f.fields
	if err := cmp.Or(fields.times.conflict, fields.signs.conflict, fields.words.conflict); err != nil {
		return fmt.Errorf("%s: its first rows were read like the table's earlier files, but %w",
			f.name, err)
	}
	return nil
}

// conclude runs after the last row. It returns a contradiction, or else says what a table should
// remember.
func (f *reading) conclude() error {
	fields, how := &f.fields, f.fields.how
	if err := f.contradiction(); err != nil {
		return err
	}
	if zone := fields.times.zones.Hours; zone != f.schema.Zone() {
		f.skipped.Zone = zone
	}
	if how.Earlier == nil {
		return nil
	}
	if err := fields.undecided(); err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	d := *how.Earlier
	d.weighNumbers(fields.signs)
	d.weighEncoding(cmp.Or(how.Encoding, how.clues.given))
	d.weighWords(fields)
	d.Dates, d.Odd.Dates = weigh(d.Dates, d.Odd.Dates, fields.times.order)
	d.Zone = how.Zone
	if d.Missing = how.Missing; strings.Trim(d.Missing, ", ") == "" {
		d.Missing = ""
	}
	f.skipped.Dialect = &d
	for _, news := range []string{d.news(*how.Earlier), d.oddNews(*how.Earlier)} {
		if news != "" {
			f.skipped.Notes = append(f.skipped.Notes, news)
		}
	}
	return nil
}
