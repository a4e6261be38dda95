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

// MaxONNX is the maximum size in bytes of an ONNX file, including its external data.
const MaxONNX = onnxfile.MaxBytes

// ONNXSource holds the information that ImportONNX needs in addition to the file.
type ONNXSource struct {
	// Schema describes the rows that the graph reads. If it is nil, the result is a bare network
	// without a schema or statistics.
	Schema *schemas.Schema
	// Rows are used to compute the model's statistics. The statistics supply a replacement for a
	// missing input if the model cannot handle missing values itself. They are also used to
	// generate synthetic rows for self-tests and distillation.
	Rows []schemas.Row
	// `Positive` names the graph's output class that means true for a boolean label. By default, a
	// class with a name such as "yes" or "1" means true. If there is no such class, the second
	// class does.
	Positive string
	// Codes lists the category columns that the model reads as numeric codes, such as store 205,
	// rather than as indices into the schema's list of categories.
	Codes []string
	// Unmatched is called for each column that has categories which appear only in the model or
	// only in the schema. It may be nil.
	Unmatched func(column string, onlyModel, onlySchema []string)
	// Rounded is called if the converter has rounded constants that decide the branches of trees. The
	// result then predicts as the graph does, but not always as the original model. It may be nil.
	Rounded func(cause string)
	// Warn is called if the file has unknown keys or an untested version, or if its import rests on an
	// assumption. Predictions may then differ from the original model's. It may be nil.
	Warn func(warning string)
	// Dir is the directory from which the file's external data is read; nil disallows external
	// data. Use the FS of an os.Root, so that symbolic links cannot escape the directory.
	Dir fs.FS
}

// ImportONNX converts an ONNX graph to a float32 model made of choir's own layers or trees.
//
// The graph receives the schema's raw values, matched by name or in column order; pixel values are
// not rescaled. Its outputs are treated as logits unless it ends in a sigmoid or softmax. For a
// numeric label, the output is the predicted value. docs/reference/imported-models.md lists the
// supported operators and limits.
//
// A file written by Model.ONNX includes its schema and statistics, and gives the same predictions
// after import. Its int8 weights become float32.
//
// The file may also be in XGBoost's JSON format or LightGBM's text format.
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

// warn calls `find` to look for warnings, and passes each warning to the from.Warn callback. If
// that callback is nil, `find` is not called, because it may read the whole file again.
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
		return nil, errors.New("category codes require a schema, and cannot be used with a model that " +
			"choir exported")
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
	if from.Rounded != nil && r.Rounding != "" {
		from.Rounded(r.Rounding)
	}
	if from.Warn != nil && r.Assumption != "" {
		from.Warn(r.Assumption)
	}
	if from.Unmatched != nil {
		for _, u := range r.Unmatched {
			from.Unmatched(u.Column, u.Model, u.Schema)
		}
	}
	m.Name, m.Schema, m.Statistics = t.Schema().Name, t.Schema(), schemas.WithGaps(t, r.MissingInputs)
	return m, m.check()
}

// statistics computes the statistics of from.Rows for the inputs that the graph reads.
func (from ONNXSource) statistics(g *onnxfile.Graph) (*schemas.Statistics, error) {
	if err := from.Schema.Validate(); err != nil {
		return nil, err
	}
	if len(from.Rows) == 0 {
		return nil, errors.New("importing a model with a schema requires rows to compute its statistics")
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

// networkFromImport converts the importer's result to a model without a schema.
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
