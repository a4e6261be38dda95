package training

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol/device"
	"choir.example/node/internal/silence"
)

// A node reveals nothing about protected rows in its reports, or in its reasons for declining
// tasks. The only exception is the alert codes of masked rows.

// HasBudget reports whether differential privacy protects the node's rows, by its policy or because
// it has participated in a private job. A device's rows always count as such.
func (w *Trainer) HasBudget() bool {
	return device.IsName(w.Name) || w.Policy.Protects() || w.Ledger.ProtectsRows()
}

// ProtectsAllRows reports whether every table is protected, including future ones.
func (w *Trainer) ProtectsAllRows() bool {
	return w.HasBudget() || w.Policy.Masks().On || w.Silence.SilencesAll()
}

// HasProtectedRows reports whether any of the node's rows are protected, or once were.
func (w *Trainer) HasProtectedRows() bool { return w.ProtectsAllRows() || w.Silence.Any() }

// ProtectsRows reports whether the rows that a schema reads are protected. A nil schema stands for
// an external trainer's data, which may be any rows.
func (w *Trainer) ProtectsRows(schema *schemas.Schema) bool {
	if w.ProtectsAllRows() {
		return true
	}
	if !w.Silence.Any() {
		return false
	}
	silent, _ := w.Silence.Of(w.RowsOf(schema, ""))
	return silent
}

// ProtectsRowsOf is like ProtectsRows for the rows that a job or query reads.
func (w *Trainer) ProtectsRowsOf(job *Spec) bool {
	return w.HasProtectedRows() && w.ProtectsRows(job.Reads())
}

// RowsOf identifies the rows that a schema reads. Without a schema, the model names them.
func (w *Trainer) RowsOf(schema *schemas.Schema, model string) silence.Rows {
	if schema == nil {
		return silence.OfModel(model)
	}
	if table, err := w.Tables.For(schema); err == nil {
		return silence.OfTable(schema, table.Schema())
	}
	return silence.OfTable(schema, nil)
}

// Reads returns the job's schema, or nil if it has no valid one.
func (s *Spec) Reads() *schemas.Schema {
	schema, err := schemas.ParseSchema(s.GetSchema())
	if err != nil {
		return nil
	}
	return schema
}
