package central

import (
	"fmt"

	"choir.example/internal/data/samples"
	"choir.example/internal/usererr"
	"choir.example/model/recommend"
)

// loadRetail reads purchase histories and builds examples in the format that the architecture
// needs.
func loadRetail(s Source) (*Dataset, error) {
	h, err := samples.OnlineRetail(s.Dir, recommend.MinItems)
	if err != nil {
		return nil, err
	}
	form, values, err := retailForm(s)
	if err != nil {
		return nil, err
	}
	if s.Length > 0 && (form == "pairs" || form == "ranked" || s.Length != values) {
		return nil, usererr.Usage(fmt.Sprintf(
			"--length cannot be used with %s, because that architecture determines the length of an example",
			s.Architecture.Name), "")
	}
	var e *recommend.Examples
	switch form {
	case "pairs":
		e = recommend.Pairs(h, s.Seed)
	case "ranked":
		e = recommend.Ranked(h, values, s.Seed)
	default:
		e = recommend.Windows(h, values, form == "steps")
	}
	return &Dataset{Train: e.Train, Validation: e.Validation, Test: e.Test, ranker: e.Scorer,
		resampleNegatives: e.Redraw, hasIDs: true, tables: []int{h.MaxUser + 1, h.MaxItem + 1},
		architectures: []string{"recommend-mlp", "recommend-lstm", "matrix-factorisation"}}, nil
}

// retailForm derives the example format from the architecture's name, or from the input shape and
// loss in its file. It also returns the number of products in an example. The formats are:
//
//   - "pairs": one customer and one product
//   - "ranked": one customer and several products
//   - "steps": a sequence of customer and product pairs
//   - "": a sequence of products only
func retailForm(s Source) (form string, values int, err error) {
	switch s.Architecture.Name {
	case "recommend-mlp":
		return "pairs", 1, nil
	case "matrix-factorisation":
		return "ranked", 1 + recommend.Negatives, nil
	case "recommend-lstm":
		return "steps", s.lengthOr(20), nil
	}
	if s.Architecture.ReadSpec == nil {
		// Any other built-in architecture gets plain product sequences. If it cannot read them, it
		// is rejected after the data has been loaded.
		return "", s.lengthOr(20), nil
	}
	spec, err := s.Architecture.ReadSpec()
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
	return "", s.lengthOr(20), nil
}
