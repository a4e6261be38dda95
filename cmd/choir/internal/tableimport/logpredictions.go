package tableimport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/tablespec"
)

const tooOld = "note: the running node is too old for %s; upgrade it and run " +
	"choir data schema FILE\n"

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

// sendSchema sets a table's schema. If the node is too old for it, it removes the optional keys.
// `logs` says whether the table has a prediction log.
func sendSchema(
	ctx context.Context, w io.Writer, h schemaSetter, schema *schemas.Schema, logs bool,
) error {
	err := h.SetSchema(ctx, schema)
	// Version 6 rejects a log without a key, and gives no reason code.
	if err != nil && !logs && schemas.LogsWithoutKey(schema) &&
		!errors.Is(err, schemas.ErrUnknownField) {
		plain := *schema
		plain.LogPredictions = false
		if err = h.SetSchema(ctx, &plain); err == nil {
			schema.LogPredictions = false
			fmt.Fprintf(w, tooOld, "logPredictions without a key")
		}
	}
	if !errors.Is(err, schemas.ErrUnknownField) {
		return err
	}
	keys := tablespec.CutOptional(schema).Keys()
	if keys == nil {
		return err
	}
	fmt.Fprintf(w, tooOld, strings.Join(keys, " and "))
	return h.SetSchema(ctx, schema)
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

type schemaSetter interface {
	SetSchema(ctx context.Context, s *schemas.Schema) error
}
