package tableimport

import (
	"context"
	"fmt"
	"io"

	"choir.example/internal/data/schemas"
)

// keepLogSetting returns schema with the table's LogPredictions setting (`logs`). A routine import
// or a new invitation must neither start a prediction log nor delete one.
func keepLogSetting(
	ctx context.Context, w io.Writer, table target, schema *schemas.Schema, logs, rows bool,
) (*schemas.Schema, error) {
	canLog := func() bool { return schemas.HasRecords(schema) }
	if schema.LogPredictions == logs || !canLog() && !rows {
		return schema, nil
	}
	if !canLog() { // the file predates the columns that identify a row
		declared, err := table.DeclaredSchema(ctx)
		if err != nil {
			return nil, err
		}
		schema, _ = schema.Join(declared)
	}
	fmt.Fprintf(w, "note: the table keeps logPredictions: %v; to change that, run choir data "+
		"schema FILE\n", logs)
	schema.LogPredictions = logs && canLog()
	return schema, nil
}

// reportLogSetting prints a note if a schema file has turned a table's prediction log on or off.
func reportLogSetting(w io.Writer, table string, was, now bool) {
	switch {
	case now && !was:
		fmt.Fprintf(w, "note: table %s now logs predictions with their inputs; anyone who may predict "+
			"can fill the log\n", table)
	case was && !now:
		fmt.Fprintf(w, "note: the schema lacks logPredictions: true, so the prediction log of table %s "+
			"was deleted\n", table)
	}
}
