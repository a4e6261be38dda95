// Package predict answers from a release file as a node does: named raw values go in, and the
// outputs of the node's prediction server come out.
//
//	release, err := predict.Load(file)
//	answer, err := release.Predict(map[string]any{"pages": 14, "city": "Ulm"}, predict.Options{})
//
// It needs no node, network or file system, and compiles to WebAssembly. It has none of a node's
// private data: a recommender must be given the history, and there is no output "reply".
package predict

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
)

// Release is a loaded release file. It is safe for concurrent use. Its fields describe it, and
// changing them has no effect on its answers.
type Release struct {
	Name    string   // of the model
	Variant string   // such as float32 or int8
	Inputs  []string // names of the columns other than the label, in the schema's order
	Labels  []string // the label's categories, in the order of the output "probabilities"
	Image   string   // name of the input that takes a PNG or JPEG file; empty if there is none

	model      *model.Model
	release    *predictor.Release
	noHoldings *schemas.Holdings // empty; nil unless the model reads the histories of owners
	texts      []encodedColumn
}

// Load reads a file of choir model pull or choir train. The caller must not change the bytes
// afterwards. The error wraps model.ErrFormat for a file that is no model with a schema, and
// model.ErrExternal for a model that only its trainer can run.
//
// If a text column names an encoder, the file must carry it, as those of these commands do. In
// WebAssembly such a model is refused.
func Load(file []byte) (*Release, error) {
	head, encoders, err := safetensors.Detach(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", model.ErrFormat, err)
	}
	m, err := model.Decode(head)
	if err != nil {
		return nil, err
	}
	if m, err = m.Native(); err != nil {
		return nil, err
	}
	r := &Release{Name: m.Name, Variant: m.Variant, model: m,
		noHoldings: schemas.NewHoldings(m.Schema, nil),
		Labels:     slices.Clone(m.Schema.LabelColumn().Categories), Image: m.Schema.ImageInput()}
	if r.release, err = predictor.New(m); err != nil {
		return nil, err
	}
	if r.texts, err = encodedColumns(m.Schema, encoders); err != nil {
		return nil, err
	}
	for _, c := range m.Schema.Columns {
		if c.Name != m.Schema.Label {
			r.Inputs = append(r.Inputs, c.Name)
		}
	}
	return r, nil
}

// Options ask for more or less than the default answer.
type Options struct {
	Items   int  // number of items that a recommender offers, 1 to 100; 0 means 10
	Reasons bool // add the output "reasons": up to three inputs that contributed most
	// Filter narrows the items that a recommender offers; nil for all.
	Filter *Filter
}

// Filter names items as files do. One that the release does not know gives a warning.
type Filter struct {
	Exclude    []string // are not offered
	Candidates []string // no others are offered; nil means all, and an empty list none
}

// Answer is a release's answer for one row.
type Answer struct {
	// Outputs depend on the label:
	//
	//	boolean   probability, and alert if the release has that threshold
	//	category  label, which is empty below the threshold unsure, and probabilities
	//	numeric   value, and window if the release has a prediction interval
	//	id        items and scores
	Outputs []task.Tensor
	// Warnings name values that the release does not know, and what it used instead.
	Warnings []string
}

// Predict answers for one row of values by column name. A value is a string, a bool, an integer, a
// float64 or a json.Number; a history is a slice of these, the oldest first. A string may spell a
// value of any column. An input that is absent, nil or NaN is missing. Integers keep all their
// digits, so they may be 64-bit ids. An image is a []byte with a PNG or JPEG file of any size, or a
// string with its base64.
//
// An unknown category or id counts as missing, and a number out of range as the nearest bound. Both
// give a warning, or an error if the release's job said "unseen: refuse". A text that is
// longer than its encoder reads loses its end, and gives a warning.
func (r *Release) Predict(values map[string]any, o Options) (Answer, error) {
	var warnings predictor.Warnings
	rows, err := r.read(values, &warnings)
	if err != nil {
		return Answer{}, err
	}
	for i := range r.texts {
		r.texts[i].encode(rows[0], &warnings)
	}
	q := predictor.Request{Features: make([]float32, r.model.Network.Inputs()), Reasons: o.Reasons}
	r.model.Statistics.RowFeatures(rows, q.Features)
	if o.Items != 0 {
		q.Items = o.Items
	}
	if f := o.Filter; f != nil {
		q.Exclude, q.Candidates = predictor.EncodeItems(f.Exclude), predictor.EncodeItems(f.Candidates)
	}
	outputs, err := r.release.Predict(q, &warnings, new([]float32))
	if err != nil {
		return Answer{}, err
	}
	// A node tries a release on many rows before it serves it. That would slow down Load.
	for _, t := range outputs {
		if slices.ContainsFunc(t.Numbers, func(x float64) bool { return math.IsNaN(x - x) }) {
			return Answer{}, fmt.Errorf("model %s: output %s is not a number", r.Name, t.Name)
		}
	}
	return Answer{Outputs: outputs, Warnings: warnings.Lines()}, nil
}

// read converts values to a single row, in the order of their names.
func (r *Release) read(values map[string]any, w *predictor.Warnings) ([]schemas.Row, error) {
	if len(values) == 0 {
		return nil, errors.New("inputs: none given")
	}
	names, column := slices.Sorted(maps.Keys(values)), make([]any, len(values))
	for i, name := range names {
		var err error
		if file, ok := values[name].([]byte); ok && name == r.Image {
			column[i] = string(file)
		} else if column[i], err = asJSON(values[name]); err != nil {
			return nil, fmt.Errorf("input %s: %w", name, err)
		}
	}
	rows, err := r.model.Schema.ReadInputs(1, func(yield func(string, *schemas.Values) bool) {
		for i, name := range names {
			if !yield(name, &schemas.Values{Mixed: column[i : i+1]}) {
				return
			}
		}
	}, r.release.UnseenHandler(w), &schemas.RowBuffer{})
	if err != nil || r.noHoldings == nil {
		return rows, err
	}
	if _, stranger := r.noHoldings.Complete(rows[0], 0); stranger {
		w.Add(r.noHoldings.Owner, 0, "a model file has no histories", "give one, or ask a node")
	}
	return rows, nil
}
