package importer

import (
	"errors"

	"choir.example/model/internal/classic"
	"choir.example/model/internal/onnxfile"
)

// importClassic converts a graph of trees or of a linear model.
func importClassic(g *onnxfile.Graph, in Input) (Result, error) {
	if len(in.Shape) != 1 {
		return Result{}, errors.New("trees and linear models read columns; take image out of the schema")
	}
	columns := make([]classic.Column, in.Shape[0])
	for _, c := range in.Columns {
		for i := range c.Width {
			columns[c.At+i] = classic.Column{Name: c.Name, Categories: c.Categories}
		}
	}
	m, err := classic.Import(g, columns, in.Numbers)
	return Result{Spec: m.Spec, Params: m.Params, Classes: m.Classes}, err
}
