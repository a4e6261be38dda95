package data

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// The columns of a file are matched with those of a schema by their names and aliases.

// respell corrects the names in a header that differ from the schema's only in case.
func respell(header []string, s *Schema) {
	for i, name := range header {
		if schemas.FieldIndex(s, name) >= 0 || slices.Contains(s.Ignore, name) {
			continue
		}
		if own := spelt(name, s); own != "" && !slices.Contains(header, own) {
			header[i] = own
		}
	}
}

// spelt returns the name that the schema has in another case; empty if there is none.
func spelt(name string, s *Schema) string {
	same := func(own string) bool { return strings.EqualFold(own, name) }
	for i := range s.Columns {
		if same(s.Columns[i].Name) {
			return s.Columns[i].Name
		}
	}
	if i := slices.IndexFunc(s.Ignore, same); i >= 0 {
		return s.Ignore[i]
	}
	for i := range s.Columns {
		if at := slices.IndexFunc(s.Columns[i].Aliases, same); at >= 0 {
			return s.Columns[i].Aliases[at]
		}
	}
	return ""
}

// match maps the fields of a header to columns: -1 for ignored ones, for the field with the whole
// image, and for fields without a name, which must be empty.
func (f *csvFile) match(header []string) (err error) {
	s := f.schema
	f.columns = make([]int, len(header))
	f.image = slices.IndexFunc(header,
		func(name string) bool { return name != "" && strings.EqualFold(name, s.ImageInput()) })
	has := make([]bool, len(s.Columns))
	var unknown []string
	for i, name := range header {
		k := schemas.FieldIndex(s, name)
		if f.image >= 0 && (i == f.image || k >= 0 && fillsPixel(s, k)) {
			k = -1
		}
		switch f.columns[i] = k; {
		case i == f.image:
		case k < 0 && f.image >= 0 && name == header[f.image]:
			return twice(name, name)
		case k < 0 && name != "" && !slices.Contains(s.Ignore, name):
			unknown = append(unknown, name)
		case k >= 0 && has[k]:
			return twice(header[slices.Index(f.columns, k)], name)
		case k >= 0 && s.Columns[k].Of != "" && !f.fields.how.asking.takes(&s.Columns[k]):
			return fmt.Errorf("column %q is gathered from column %q; the file must not have it",
				name, s.Columns[k].Of)
		case k >= 0:
			has[k] = true
		}
	}
	for k := 0; f.image >= 0 && k < len(has); k++ {
		has[k] = has[k] || fillsPixel(s, k)
	}
	f.lacks, err = f.judgeColumns(has, unknown, header)
	return err
}

func twice(first, second string) error {
	if first == second {
		return fmt.Errorf("column %s appears twice", schemas.Quoted(first))
	}
	return fmt.Errorf("columns %s and %s are two names of one column; export only one of them",
		schemas.Quoted(first), schemas.Quoted(second))
}

// judgeColumns returns an error unless a file that has some of the schema's columns, and unknown
// ones, can be read. It returns the columns whose values the file's rows then lack. header may be nil.
func (f *reading) judgeColumns(has []bool, unknown, header []string) (lacks []int, err error) {
	s, how := f.schema, &f.fields.how
	if how.asking != nil {
		return f.judgeInputs(has, unknown, header)
	}
	found := slices.Contains(has, true)
	has[f.label] = has[f.label] || how.Unlabelled
	absent := absentColumns(s, has)
	needed := slices.IndexFunc(absent, func(k int) bool { return !mayLack(s, &s.Columns[k]) })
	switch {
	case len(unknown) > 0 && !found:
		return nil, fmt.Errorf("%w; no line names any column of the schema: is there a header?",
			unknownColumns(s, unknown))
	case len(unknown) > 0 && len(absent) > 0: // ignoring it would lose a column without a word
		return nil, renamedColumns(s, absent, unknown, header)
	case needed >= 0:
		return nil, missingColumn(s, absent[needed])
	case len(unknown) > 0 && !s.Grow:
		return nil, how.Growth.strict(unknownColumns(s, unknown))
	case len(absent) > 0 && !s.Grow:
		return nil, how.Growth.strict(missingColumn(s, absent[0]))
	}
	for _, name := range unknown {
		f.further(name)
	}
	for _, k := range absent {
		f.skipped.Absent, lacks = append(f.skipped.Absent, s.Columns[k].Name), withParts(s, lacks, k)
	}
	return lacks, nil
}

// absentColumns returns the columns that a file should have, and does not.
func absentColumns(s *Schema, has []bool) (absent []int) {
	for k := range s.Columns {
		if !has[k] && s.Columns[k].Of == "" {
			absent = append(absent, k)
		}
	}
	return absent
}

// withParts appends column k to a list, and the parts of it if it is a time.
func withParts(s *Schema, list []int, k int) []int {
	list = append(list, k)
	for i := 0; s.Columns[k].Kind == Time && i < len(s.Columns); i++ {
		if s.Columns[i].Part != "" {
			list = append(list, i)
		}
	}
	return list
}

// further notes a column that the schema does not know. Objects of JSON may each have other keys,
// so only the first are noted.
func (f *reading) further(name string) {
	const most = 100
	if len(f.skipped.Further) >= most {
		return
	}
	name = strings.ToValidUTF8(name[:min(len(name), longestValue)], "?")
	if !slices.Contains(f.skipped.Further, name) {
		f.skipped.Further = append(f.skipped.Further, strings.Clone(name))
	}
}

func missingColumn(s *Schema, k int) error {
	return usererr.WithKind(fmt.Errorf("column %q of schema %s is missing", s.Columns[k].Name, s.Name),
		ErrMissingColumn)
}

// unknownColumns returns an error that lists all unknown columns at once, in a form that can be
// copied to the schema's ignore.
func unknownColumns(s *Schema, names []string) error {
	text := "column " + quotedList(names) + " is"
	if len(names) > 1 {
		text = "columns [" + quotedList(names) + "] are"
	}
	return usererr.WithKind(fmt.Errorf("%s not in schema %s, nor in its ignore", text, s.Name),
		ErrUnknownColumn)
}

func renamedColumns(s *Schema, absent []int, unknown, header []string) error {
	return fmt.Errorf("%w; %s", unknownColumns(s, unknown), aliasCure(s, absent, unknown, header))
}

// aliasCure suggests for absent columns the unknown ones that are most like them, as keys of a
// schema. Where names tell nothing, a column that must exist goes first, and then one that has the
// same neighbours in the header, which may be nil. That is a guess, so the others are named too.
func aliasCure(s *Schema, absent []int, unknown, header []string) string {
	const most = 5
	absent, unknown = slices.Clone(absent), slices.Clone(unknown)
	var cures []string
	for len(absent) > 0 && len(unknown) > 0 && len(cures) < most {
		at, from, best := 0, 0, 0
		for i, k := range absent[:min(len(absent), 100)] {
			for j, name := range unknown[:min(len(unknown), 100)] {
				n := 6*likeness(s.Columns[k].Name, name) + neighbours(s, k, header, name)
				if !mayLack(s, &s.Columns[k]) {
					n += 3
				}
				if n > best {
					at, from, best = i, j, n
				}
			}
		}
		c := &s.Columns[absent[at]]
		cures = append(cures, fmt.Sprintf("column %s is absent; if it is called %s now, give it "+
			"aliases: %s in the schema", c.Name, schemas.Quoted(unknown[from]),
			flowList(append(slices.Clip(c.Aliases), unknown[from]))))
		absent, unknown = slices.Delete(absent, at, at+1), slices.Delete(unknown, from, from+1)
	}
	if len(unknown) == 0 && len(absent) > 0 {
		var others []string
		for _, k := range absent[:min(len(absent), most)] {
			others = append(others, s.Columns[k].Name)
		}
		cures = append(cures, "also absent: "+quotedList(others))
	}
	return strings.Join(cures, "; ")
}

// neighbours counts on how many sides a name in a header has the neighbour that column k has in
// the schema.
func neighbours(s *Schema, k int, header []string, name string) (n int) {
	at := slices.Index(header, name)
	for _, side := range []int{-1, 1} {
		if i := at + side; at >= 0 && i >= 0 && i < len(header) && k+side >= 0 &&
			schemas.FieldIndex(s, header[i]) == k+side {
			n++
		}
	}
	return n
}

// likeness counts the runs of three bytes in a name that another one has too, in any case.
func likeness(a, b string) (n int) {
	a, b = strings.ToLower(a), strings.ToLower(b[:min(len(b), longestValue)])
	for i := 0; i+3 <= len(a); i++ {
		if strings.Contains(b, a[i:i+3]) {
			n++
		}
	}
	return n
}

// flowList writes names as both YAML and JSON read them.
func flowList(names []string) string {
	var all []string
	for _, name := range names {
		text, _ := json.Marshal(name[:min(len(name), longestValue)]) // a string always encodes
		all = append(all, string(text))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
