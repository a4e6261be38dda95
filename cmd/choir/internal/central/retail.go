package central

import (
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/model/recommend"
)

// retail reads histories and makes the examples that the architecture needs.
func (l *loader) retail() (*Set, error) {
	h, err := data.OnlineRetail(l.From, recommend.LeastItems)
	if err != nil {
		return nil, err
	}
	form, values, err := l.retailForm()
	if err != nil {
		return nil, err
	}
	if l.Length > 0 && (form == "pairs" || form == "ranked" || l.Length != values) {
		return nil, usererr.Usage(fmt.Sprintf("--length cannot be used with %s, which sets the length of an example", l.Model), "")
	}
	var e *recommend.Examples
	switch form {
	case "pairs":
		e = recommend.Pairs(h, l.Seed)
	case "ranked":
		e = recommend.Ranked(h, values, l.Seed)
	default:
		e = recommend.Windows(h, values, form == "steps")
	}
	return &Set{Train: e.Train, Validation: e.Validation, Test: e.Test, scorer: e.Scorer,
		redraw: e.Redraw, ids: true, tables: []int{h.MaxUser + 1, h.MaxItem + 1},
		names: []string{"recommend-mlp", "recommend-lstm", "matrix-factorisation"}}, nil
}

// retailForm derives the form of the examples from the architecture's name, or from the input and
// the loss of its file: "pairs" of customer and product; "ranked", a customer and several products;
// "steps" of customer and product; or "", products alone. values is the number of products in an
// example.
func (l *loader) retailForm() (form string, values int, err error) {
	switch l.Model {
	case "recommend-mlp":
		return "pairs", 1, nil
	case "matrix-factorisation":
		return "ranked", 1 + recommend.Negatives, nil
	case "recommend-lstm":
		return "steps", l.lengthOr(20), nil
	}
	if modelfile.IsArchitecture(l.Model) {
		return "", l.lengthOr(20), nil // refused later, when the data are known
	}
	spec, err := modelfile.ArchitectureFlags{Spec: l.Model}.Read(io.Discard) // Network warns
	if err != nil {
		return "", 0, err
	}
	switch {
	case len(spec.Input) == 2 && spec.Input[1] == recommend.StepValues:
		return "steps", min(spec.Input[0], 4096), nil
	case (spec.Loss == "bpr" || spec.Loss == "sampled-softmax") && spec.Input[0] > 2 &&
		spec.Input[0] <= 4096:
		return "ranked", spec.Input[0] - 1, nil
	case spec.Loss == "logistic" && spec.Input[0] == 2:
		return "pairs", 1, nil
	}
	return "", l.lengthOr(20), nil
}
