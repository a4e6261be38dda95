package table

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
)

// Misfit says why a table's rows cannot serve a job or a model.
func Misfit(own, job *schemas.Schema) string {
	switch hashed := hashedWhereNeeded(own, job); {
	case hashed != "":
		return hashed
	case own.Grow:
		return growingMisfit(own, job)
	case own.Covers(job):
		return ""
	}
	return SchemaDifference(own, job, "job")
}

func growingMisfit(own, job *schemas.Schema) string {
	held := ColumnsByName(own)
	absent, shared := "", 0
	for i := range job.Columns {
		want := &job.Columns[i]
		switch c := held[want.Name]; {
		case c == nil && (want.Name == job.Label || job.Image != nil || !mayBeAbsent(want)):
			return fmt.Sprintf("column %s is missing", ShortName(want.Name))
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
			return fmt.Sprintf("column %s is missing, and the job does not know column %s; "+
				"if they are not the same, add the first to the table", ShortName(absent),
				ShortName(c.Name))
		}
	}
	if shared == 0 {
		return fmt.Sprintf("column %s is missing", ShortName(absent))
	}
	return rowDifference(own, job, "job")
}

// mayBeAbsent reports whether a job can count a column as missing in all rows of a table. Ids and
// times group and order rows, for histories and for privacy, so a table must have them.
func mayBeAbsent(c *schemas.Column) bool {
	return !c.Required &&
		slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Category, schemas.Boolean,
			schemas.Text}, c.Kind)
}

// meaningDifference describes how a column differs from a job's that is not alike.
func meaningDifference(own, want schemas.Column) string {
	switch {
	case own.Kind != schemas.ID || want.Kind != schemas.ID || own.Hashed != want.Hashed:
	case len(own.Categories) > 0 && len(want.Categories) == 0:
		return "lists its ids, the job wants numbers"
	case len(own.Categories) == 0 && len(want.Categories) > 0:
		return "has numbers, the job lists its ids"
	}
	own.Required, own.LongTail, own.Open, own.Length = want.Required, want.LongTail, want.Open,
		want.Length
	own.Categories, want.Categories = nil, nil
	return columnDifference(&own, &want, "job")
}

// hashedWhereNeeded says which column a job wants as texts, of which a table has only hashes.
func hashedWhereNeeded(own, job *schemas.Schema) string {
	for i := range job.Columns {
		want := &job.Columns[i]
		if want.KeepsText() && slices.ContainsFunc(own.Columns, func(c schemas.Column) bool {
			return c.Name == want.Name && c.Kind == schemas.Text && !c.KeepsText()
		}) {
			return "column " + ShortName(want.Name) + " has only hashes of its texts; give it " +
				"keep: true with choir data schema, and import the files again"
		}
	}
	return ""
}
