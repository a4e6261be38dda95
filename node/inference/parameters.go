package inference

import (
	"fmt"
	"slices"

	"choir.example/internal/config/nearest"
	"choir.example/internal/predict/predictor"
)

// knownParameters are the parameters of a request that get no warning. Clients of MLServer send the
// last two with every request; they have no effect.
var knownParameters = []string{"k", predictor.Exclude, predictor.Candidates, answerParameter,
	"binary_data_output", "content_type", "headers"}

// question returns what a request's parameters ask of a model.
func (r *inferRequest) question() predictor.Request {
	return predictor.Request{Items: parameter(r.Parameters, "k"),
		Exclude:    parameter(r.Parameters, predictor.Exclude),
		Candidates: parameter(r.Parameters, predictor.Candidates)}
}

// warnUnknownParameters notes parameters that have no effect. They are no error, because the
// protocol lets clients and proxies add their own, and earlier versions took any.
func (r *inferRequest) warnUnknownParameters(w *predictor.Warnings) {
	object, ok := r.Parameters.(map[string]any)
	if list, isList := r.Parameters.([]any); !ok && r.Parameters != nil && (!isList || len(list) > 0) {
		w.AddNote("parameters: not an object; ignored")
	}
	var unknown []string
	for name, value := range object {
		if value != nil && !slices.Contains(knownParameters, name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return
	}
	name := fmt.Sprintf("%.40s", slices.Min(unknown))
	line := fmt.Sprintf("parameter %q is unknown; ignored", name)
	if len(unknown) > 1 {
		line += fmt.Sprintf(" (%d such parameters)", len(unknown))
	}
	if suggestion := nearest.Word(name, knownParameters); suggestion != "" {
		line += "; did you mean " + suggestion + "?"
	}
	w.AddNote(line)
}
