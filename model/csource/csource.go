// Package csource writes a model of a table as C99, for microcontrollers. The code goes from raw
// values to the answer of package predict. It needs no heap, no C library and no mutable globals.
//
//	files, err := csource.Generate(m, "visit")
//	err = os.WriteFile("visit.c", files.Source, 0o644)
//
// It takes networks and trees that read numbers, booleans, categories and ids. It does not take
// models of texts, histories or images, nor recommenders. docs/reference/predictions.md describes
// the C side.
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

// Files are the C text of a model, in ASCII.
type Files struct {
	Source []byte // complete: it begins with Header
	Header []byte // only the declarations
}

var validPrefix = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)

// Generate returns the C text of a model. All its global names begin with the prefix and an
// underscore. An empty prefix stands for choir_ and the model's name.
func Generate(m *model.Model, prefix string) (Files, error) {
	if prefix = cmp.Or(prefix, identifier("choir", m.Name)); !validPrefix.MatchString(prefix) {
		return Files{}, fmt.Errorf("export to C: prefix %.60q, want a letter and then a-z, 0-9 "+
			"and single underscores, such as shop_visit", prefix)
	}
	files, err := generate(m, prefix)
	if err != nil {
		return Files{}, fmt.Errorf("export to C: %w", err)
	}
	return files, nil
}

func generate(m *model.Model, prefix string) (Files, error) {
	if err := schemas.WithoutEncoder(m.Schema, "a C file"); err != nil {
		return Files{}, fmt.Errorf("%w; ONNX and web pages take such a student, but C takes no texts", err)
	}
	m, err := m.Native()
	if err != nil {
		return Files{}, unsupported("%w", err)
	}
	if err := checkTable(m.Schema); err != nil {
		return Files{}, err
	}
	if _, err := m.Encode(); err != nil { // which checks the model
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
		return Files{}, errors.New("the range of a column is too narrow or too wide; " +
			"change its unit in the schema, and train again")
	}
	header := declarations(m, fields, p.stack)
	return Files{Source: withPrefix(header+p.definitions(), prefix), Header: withPrefix(header,
		prefix)}, nil
}

// unsupported returns the error for a model that has no C form.
func unsupported(format string, args ...any) error {
	return fmt.Errorf(format+"; C is for networks and trees that read a table: "+
		"export to ONNX, or predict with a node", args...)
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

// emitModel adds the model itself, from its features x to its logits or numbers.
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
