// Package boosters reads the model files of XGBoost and LightGBM. It returns a graph of the
// operators that package classic imports, so both ways share one path from trees to a forest.
//
// A file is untrusted. Package classic checks that its trees are whole, and bounds their size.
package boosters

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/modelimport"
	"choir.example/model/internal/classic"
	"choir.example/model/internal/onnxfile"
)

// Read returns the graph of a file of either library. columns are the values of a row. Without them
// the graph reads the model's own numbers.
func Read(file []byte, columns []classic.Column) (*onnxfile.Graph, error) {
	read := readLightGBM
	switch modelimport.KindOf(file) {
	case modelimport.XGBoost:
		read = readXGBoost
	case modelimport.XGBoostBinary:
		return nil, errors.New("the file of XGBoost is binary; save the model under a name that " +
			`ends in .json: model.save_model("model.json")`)
	}
	b, err := read(file, columns)
	if err != nil {
		return nil, err
	}
	return b.graph(columns)
}

// booster is a model of either library.
type booster struct {
	features  []feature
	trees     ensemble
	baseScore []float32 // is added to each score
	link      string    // the operator behind the scores; empty for none
}

// feature is a column as the model knows it.
type feature struct {
	name       string   // empty if the model has learnt from an array
	categories []string // by their codes; nil if the file does not name them
}

const distilHint = "distil a student from its answers with --teacher-outputs"

func malformed(library, what string) error {
	return fmt.Errorf("the file of %s is damaged: %s; save the model again", library, what)
}

func unsupported(library, what string) error {
	return fmt.Errorf("%s with %.80s is not supported; %s", library, what, distilHint)
}

// bindFeatures returns each feature's column: by name if the model has names, and otherwise in
// order.
func bindFeatures(features []feature, columns []classic.Column) ([]classic.Column, error) {
	if !slices.ContainsFunc(features, func(f feature) bool { return f.name != "" }) {
		if len(features) != len(columns) {
			return nil, fmt.Errorf("the model reads %d values, and the schema has %d beside the label; "+
				"list the model's columns in its order, and others under ignore. If they were encoded "+
				"before the model, %s", len(features), len(columns), distilHint)
		}
		return columns, nil
	}
	byName := map[string]classic.Column{}
	for _, c := range columns {
		byName[strings.ReplaceAll(c.Name, " ", "_")] = c // as LightGBM writes it
	}
	for _, c := range columns {
		byName[c.Name] = c
	}
	var bound []classic.Column
	var lacking []string
	for _, f := range features {
		c, found := byName[f.name]
		bound = append(bound, c)
		if !found {
			lacking = append(lacking, f.name)
		}
	}
	if lacking != nil {
		return nil, classic.MissingColumnsError(lacking, columns)
	}
	return bound, nil
}
