// Package csource exports a tabular model as C99 source code for microcontrollers. The generated
// code computes the same prediction from raw column values as package predict. It needs no heap, no
// C library and no mutable globals.
//
//	files, err := csource.Generate(m, "visit")
//	err = os.WriteFile("visit.c", files.Source, 0o644)
//
// The package supports networks and trees that read numbers, booleans, categories and ids. It does
// not support recommenders, or models that read texts, sequences or images.
// docs/reference/predictions.md describes the C API.
package csource

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/internal/families"
)

// Files holds the generated C code of a model, in ASCII.
type Files struct {
	Source []byte // self-contained: starts with a copy of Header
	Header []byte // only the declarations
}

var validPrefix = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)

// Generate returns the C code of a model. Every global name starts with the prefix and an
// underscore. If prefix is empty, it defaults to choir_ followed by the model's name.
func Generate(m *model.Model, prefix string) (Files, error) {
	if prefix = cmp.Or(prefix, identifier("choir", m.Name)); !validPrefix.MatchString(prefix) {
		return Files{}, fmt.Errorf("export to C: invalid prefix %.60q; expected a letter followed by "+
			"a-z, 0-9 and single underscores, such as shop_visit", prefix)
	}
	files, err := generate(m, prefix)
	if err != nil {
		return Files{}, fmt.Errorf("export to C: %w", err)
	}
	return files, nil
}

func generate(m *model.Model, prefix string) (Files, error) {
	if err := schemas.WithoutEncoder(m.Schema, "a C file"); err != nil {
		return Files{}, fmt.Errorf("%w; the student model can be exported to ONNX or a web page, but "+
			"not to C, because C export does not support text columns", err)
	}
	m, err := m.Native()
	if err != nil {
		return Files{}, unsupported("%w", err)
	}
	if err := checkTable(m.Schema); err != nil {
		return Files{}, err
	}
	if _, err := m.Encode(); err != nil { // called only to validate the model
		return Files{}, err
	}
	p, fields := &program{}, fieldsOf(m.Schema)
	x := p.features(m, fields)
	y, err := p.emitModel(m, x)
	if err != nil {
		return Files{}, err
	}
	p.emitOutputs(m, y)
	if p.overflow {
		return Files{}, errors.New("the range of a column is too narrow or too wide for the " +
			"floating-point constants of the C code; change the column's unit in the schema and train again")
	}
	header := declarations(m, fields, p.stack)
	return Files{Source: withPrefix(header+p.definitions(), prefix), Header: withPrefix(header,
		prefix)}, nil
}

// unsupported returns the error for a model that cannot be exported to C.
func unsupported(format string, args ...any) error {
	return fmt.Errorf(format+"; C export supports only networks and trees on tabular data: export "+
		"to ONNX, or predict with a node", args...)
}

func checkTable(s *schemas.Schema) error {
	switch {
	case s == nil:
		return unsupported("the model has no schema")
	case s.Image != nil:
		return unsupported("the model reads images")
	case s.LabelColumn().Kind == schemas.ID:
		return unsupported("the model is a recommender")
	}
	for _, f := range fieldsOf(s) {
		if f.Kind == schemas.Text || f.Kind == schemas.Sequence {
			return unsupported("column %.60q is a %s", f.Name, f.Kind)
		}
	}
	return nil
}

// emitModel emits the code that computes the model's logits or regression outputs from the features
// x.
func (p *program) emitModel(m *model.Model, x vector) (vector, error) {
	layers := m.Network.Layers()
	switch layers[len(layers)-1].Kind {
	case families.TreesKind:
		return p.boosted(m, x)
	case families.ForestKind:
		return p.forest(m, x)
	}
	return p.network(m, x)
}
