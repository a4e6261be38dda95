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
	"choir.example/internal/job/trainercode"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// Changes lists the keys that differ between two specifications, in the order of a job file. Both
// must contain their full schemas (see jobspec.IsOutline).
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
	all := changeList(append(SchemaChanges(was, now), settings...))
	if !bytes.Equal(from.Validation, to.Validation) {
		all.add("validation", fileChange(from.Validation, to.Validation))
	}
	if !bytes.Equal(from.Public, to.Public) {
		all.add("public", fileChange(from.Public, to.Public))
	}
	if from.LongestMs != to.LongestMs {
		how := formatChange(formatDuration(from), formatDuration(to))
		at := slices.IndexFunc(all, func(c *choirv1.JobChange) bool { return c.Key == "duration" })
		if at < 0 {
			all.add("duration", how)
		} else {
			all[at].How = how
		}
	}
	return all, err
}

// formatDuration describes the time limit of a job's rounds. If the job has no `duration` setting,
// the limit is flexible. The text then gives its maximum, such as "up to 2h0m0s".
func formatDuration(spec *choirv1.JobSpec) string {
	if spec.LongestMs > 0 {
		return "up to " + fromMilliseconds(spec.LongestMs).String()
	}
	return fromMilliseconds(spec.DurationMs).String()
}

// SettingsChanges is like [Changes], but it ignores the files named by the job's `schema`,
// `validation` and `public` settings.
func SettingsChanges(from, to *choirv1.JobSpec) ([]*choirv1.JobChange, error) {
	was, err := FromSpec(from)
	if err != nil {
		return nil, err
	}
	now, err := FromSpec(to)
	SetExactHistograms(&was.Settings)
	SetExactHistograms(&now.Settings)
	// Every node supports the floor, so lower versions mean the same.
	was.Protocol = max(was.Protocol, protocol.Floor)
	now.Protocol = max(now.Protocol, protocol.Floor)
	var all changeList
	for _, f := range differingFields("", reflect.ValueOf(was), reflect.ValueOf(now)) {
		all.add(f.key, "from "+was.formatSetting(f.key, f.usual, f.was)+" to "+
			now.formatSetting(f.key, f.usual, f.now))
	}
	if how := codeChange(was.TrainerCode.Files, now.TrainerCode.Files); how != "" {
		all.add("trainer code", how)
	}
	if to.Differences && !from.Differences && was.Privacy.Updates == now.Privacy.Updates {
		all.add("protocol", "releases no longer need complete fixed sets")
	}
	if was.BoundsCounts() && !was.BoundedCounts && now.BoundedCounts {
		all.add("protocol", "each device's counts are now bounded")
	}
	return all, err
}

// codeChange describes how a trainer's code has changed, or returns "" if it has not.
func codeChange(was, now trainercode.Files) string {
	names := was.Differing(now)
	if names == nil {
		return ""
	}
	how := fmt.Sprintf("from %.12s to %.12s", cmp.Or(was.Digest(), "none"),
		cmp.Or(now.Digest(), "none"))
	if at := slices.Index(names, trainercode.Script); at >= 0 {
		names[at] = "the script"
	}
	return how + ", in " + missingIn(nil, names)
}

type changeList []*choirv1.JobChange

func (c *changeList) add(key, how string) {
	*c = append(*c, &choirv1.JobChange{Key: key, How: how})
}

// compare adds a change for each key that differs between two versions of a part of a schema.
func (c *changeList) compare(prefix string, was, now reflect.Value) {
	for _, f := range differingFields(prefix, was, now) {
		c.add(f.key, formatChange(f.was.Interface(), f.now.Interface()))
	}
}

// fieldChange holds the old and new values of a key.
type fieldChange struct {
	key      string
	usual    string // the default in the field's "usual" tag
	was, now reflect.Value
}

// differingFields lists the keys that differ between the old and new versions of a section. prefix
// is the section's path followed by a dot, or empty at the top level.
func differingFields(prefix string, was, now reflect.Value) (all []fieldChange) {
	for i := range was.NumField() {
		field, a, b := was.Type().Field(i), was.Field(i), now.Field(i)
		key, _, _ := strings.Cut(cmp.Or(field.Tag.Get("yaml"), field.Tag.Get("json")), ",")
		switch {
		case !field.IsExported() || key == "-" || reflect.DeepEqual(a.Interface(), b.Interface()):
		case field.Anonymous:
			all = append(all, differingFields(prefix, a, b)...)
		case a.Kind() == reflect.Struct:
			all = append(all, differingFields(prefix+key+".", a, b)...)
		default:
			all = append(all, fieldChange{prefix + key, field.Tag.Get("usual"), a, b})
		}
	}
	return all
}

func formatChange(was, now any) string {
	return "from " + formatValue(was) + " to " + formatValue(now)
}

// maxValueLength is the number of characters after which a setting's value is truncated in a list
// of changes.
const maxValueLength = 120

func formatValue(value any) string {
	v := reflect.ValueOf(value)
	switch v.Kind() {
	case reflect.String, reflect.Slice, reflect.Map, reflect.Pointer,
		// For a column's integer, such as `length`, 0 means that it is not set.
		reflect.Int:
		if v.IsZero() {
			return "none"
		}
	}
	text := fmt.Sprint(value)
	if _, isStringer := value.(fmt.Stringer); !isStringer && v.Kind() != reflect.String {
		b, _ := json.Marshal(value) // cannot fail: the value was decoded from JSON
		text = string(b)
	}
	if letters := []rune(text); len(letters) > maxValueLength {
		return string(letters[:maxValueLength]) + "…"
	}
	return text
}

func fileChange(was, now []byte) string {
	switch {
	case len(was) == 0:
		return "new"
	case len(now) == 0:
		return "removed"
	}
	return "different rows"
}

// SchemaChanges describes the differences between two schemas. Either may be nil.
func SchemaChanges(was, now *schemas.Schema) []*choirv1.JobChange {
	var all changeList
	if was == nil || now == nil {
		if was != now {
			all.add("schema", "only one of the two jobs has a schema")
		}
		return all
	}
	if how := historyChanges(was, now); how != "" {
		all.add("schema", how)
	}
	differs := !bytes.Equal(was.Encode(), now.Encode())
	was, now = schemas.WithoutHistoryColumns(was), schemas.WithoutHistoryColumns(now)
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
		if _, removed := before[c.Name]; removed {
			all.add("schema", "column "+c.Name+" is removed")
		}
	}
	if len(all) == 0 && differs {
		all.add("schema", "the column order or the list of ignored columns differs")
	}
	return all
}

// historyChanges describes the changes to the history settings, the label delay and splitBy.
func historyChanges(was, now *schemas.Schema) string {
	var all changeList
	none := &schemas.History{}
	all.compare("history.", reflect.ValueOf(*cmp.Or(was.History, none)),
		reflect.ValueOf(*cmp.Or(now.History, none)))
	if was.SplitBy != now.SplitBy {
		all.add("splitBy", formatChange(was.SplitBy, now.SplitBy))
	}
	if was.LabelDelay != now.LabelDelay {
		all.add("labelDelay", formatChange(was.LabelDelay, now.LabelDelay))
	}
	return strings.Join(all.texts(), "; ")
}

func (c changeList) texts() (texts []string) {
	for _, one := range c {
		texts = append(texts, one.Key+" "+one.How)
	}
	return texts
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
		how = append(how, "reorders its values")
	}
	was.Categories, now.Categories = nil, nil
	var rest changeList
	rest.compare("", reflect.ValueOf(was), reflect.ValueOf(now))
	return strings.Join(append(how, rest.texts()...), "; ")
}

// maxListedValues is the maximum number of values that missingIn lists.
const maxListedValues = 8

// missingIn returns the elements of the second slice that are not in the first, separated by
// commas.
func missingIn(list, values []string) string {
	has := make(map[string]bool, len(list))
	for _, v := range list {
		has[v] = true
	}
	missing := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return has[v] })
	if more := len(missing) - maxListedValues; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(missing[:maxListedValues], ", "), more)
	}
	return strings.Join(missing, ", ")
}
