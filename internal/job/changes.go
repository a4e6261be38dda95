package job

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Changes lists the keys in which two specifications differ, in the order of a job's file. Neither
// may be an outline.
func Changes(from, to *choirv1.JobSpec) ([]*choirv1.JobChange, error) {
	was, err := jobspec.Schema(from)
	if err != nil {
		return nil, err
	}
	now, err := jobspec.Schema(to)
	if err != nil {
		return nil, err
	}
	settings, err := SettingsChanges(from, to)
	all := changes(append(schemaChanges(was, now), settings...))
	if !bytes.Equal(from.Validation, to.Validation) {
		all.add("validation", otherFile(from.Validation, to.Validation))
	}
	if !bytes.Equal(from.Public, to.Public) {
		all.add("public", otherFile(from.Public, to.Public))
	}
	if from.LongestMs != to.LongestMs {
		how := fromTo(durationText(from), durationText(to))
		at := slices.IndexFunc(all, func(c *choirv1.JobChange) bool { return c.Key == "duration" })
		if at < 0 {
			all.add("duration", how)
		} else {
			all[at].How = how
		}
	}
	return all, err
}

// durationText says how long a job's rounds last. One whose file names no duration has a range.
func durationText(spec *choirv1.JobSpec) string {
	if spec.LongestMs > 0 {
		return "up to " + ofMilliseconds(spec.LongestMs).String()
	}
	return ofMilliseconds(spec.DurationMs).String()
}

// SettingsChanges is Changes without the files that a job names.
func SettingsChanges(from, to *choirv1.JobSpec) ([]*choirv1.JobChange, error) {
	was, err := FromSpec(from)
	if err != nil {
		return nil, err
	}
	now, err := FromSpec(to)
	NameHistograms(&was.Settings)
	NameHistograms(&now.Settings)
	var all changes
	all.compare("", reflect.ValueOf(was), reflect.ValueOf(now))
	return all, err
}

type changes []*choirv1.JobChange

func (c *changes) add(key, how string) { *c = append(*c, &choirv1.JobChange{Key: key, How: how}) }

// compare adds the keys of a section that differ. prefix is empty, or ends with a dot.
func (c *changes) compare(prefix string, was, now reflect.Value) {
	for i := range was.NumField() {
		field, a, b := was.Type().Field(i), was.Field(i), now.Field(i)
		key, _, _ := strings.Cut(cmp.Or(field.Tag.Get("yaml"), field.Tag.Get("json")), ",")
		switch {
		case !field.IsExported() || key == "-" || reflect.DeepEqual(a.Interface(), b.Interface()):
		case field.Anonymous:
			c.compare(prefix, a, b)
		case a.Kind() == reflect.Struct:
			c.compare(prefix+key+".", a, b)
		default:
			c.add(prefix+key, fromTo(a.Interface(), b.Interface()))
		}
	}
}

func fromTo(was, now any) string { return "from " + valueText(was) + " to " + valueText(now) }

// longestValue is the room for one value of a key, in characters.
const longestValue = 120

func valueText(value any) string {
	v := reflect.ValueOf(value)
	switch v.Kind() {
	case reflect.String, reflect.Slice, reflect.Map, reflect.Pointer,
		reflect.Int: // a count of 0, as of epochs, is one that the job does not set
		if v.IsZero() {
			return "none"
		}
	}
	text := fmt.Sprint(value)
	if _, worded := value.(fmt.Stringer); !worded && v.Kind() != reflect.String {
		b, _ := json.Marshal(value) // it was read from JSON
		text = string(b)
	}
	if letters := []rune(text); len(letters) > longestValue {
		return string(letters[:longestValue]) + "…"
	}
	return text
}

func otherFile(was, now []byte) string {
	switch {
	case len(was) == 0:
		return "new"
	case len(now) == 0:
		return "left out"
	}
	return "other rows"
}

// schemaChanges words how two schemas differ. Either may be nil.
func schemaChanges(was, now *schemas.Schema) (all changes) {
	if was == nil || now == nil {
		if was != now {
			all.add("schema", "only one of the two has one")
		}
		return all
	}
	before := map[string]schemas.Column{}
	for _, c := range was.Columns {
		before[c.Name] = c
	}
	for _, c := range now.Columns {
		old, had := before[c.Name]
		delete(before, c.Name)
		if !had {
			all.add("schema", "new column "+c.Name)
		} else if how := columnChanges(old, c); how != "" {
			all.add("schema", "column "+c.Name+": "+how)
		}
	}
	for _, c := range was.Columns {
		if _, gone := before[c.Name]; gone {
			all.add("schema", "column "+c.Name+" is left out")
		}
	}
	if len(all) == 0 && !bytes.Equal(was.Encode(), now.Encode()) {
		all.add("schema", "another order of the columns, or others that are ignored")
	}
	return all
}

func columnChanges(was, now schemas.Column) string {
	var how []string
	if added := missingIn(was.Categories, now.Categories); added != "" {
		how = append(how, "adds "+added)
	}
	if dropped := missingIn(now.Categories, was.Categories); dropped != "" {
		how = append(how, "drops "+dropped)
	}
	if how == nil && !slices.Equal(was.Categories, now.Categories) {
		how = append(how, "its values have another order")
	}
	was.Categories, now.Categories = nil, nil
	var rest changes
	rest.compare("", reflect.ValueOf(was), reflect.ValueOf(now))
	for _, c := range rest {
		how = append(how, c.Key+" "+c.How)
	}
	return strings.Join(how, "; ")
}

// namedValues is how many values of a list are named.
const namedValues = 8

// missingIn names the values that a list lacks.
func missingIn(list, values []string) string {
	has := make(map[string]bool, len(list))
	for _, v := range list {
		has[v] = true
	}
	missing := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return has[v] })
	if more := len(missing) - namedValues; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(missing[:namedValues], ", "), more)
	}
	return strings.Join(missing, ", ")
}
