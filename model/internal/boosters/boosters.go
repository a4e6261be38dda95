// Package boosters reads the native model files of XGBoost and LightGBM. Read converts a file to an
// ONNX graph that package classic can import, so native files and ONNX files share the code that
// builds a forest. CompatibilityWarnings reports untested versions and unknown keys.
//
// Files are untrusted input. Package classic validates the structure of the trees and limits their
// size.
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

// Read converts an XGBoost or LightGBM model file to an ONNX graph. `columns` describes the values
// of an input row. If `columns` is nil, the graph has one numeric input for each feature of the
// model and does not encode categories.
func Read(file []byte, columns []classic.Column) (*onnxfile.Graph, error) {
	read := readLightGBM
	switch modelimport.KindOf(file) {
	case modelimport.XGBoost:
		read = readXGBoost
	case modelimport.XGBoostBinary:
		return nil, errors.New("the XGBoost model file is in the unsupported binary format; save the " +
			"model under a name that " +
			`ends in .json: model.save_model("model.json")`)
	}
	b, err := read(file, columns)
	if err != nil {
		return nil, err
	}
	return b.graph(columns)
}

// booster is a parsed XGBoost or LightGBM model.
type booster struct {
	features  []feature
	trees     ensemble
	baseScore []float32 // initial value of each model output, before the trees' leaf values are added
	link      string    // ONNX operator applied to the scores, such as Sigmoid; empty if there is none
}

// feature is an input column as the model file describes it.
type feature struct {
	name       string   // empty if the model was trained on an array without column names
	categories []string // category names, indexed by code; nil if the file does not list them
}

const distilHint = "distil a student from the model's predictions with --teacher-outputs"

func malformed(library, what string) error {
	return fmt.Errorf("the %s model file is damaged: %s; save the model again", library, what)
}

func unsupported(library, what string) error {
	return fmt.Errorf("%s with %.80s is not supported; %s", library, what, distilHint)
}

// bindFeatures returns the column for each feature. It matches by name if the model has feature
// names, and by position otherwise.
func bindFeatures(features []feature, columns []classic.Column) ([]classic.Column, error) {
	if !slices.ContainsFunc(features, func(f feature) bool { return f.name != "" }) {
		if len(features) != len(columns) {
			return nil, fmt.Errorf("the model expects %d features, but the schema has %d besides the "+
				"label; in the schema, list the model's columns in the order used in training, and put all "+
				"other columns under ignore. If the columns were encoded before training, %s",
				len(features), len(columns), distilHint)
		}
		return columns, nil
	}
	byName := map[string]classic.Column{}
	for _, c := range columns {
		// LightGBM replaces spaces in feature names with underscores, so accept that spelling too.
		byName[strings.ReplaceAll(c.Name, " ", "_")] = c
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
