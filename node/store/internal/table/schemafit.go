package table

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Misfit returns the reason why a table's schema (own) is incompatible with the schema of a job or
// model. It returns "" if the schemas are compatible.
func Misfit(own, job *schemas.Schema) string {
	job = schemas.WithoutHistoryColumns(job)
	lacking := cmp.Or(eventsDifference(own, job, "job"), historyLacking(own, job),
		hashedWhereNeeded(own, job), ruleLacking(own, job))
	switch {
	case lacking != "":
		return lacking
	case own.Grow:
		return growingMisfit(own, job)
	case own.Covers(job):
		return ""
	}
	return SchemaDifference(own, job, "job")
}

// historyLacking describes why a job cannot compute its history features from the table. Only the
// node owner can enable them, because they read the test split and predictions can reveal them. The
// job then chooses its own entities and horizon.
func historyLacking(own, job *schemas.Schema) string {
	if job.History == nil {
		return ""
	}
	held := ColumnsByName(own)
	for _, want := range job.Columns {
		if c := held[want.Name]; want.Entity && c != nil && c.Kind != schemas.Key {
			return fmt.Sprintf("column %s is %s, but the job expects an entity; delete the imports, then "+
				"import the files with the job's schema", ShortName(c.Name), c.Kind)
		}
	}
	if own.History == nil {
		return "the job has history features, but the table's schema has no history; add it with " +
			"choir data schema --accept"
	}
	if job.History.Totals && !own.History.Totals {
		return "the job forecasts totals, but the table's history has none; add them with choir data " +
			"schema --accept"
	}
	return ""
}

// ruleLacking describes a job's label delay or group that the table does not apply. Both act when
// rows are stored, so a job cannot add them.
func ruleLacking(own, job *schemas.Schema) string {
	if schemas.LabelDelay(own) < schemas.LabelDelay(job) {
		return fmt.Sprintf("the job has labelDelay %s, but the table has %s; set it with choir data "+
			"schema", ShortName(job.LabelDelay), ShortName(cmp.Or(own.LabelDelay, "none")))
	}
	k := schemas.GroupIndex(job)
	if k < 0 {
		return ""
	}
	var fix string
	switch c := ColumnsByName(own)[job.Columns[k].Name]; {
	case c == nil:
		fix = "add it with group: true using choir data schema, then import the files again"
	case c.Group:
		return ""
	case c.Kind == schemas.Key || c.Owner:
		fix = "set group: true on it with choir data schema"
	default:
		fix = "delete the imports, then import the files with the job's schema"
	}
	return fmt.Sprintf("column %s is not the table's group column; %s",
		ShortName(job.Columns[k].Name), fix)
}

func growingMisfit(own, job *schemas.Schema) string {
	held := ColumnsByName(own)
	absent, shared := "", 0
	for i := range job.Columns {
		want := &job.Columns[i]
		switch c := held[want.Name]; {
		case c == nil && (want.Name == job.Label || job.Image != nil || !mayBeAbsent(want)):
			return fmt.Sprintf("column %s is missing", ShortName(want.Name))
		case c == nil && want.Cancelled && job.Problem() == schemas.Totals: // no input; no line is cancelled
		case c == nil:
			absent = want.Name
		case !c.Alike(want):
			return fmt.Sprintf("column %s %s", ShortName(c.Name), meaningDifference(*c, *want))
		case want.Feature() && want.Name != job.Label:
			shared++
		}
		delete(held, want.Name)
	}
	if absent == "" {
		return rowDifference(own, job, "job")
	}
	for _, c := range own.Columns {
		if held[c.Name] != nil && c.Feature() && c.Of == "" &&
			!slices.Contains(job.Ignore, c.Name) {
			return fmt.Sprintf("column %s is missing from the table, and the job has no column %s; unless "+
				"these are two names for the same column, add the missing column to the table",
				ShortName(absent),
				ShortName(c.Name))
		}
	}
	if shared == 0 {
		return fmt.Sprintf("column %s is missing", ShortName(absent))
	}
	return rowDifference(own, job, "job")
}

// mayBeAbsent reports whether a job can use a table that lacks the job's column c. The column's
// value is then treated as missing in every row. Only optional numeric, category, boolean and text
// columns may be absent. Id and time columns may not, because history columns and privacy
// protection need them to group and order rows.
func mayBeAbsent(c *schemas.Column) bool {
	return !c.Required &&
		slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Category, schemas.Boolean,
			schemas.Text}, c.Kind)
}

// meaningDifference describes how a table's column differs from an incompatible column of a job.
func meaningDifference(own, want schemas.Column) string {
	switch {
	case own.Kind != schemas.ID || want.Kind != schemas.ID || own.Hashed != want.Hashed:
	case len(own.Categories) > 0 && len(want.Categories) == 0:
		return "has a list of ids, but the job expects numeric ids"
	case len(own.Categories) == 0 && len(want.Categories) > 0:
		return "has numeric ids, but the job has a list of ids"
	}
	own.Required, own.LongTail, own.Open, own.Length = want.Required, want.LongTail, want.Open,
		want.Length
	own.Categories, want.Categories = nil, nil
	return columnDifference(&own, &want, "job")
}

// hashedWhereNeeded returns a message about a column that the job needs as raw text but the table
// stores only as hashes. It returns "" if there is none.
func hashedWhereNeeded(own, job *schemas.Schema) string {
	for i := range job.Columns {
		want := &job.Columns[i]
		if want.KeepsText() && slices.ContainsFunc(own.Columns, func(c schemas.Column) bool {
			return c.Name == want.Name && c.Kind == schemas.Text && !c.KeepsText()
		}) {
			return "column " + ShortName(want.Name) + " stores only hashes of its text; set keep: true on " +
				"it with choir data schema, then import the files again"
		}
	}
	return ""
}
