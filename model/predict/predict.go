// Package predict makes predictions from a release file without a node. It takes raw values by
// column name and returns the same outputs as a node's prediction server.
//
//	release, err := predict.Load(file)
//	answer, err := release.Predict(map[string]any{"pages": 14, "city": "Ulm"}, predict.Options{})
//
// The package needs no network or file system, and compiles to WebAssembly. It has no access to a
// node's private data, so the caller must pass any history features and a recommender's history,
// and the output "reply" is not available.
package predict

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/model/task"
)

// Release is a loaded release file. It is safe for concurrent use. Its exported fields are
// informational; changing them does not affect predictions.
type Release struct {
	Name    string   // name of the model
	Variant string   // variant of the release, such as float32 or int8
	Inputs  []string // names of the columns other than the label, in the schema's order
	Labels  []string // the label's categories, in the order of the output "probabilities"
	Image   string   // name of the input that takes a PNG or JPEG file; empty if there is none

	model   *model.Model
	release *predictor.Release
	// noHoldings is an empty set of customer histories. It stands in for a node's histories, which
	// a model file does not contain. It is nil if the model uses no histories.
	noHoldings *schemas.Holdings
	texts      []encodedColumn
}

// Load loads a model file written by `choir model pull` or `choir train`. The caller must not
// modify the bytes afterwards. The error wraps model.ErrFormat if the file is not a model with a
// schema, and model.ErrExternal if only the model's trainer can run it.
//
// If a text column uses an encoder, the file must include that encoder, as files from these two
// commands do.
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
			r.Inputs = append(r.Inputs, c.TimeOfDay...)
		}
	}
	return r, nil
}

// Options configures a prediction. The zero value gives the default outputs.
type Options struct {
	Items   int  // number of items to recommend, 1 to 100; 0 means 10
	Reasons bool // add the output "reasons": up to three inputs that contributed most
	// Filter restricts the items that a recommender may return; nil allows all items.
	Filter *Filter
}

// Filter restricts recommendations. Items are named as in data files. An item that is not in the
// release's catalogue causes a warning.
type Filter struct {
	Exclude    []string // items that must not be recommended
	Candidates []string // if not nil, only these items may be recommended; empty allows none
}

// Answer is the prediction for one row.
type Answer struct {
	// Outputs holds the named output tensors, which depend on the kind of label:
	//
	//	boolean   "probability"; also "alert" if the release has an alert threshold
	//	category  "probabilities" and "label", which is empty if the confidence is too low
	//	numeric   "value"; also "window" if the release has a prediction interval
	//	id        "items" and "scores"
	Outputs []task.Tensor
	// Warnings describes unknown or out-of-range input values, and what was used instead.
	Warnings []string
}

// Predict returns the prediction for one row, given as values by column name. A value is a string,
// a bool, an integer, a float64 or a json.Number. A history is a slice of such values, oldest
// first. A value of any column may be given as a string. An input that is absent, nil or NaN is
// missing. Integers keep their full precision, so they may be 64-bit ids. An image is a []byte that
// holds a PNG or JPEG file of any size, or the same file as a base64 string.
//
// An unknown category or id is treated as missing, and an out-of-range number is clamped to the
// column's range. Both cause a warning, or an error if the release's job set "unseen: refuse". A
// text that exceeds its encoder's maximum length is truncated, with a warning.
func (r *Release) Predict(values map[string]any, o Options) (Answer, error) {
	var warnings predictor.Warnings
	rows, err := r.read(values, &warnings)
	if err != nil {
		return Answer{}, err
	}
	if err := r.checkHistory(values, &warnings); err != nil {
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
	// Reject outputs that are NaN or infinite. A node tests a release on many rows before serving
	// it, but that would make Load slow, so this package checks each prediction instead.
	for _, t := range outputs {
		if slices.ContainsFunc(t.Numbers, func(x float64) bool { return math.IsNaN(x - x) }) {
			return Answer{}, fmt.Errorf("model %s: output %s is not a number", r.Name, t.Name)
		}
	}
	return Answer{Outputs: outputs, Warnings: warnings.Lines()}, nil
}

// checkHistory requires all history features or, unless the model forecasts, none. A feature may be
// given as missing, as it is for a new customer.
func (r *Release) checkHistory(values map[string]any, w *predictor.Warnings) error {
	var absent []string
	given := false
	for _, c := range r.model.Schema.Columns {
		if _, named := values[c.Name]; c.FromHistory && named {
			given = true
		} else if c.FromHistory {
			absent = append(absent, c.Name)
		}
	}
	switch {
	case absent == nil:
	case given || r.model.Schema.Problem().IsForecast():
		return fmt.Errorf("history: the inputs lack %s; pass all history features, with an empty "+
			"value for any that is unknown, or predict with a node", strings.Join(absent, ", "))
	default:
		w.AddNote(predictor.NoHistory)
	}
	return nil
}

// read converts input values, keyed by column name, to one row of the model's schema. It processes
// the columns in order of their names.
func (r *Release) read(values map[string]any, w *predictor.Warnings) ([]schemas.Row, error) {
	if len(values) == 0 {
		return nil, errors.New("inputs: no values were given")
	}
	names, column := slices.Sorted(maps.Keys(values)), make([]any, len(values))
	for i, name := range names {
		var err error
		if file, ok := values[name].([]byte); ok && name == r.Image {
			column[i] = string(file)
		} else if column[i], err = asJSON(values[name]); err != nil {
			return nil, fmt.Errorf("input %s: %w", name, err)
		}
		value := schemas.Values{Mixed: column[i : i+1]}
		if err := predictor.CheckInput(r.model.Schema, name, &value); err != nil {
			return nil, err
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
		w.Add(r.noHoldings.Owner, 0, "a model file does not contain customer histories",
			"pass the history as an input, or predict with a node")
	}
	return rows, nil
}
