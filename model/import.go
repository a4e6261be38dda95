//go:build !js

package model

import (
	"errors"
	"fmt"
	"io/fs"

	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/model/internal/boosters"
	"choir.example/model/internal/importer"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// MaxONNX is the largest size in bytes of an ONNX file with its external data.
const MaxONNX = onnxfile.MaxBytes

// ONNXSource holds what an ONNX file does not say about its model.
type ONNXSource struct {
	// Schema describes the rows that the graph reads. Without it the model is a network alone.
	Schema *schemas.Schema
	// Rows of the schema give the model's statistics: the stand-ins for missing values that the
	// model has no answer to, and the synthetic rows of self-tests and students.
	Rows []schemas.Row
	// Positive is the graph's class that means true for a boolean label. Default: a word such as yes
	// or 1, or else the second class.
	Positive string
	// Codes names the columns of categories that the model knows by their numbers, such as store 205,
	// and not by their places in the schema's list.
	Codes []string
	// Unmatched is called for each column with categories that only the model knows, or that only the
	// schema lists. It may be nil.
	Unmatched func(column string, onlyModel, onlySchema []string)
	// Warn is called if the file has unknown keys or an untested version, with which the model may
	// give other predictions than the original. It may be nil.
	Warn func(warning string)
	// Dir is the file's folder, for external data; nil forbids them. Use the FS of an os.Root, so
	// that links cannot lead out of the folder.
	Dir fs.FS
}

// ImportONNX turns an ONNX graph into a float32 model of choir's own layers or trees.
//
// The graph gets the schema's raw values, by name or in column order, and pixels in their own range.
// Its outputs are logits unless it ends in a sigmoid or softmax; for a numeric label its output is
// the number itself. docs/how-to/import-models.md lists the operators and limits.
//
// A file of Model.ONNX holds its schema and statistics, and comes back with the same answers. Its
// int8 weights become float32.
//
// The file may also be XGBoost's own JSON, or LightGBM's own text.
func ImportONNX(file []byte, from ONNXSource) (*Model, error) {
	if modelimport.KindOf(file) != modelimport.Other {
		g, err := importer.ReadBooster(file, from.Schema)
		if err != nil {
			return nil, err
		}
		from.warn(func() []string { return boosters.CompatibilityWarnings(file) })
		return from.model(g)
	}
	g, err := onnxfile.Read(file, from.Dir)
	if err != nil {
		return nil, err
	}
	from.warn(func() []string { return importer.CompatibilityWarnings(g) })
	m, err := from.model(g)
	if err != nil {
		return nil, fmt.Errorf("import ONNX graph: %w", err)
	}
	return m, nil
}

// warn looks for warnings only if the caller wants them: that may read the whole file again.
func (from ONNXSource) warn(find func() []string) {
	if from.Warn == nil {
		return
	}
	for _, warning := range find() {
		from.Warn(warning)
	}
}

func (from ONNXSource) model(g *onnxfile.Graph) (*Model, error) {
	switch own := g.Metadata[onnx.Description] != ""; {
	case len(from.Codes) > 0 && (own || from.Schema == nil):
		return nil, errors.New("codes are for another program's model, with a schema")
	case own:
		return from.reimportExported(g)
	case from.Schema == nil:
		return networkFromImport(importer.WithoutSchema(g))
	}
	t, err := from.statistics(g)
	if err != nil {
		return nil, err
	}
	r, err := importer.ForSchema(g, t, from.Positive, from.Codes...)
	m, err := networkFromImport(r, err)
	if err != nil {
		return nil, err
	}
	if from.Unmatched != nil {
		for _, u := range r.Unmatched {
			from.Unmatched(u.Column, u.Model, u.Schema)
		}
	}
	m.Name, m.Schema, m.Statistics = t.Schema().Name, t.Schema(), schemas.WithGaps(t, r.MissingInputs)
	return m, m.check()
}

// statistics returns those of the rows, for the inputs that the graph reads.
func (from ONNXSource) statistics(g *onnxfile.Graph) (*schemas.Statistics, error) {
	if err := from.Schema.Validate(); err != nil {
		return nil, err
	}
	if len(from.Rows) == 0 {
		return nil, errors.New("a model with a schema needs rows for its statistics")
	}
	for i, row := range from.Rows {
		if err := from.Schema.Check(row); err != nil {
			return nil, fmt.Errorf("row %d: %w", i+1, err)
		}
	}
	view, err := importer.RawInputSchema(g, from.Schema)
	if err != nil {
		return nil, err
	}
	return schemas.NewStatistics(view, schemas.Collect(view, from.Rows))
}

// networkFromImport returns the importer's result as a network alone.
func networkFromImport(r importer.Result, err error) (*Model, error) {
	if err != nil {
		return nil, err
	}
	network, err := Spec(r.Spec).Compile()
	if err != nil {
		return nil, err
	}
	m := &Model{Variant: VariantFloat32, Network: network, Params: r.Params}
	return m, m.checkParameters()
}
