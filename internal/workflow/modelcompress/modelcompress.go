// Package modelcompress makes the small variants of a model (int8, pruned-int8, student and
// student-int8) without a cluster, and measures each against the model. It uses the code and the
// gates that coordinators use for a release. It can also distil a student from the recorded
// predictions of a teacher that choir cannot run.
//
//	plan, err := modelcompress.NewPlan(ctx, cfg, encoders, progress)
//	result, err := plan.Run(ctx, save)
//
// The package reads no files and prints nothing. The algorithms are in model/compress.
package modelcompress

import (
	"context"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/matrixfile"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
)

// Config names a teacher, either Model or Recorded, and the rows to train and measure on. Rows hold
// texts, not their vectors.
type Config struct {
	Model    *model.Model // with float32 weights and a schema
	Recorded *Recorded
	Name     string // identifies the teacher in errors, such as the path of its file

	// Validation has labelled rows. Variants of Model are measured on them. With Recorded they are
	// optional, and only give the students' metrics.
	Validation []schemas.Row
	// Public has the rows that the student trains on; missing labels are NaN, and may be
	// overwritten. It is optional with Model: see SplitValidation.
	Public []schemas.Row

	Prune   setting.Percent // share of the weights that pruned-int8 drops; 0 for no such variant
	Student Student
}

// Student configures distillation. The zero value gives the default student for the schema.
type Student struct {
	Architecture model.Architecture
	Epochs       uint32 // 0 for the default
	// without public rows, train on half of the validation rows even if synthetic rows would do
	FromValidation bool
	Skip           bool // make no student of Config.Model
	SkipInt8       bool // make no student-int8
}

// Recorded has a teacher's predictions for each row of Config.Public.
type Recorded struct {
	Schema   *schemas.Schema
	Outputs  *matrixfile.Matrix   // for classification and regression
	Rankings []matrixfile.Ranking // for a recommender
	Scores   ScoreKind
}

// ScoreKind says what the recorded scores of classes or items are. If it is empty, it is detected.
type ScoreKind string

// The kinds of scores.
const (
	Logits        ScoreKind = "logits"
	Probabilities ScoreKind = "probabilities"
)

// Encoders has the pretrained text encoders of the teacher's schema.
type Encoders interface {
	// Encode returns copies of the rows with vectors in place of their texts.
	Encode(ctx context.Context, s *schemas.Schema, rows []schemas.Row) ([]schemas.Row, error)
	// Attach returns a model file that also holds the encoders of the schema.
	Attach(file []byte, s *schemas.Schema) ([]byte, error)
}

// Progress receives text for the user while the work goes on.
type Progress interface {
	Begin(stage string)
	Note(line string) // a note or warning about the rows
}

// SaveFunc stores the file of a variant and returns its path, or "" if it has none.
type SaveFunc func(variant *model.Model, file []byte) (path string, err error)

// Result has the measurements of the teacher, which comes first, and of its variants.
type Result struct {
	Rows int `json:"rows"` // number of rows on which agreement and gates are measured
	// number of rows on which the metrics are measured, if these are other rows
	MetricRows int       `json:"metric_rows,omitempty"`
	Variants   []Variant `json:"variants"`
}

// Variant has the measurements of one variant. A recorded teacher has no size and no latency.
type Variant struct {
	Name       string            `json:"name"`
	Bytes      int               `json:"bytes,omitempty"`
	Parameters int               `json:"parameters,omitempty"`
	Metrics    metricfmt.Quality `json:"metrics"`
	Agreement  float64           `json:"agreement"`
	Latency    float64           `json:"latency_seconds,omitempty"`
	Gate       float64           `json:"gate"`             // allowed loss in the first metric
	Passes     *bool             `json:"passes"`           // nil if the rows have no labels
	Reason     string            `json:"reason,omitempty"` // why it fails the gate
	Hint       string            `json:"cure,omitempty"`   // what to do about that
	File       string            `json:"file,omitempty"`   // as SaveFunc returned it
}
