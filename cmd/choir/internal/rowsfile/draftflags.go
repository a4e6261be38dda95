package rowsfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// DraftFlags holds the command-line flags that override the choices of a drafted schema. It
// converts to infer.Choices.
type DraftFlags struct {
	Filled     bool     `help:"Predict whether the label's cell has a value, such as a cancellation date."`
	Since      string   `help:"Predict the time from the date in this column to the date in the label. This column becomes the time column." placeholder:"COLUMN"`
	Time       string   `help:"The time column, which says when each prediction is made. A replay also accepts a column of numbers, such as years. Default: the earliest date that most rows have." placeholder:"COLUMN"`
	LabelDelay string   `help:"How long after a row's time its label is final, such as 30d. Younger rows are stored, but not used for training or evaluation." placeholder:"DURATION"`
	Ignore     []string `help:"Do not use this column as an input. Can be repeated." placeholder:"COLUMN" sep:"none"`
	Keep       []string `help:"Use this column as an input, although it would be ignored. Can be repeated." placeholder:"COLUMN" sep:"none"`
	Key        []string `help:"A column that identifies each row, or none. Repeat the flag for a key of several columns. Default: inferred." placeholder:"COLUMN" sep:"none"`
	Group      string   `help:"The column that identifies rows that belong together, such as the order number, or none. Such rows share their split. Default: inferred." placeholder:"COLUMN"`
	Inherit    []string `help:"A column whose empty cells take the value from the first row of their group, or none. Can be repeated. Default: inferred." placeholder:"COLUMN" sep:"none"`
	Owner      string   `help:"The column with the customer ID, or none. choir data erase uses it to find a customer's rows; it is never a model input. Default: inferred." placeholder:"COLUMN"`
}

// Given reports whether any of the flags is set.
func (f DraftFlags) Given() bool { return !reflect.ValueOf(f).IsZero() }

// inferOptions returns the options for inferring a schema.
func (from SchemaSource) inferOptions() infer.JointOptions {
	return infer.JointOptions{DraftOptions: from.Draft, Choices: infer.Choices(from.DraftFlags),
		AnyTime: from.Dated}
}

// checkFlags returns an error if a flag contradicts the user's schema.
func (from SchemaSource) checkFlags(s *schemas.Schema) error {
	label := s.Columns[schemas.LabelIndex(s)]
	delay, _ := setting.ParseDuration(from.LabelDelay)
	switch {
	case from.Filled && !label.Filled:
		return contradiction("--filled", "its label does not set filled: true")
	case from.LabelDelay != "" && (delay <= 0 || delay != schemas.LabelDelay(s)):
		return contradiction("--label-delay", "it does not set labelDelay: "+from.LabelDelay)
	}
	time := from.Time
	if from.Dated { // a replay may order its rows by any column
		time = ""
	}
	input := func(c schemas.Column) bool { return c.Feature() && c.Name != s.Label }
	for _, rule := range []columnRule{
		{"--since", []string{from.Since}, "the start of the label's duration", true,
			func(c schemas.Column) bool { return c.Name == label.Since }},
		{"--time", []string{time}, "the time column", true,
			func(c schemas.Column) bool { return c.Kind == schemas.Time }},
		{"--group", []string{from.Group}, "the group column", true,
			func(c schemas.Column) bool { return c.Group }},
		{"--key", from.Key, "part of the key", true, func(c schemas.Column) bool { return c.Key }},
		{"--inherit", from.Inherit, "inherited", true,
			func(c schemas.Column) bool { return c.Inherit }},
		{"--keep", from.Keep, "an input", false, input},
		{"--ignore", from.Ignore, "ignored", false,
			func(c schemas.Column) bool { return c.Kind == "" || c.Kind == schemas.Key || c.Owner }},
	} {
		if err := rule.check(s); err != nil {
			return err
		}
	}
	return from.checkOwner(s)
}

// columnRule says what a schema must declare about the columns that a flag names.
type columnRule struct {
	flag  string
	names []string
	role  string // completes "the column is"
	all   bool   // whether the flag must name every column with this role
	has   func(schemas.Column) bool
}

func (r columnRule) check(s *schemas.Schema) error {
	if len(r.names) == 0 || r.names[0] == "" {
		return nil
	}
	columns := slices.Clone(s.Columns)
	for _, name := range s.Ignore {
		columns = append(columns, schemas.Column{Name: name})
	}
	var known []string
	for _, c := range columns {
		known = append(known, c.Name)
	}
	named := map[int]bool{}
	for _, name := range r.names {
		at := slices.IndexFunc(known,
			func(own string) bool { return strings.EqualFold(own, schemas.Composed(name)) })
		if at < 0 && !(r.all && name == infer.None) {
			return usererr.Usage(fmt.Sprintf("%s: the schema has no column %q", r.flag, name),
				usererr.Suggest(name, known))
		}
		named[at] = true
	}
	for i, c := range columns {
		switch has := r.has(c); {
		case named[i] && !has:
			return contradiction(r.flag, fmt.Sprintf("column %s is not %s", c.Name, r.role))
		case !named[i] && has && r.all:
			return contradiction(r.flag, fmt.Sprintf("column %s is %s", c.Name, r.role))
		}
	}
	return nil
}

func contradiction(flag, fact string) error {
	return usererr.Usage(flag+" contradicts the schema: "+fact,
		"edit the schema, or omit "+flag+" or --schema")
}
