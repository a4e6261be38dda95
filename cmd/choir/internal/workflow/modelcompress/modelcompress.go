// Package modelcompress implements choir model compress. It builds the compressed variants of a
// model (int8, pruned-int8, student and student-int8) without a federation, and compares each with
// the original. It uses the same code and quality gates as coordinators use for a release. It can
// also distil a student from the recorded predictions of a teacher that choir cannot run.
//
//	plan, err := modelcompress.NewPlan(ctx, cfg, encoders, progress)
//	result, err := plan.Run(ctx, save)
//
// The package reads no files and prints nothing. The algorithms are in model/compress.
package modelcompress

import (
	"context"

	"choir.example/cmd/choir/internal/matrixfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
)

// Config specifies the teacher, as either Model or Recorded, and the rows for training and
// evaluation. Text columns contain raw text, not encoder output.
type Config struct {
	Model    *model.Model // the teacher; must have float32 weights and a schema
	Recorded *Recorded
	Name     string // identifies the teacher in errors, such as the path of its file

	// Validation holds the labelled rows on which the teacher's variants are evaluated. If the
	// teacher is given as recorded predictions (the `Recorded` field), these rows are optional and
	// are used only to report the students' metrics.
	Validation []schemas.Row
	// Public holds the student's training rows. Missing labels are NaN and may be overwritten.
	// These rows are optional if the `Model` field is set; see SplitValidation.
	Public []schemas.Row

	Prune   setting.Percent // percentage of weights to prune; 0 skips pruned-int8
	Student Student
}

// Student configures distillation. The zero value gives the default student for the schema.
type Student struct {
	Architecture model.Architecture
	Epochs       uint32 // number of training epochs; 0 selects the default
	// FromValidation applies only if Config.Public is empty. If it is true, the student trains on
	// half of the validation rows, even if synthetic training rows could be generated instead.
	FromValidation bool
	Skip           bool // do not distil Config.Model
	SkipInt8       bool // do not build student-int8
}

// Recorded holds a teacher's predictions for each row of Config.Public.
type Recorded struct {
	Schema   *schemas.Schema
	Outputs  *matrixfile.Matrix   // the predictions of a classification or regression model
	Rankings []matrixfile.Ranking // for a recommender
	Scores   ScoreKind
}

// ScoreKind specifies whether a teacher's recorded scores are logits or probabilities. If it is
// empty, the kind is detected from the scores.
type ScoreKind string

// The kinds of scores.
const (
	Logits        ScoreKind = "logits"
	Probabilities ScoreKind = "probabilities"
)

// Encoders provides the pretrained text encoders that the teacher's schema refers to.
type Encoders interface {
	// Encode returns copies of the rows with vectors in place of their texts.
	Encode(ctx context.Context, s *schemas.Schema, rows []schemas.Row) ([]schemas.Row, error)
	// Attach returns the model file with the schema's encoders added to it.
	Attach(file []byte, s *schemas.Schema) ([]byte, error)
}

// Progress receives progress messages for the user.
type Progress interface {
	Begin(stage string)
	Note(line string) // a note or warning about the rows
}

// SaveFunc saves a variant's model file and returns its path, or "" if no file was written.
type SaveFunc func(variant *model.Model, file []byte) (path string, err error)

// Result holds the measurements of the teacher and its variants. The teacher is first in Variants.
type Result struct {
	// Rows is the number of rows on which each variant is compared with the teacher and checked
	// against its quality gate.
	Rows int `json:"rows"`
	// MetricRows is the number of separate validation rows on which the metrics were computed. It
	// is 0 if the metrics were computed on the same rows as the quality gates.
	MetricRows int       `json:"metric_rows,omitempty"`
	Variants   []Variant `json:"variants"`
}

// Variant holds the measurements of one variant. For a teacher that is available only as recorded
// predictions, the size and the latency are 0.
type Variant struct {
	Name       string            `json:"name"`
	Bytes      int               `json:"bytes,omitempty"`
	Parameters int               `json:"parameters,omitempty"`
	Metrics    metricfmt.Quality `json:"metrics"`
	Agreement  float64           `json:"agreement"`
	Latency    float64           `json:"latency_seconds,omitempty"`
	Gate       float64           `json:"gate"`             // allowed degradation of the primary metric
	Passes     *bool             `json:"passes"`           // nil if the rows have no labels
	Reason     string            `json:"reason,omitempty"` // why the variant fails its gate
	Hint       string            `json:"cure,omitempty"`   // how to fix the failure
	File       string            `json:"file,omitempty"`   // path returned by SaveFunc
}
