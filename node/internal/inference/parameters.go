package inference

import (
	"fmt"
	"slices"

	"choir.example/internal/config/nearest"
	"choir.example/internal/predict/predictor"
)

const onlyNewParameter, logParameter = "only_new", "log"

// knownParameters lists the request parameters that do not cause a warning. The last two have no
// effect, but MLServer clients send them with every request.
var knownParameters = []string{"k", predictor.Exclude, predictor.Candidates, answerParameter,
	onlyNewParameter, predictor.Target, predictor.Rerank, logParameter, "binary_data_output",
	"content_type", "headers"}

// question converts a request's parameters to prediction options.
func (r *inferRequest) question() (predictor.Request, error) {
	value := parameter(r.Parameters, onlyNewParameter)
	onlyNew, ok := value.(bool)
	if !ok && value != nil {
		return predictor.Request{}, fmt.Errorf("parameter %s: expected a boolean", onlyNewParameter)
	}
	return predictor.Request{Items: parameter(r.Parameters, "k"), OnlyNew: onlyNew,
		Exclude:    parameter(r.Parameters, predictor.Exclude),
		Candidates: parameter(r.Parameters, predictor.Candidates),
		Target:     parameter(r.Parameters, predictor.Target),
		Rerank:     parameter(r.Parameters, predictor.Rerank)}, nil
}

// warnUnknownParameters adds a warning if the request has unknown parameters. An unknown parameter
// is not an error, because the protocol lets clients and proxies add their own. Earlier versions of
// choir also accepted any parameter.
func (r *inferRequest) warnUnknownParameters(w *predictor.Warnings) {
	object, ok := r.Parameters.(map[string]any)
	if list, isList := r.Parameters.([]any); !ok && r.Parameters != nil && (!isList || len(list) > 0) {
		w.AddNote("parameters: ignored because the value is not an object")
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
	line := fmt.Sprintf("parameter %q is unknown and was ignored", name)
	if len(unknown) > 1 {
		line += fmt.Sprintf(" (%d unknown parameters in total)", len(unknown))
	}
	if suggestion := nearest.Word(name, knownParameters); suggestion != "" {
		line += "; did you mean " + suggestion + "?"
	}
	w.AddNote(line)
}
