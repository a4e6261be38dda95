package inference

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/predict/predictor"
)

const onlyNewParameter, logParameter = "only_new", "log"

const asIsParameter = "as_is"

// choirParameters lists the request parameters that have an effect.
var choirParameters = []string{"k", predictor.Exclude, predictor.Candidates, answerParameter,
	onlyNewParameter, predictor.Target, predictor.Rerank, logParameter, onlyParameter,
	notParameter, titlesOutput, baselineAnswer, asIsParameter}

// knownParameters adds those that other clients, such as MLServer's, send with every request.
var knownParameters = slices.Concat(choirParameters,
	[]string{"binary_data_output", "content_type", "headers"})

// question converts a request's parameters to prediction options.
func (r *inferRequest) question() (predictor.Request, error) {
	if err := r.checkParameters(); err != nil {
		return predictor.Request{}, err
	}
	onlyNew, err := r.flag(onlyNewParameter)
	if err != nil {
		return predictor.Request{}, err
	}
	return predictor.Request{Items: parameter(r.Parameters, "k"), OnlyNew: onlyNew,
		Exclude:    parameter(r.Parameters, predictor.Exclude),
		Candidates: parameter(r.Parameters, predictor.Candidates),
		Target:     parameter(r.Parameters, predictor.Target),
		Rerank:     parameter(r.Parameters, predictor.Rerank)}, nil
}

// catalogueOptions parses the parameters that a predictor.Request does not hold.
func (r *inferRequest) catalogueOptions() (o catalogueOptions, err error) {
	if o.titles, err = r.flag(titlesOutput); err != nil {
		return o, err
	}
	o.titles = o.titles || slices.ContainsFunc(r.Outputs,
		func(out requestedOutput) bool { return out.Name == titlesOutput })
	if o.baseline, err = r.flag(baselineAnswer); err != nil {
		return o, err
	}
	o.conditions, err = parseConditions(parameter(r.Parameters, onlyParameter),
		parameter(r.Parameters, notParameter))
	return o, err
}

// flag returns a boolean parameter, which is false by default.
func (r *inferRequest) flag(name string) (bool, error) {
	value := parameter(r.Parameters, name)
	set, ok := value.(bool)
	if !ok && value != nil {
		return false, fmt.Errorf("parameter %s: expected a boolean", name)
	}
	return set, nil
}

// checkParameters rejects parameters that were meant for choir, but would have no effect.
func (r *inferRequest) checkParameters() error {
	switch v := r.Parameters.(type) {
	case nil, map[string]any:
	default:
		if list, ok := v.([]any); !ok || len(list) > 0 { // PHP encodes an empty object as []
			return errors.New("parameters: expected an object")
		}
	}
	const minLength = 5 // shorter names resemble each other by chance
	for _, name := range r.unknownParameters() {
		meant := nearest.Word(name, choirParameters)
		if meant != "" && len(name) >= minLength || strings.EqualFold(name, meant) && name != "" {
			return fmt.Errorf("parameter %q is unknown; did you mean %s?", name, meant)
		}
	}
	return nil
}

// unknownParameters returns the names of the unknown parameters, shortened and sorted.
func (r *inferRequest) unknownParameters() (names []string) {
	object, _ := r.Parameters.(map[string]any)
	for name, value := range object {
		if value != nil && !slices.Contains(knownParameters, name) {
			names = append(names, fmt.Sprintf("%.40s", name))
		}
	}
	slices.Sort(names)
	return names
}

// warnUnknownParameters adds a warning if the request has unknown parameters. They are not an error,
// because the protocol lets clients and proxies add their own.
func (r *inferRequest) warnUnknownParameters(w *predictor.Warnings) {
	unknown := r.unknownParameters()
	if len(unknown) == 0 {
		return
	}
	line := fmt.Sprintf("parameter %q is unknown and was ignored", unknown[0])
	if len(unknown) > 1 {
		line += fmt.Sprintf(" (%d unknown parameters in total)", len(unknown))
	}
	w.AddNote(line)
}
