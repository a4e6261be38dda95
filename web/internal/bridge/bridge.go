// Package bridge exposes package model/predict to choir.js through JSON. A call between JavaScript
// and Go costs as much as a small prediction, so each request and each reply is a single string.
//
// A reply is either {"value": …} or {"error": "…"}.
package bridge

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"choir.example/model/predict"
	"choir.example/model/task"
)

// Bridge makes predictions with one loaded release.
type Bridge struct{ release *predict.Release }

// Load loads a release file and returns a JSON description of the release. It keeps a reference to
// the slice, so the caller must not modify it afterwards.
func (b *Bridge) Load(file []byte) string {
	return encodeReply(func() (any, error) {
		r, err := predict.Load(file)
		if err != nil {
			return nil, err
		}
		b.release = r
		return map[string]any{"name": r.Name, "variant": r.Variant, "image": r.Image,
			"inputs": nonNil(r.Inputs), "labels": nonNil(r.Labels)}, nil
	})
}

// request is a prediction request for one row.
type request struct {
	Values              map[string]any
	Items               int
	Reasons             bool
	Exclude, Candidates []string
}

// Predict runs a JSON prediction request. It returns a JSON reply with the outputs by name and any
// warnings.
func (b *Bridge) Predict(text string) string {
	return encodeReply(func() (any, error) {
		if b.release == nil {
			return nil, errors.New("no release is loaded")
		}
		var r request
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber() // Do not decode numbers as float64, which would lose digits of large numeric ids.
		if err := d.Decode(&r); err != nil {
			return nil, fmt.Errorf("read request: %w", err)
		}
		a, err := b.release.Predict(r.Values, predict.Options{Items: r.Items, Reasons: r.Reasons,
			Filter: &predict.Filter{Exclude: r.Exclude, Candidates: r.Candidates}})
		if err != nil {
			return nil, err
		}
		prediction := map[string]any{"warnings": nonNil(a.Warnings)}
		for _, t := range a.Outputs {
			prediction[t.Name] = scalarOrList(t)
		}
		return prediction, nil
	})
}

// scalarOrList returns the value of a scalar tensor, or a list of values for any other tensor.
func scalarOrList(t task.Tensor) any {
	if t.Width == 0 && t.Len() == 1 {
		return t.Value(0)
	}
	values := make([]any, t.Len())
	for i := range values {
		values[i] = t.Value(i)
	}
	return values
}

// nonNil returns a non-nil copy of texts, so that it is encoded in JSON as [] instead of null.
func nonNil(texts []string) []string { return append([]string{}, texts...) }

// encodeReply runs call and encodes its result or error as JSON. It converts a panic into an error,
// because a panic would terminate the WebAssembly program.
func encodeReply(call func() (any, error)) (text string) {
	defer func() {
		if cause := recover(); cause != nil {
			text = failure(fmt.Errorf("internal error in choir; please report it as a bug: %v", cause))
		}
	}()
	value, err := call()
	if err != nil {
		return failure(err)
	}
	encoded, err := json.Marshal(map[string]any{"value": value})
	if err != nil {
		return failure(err)
	}
	return string(encoded)
}

func failure(err error) string {
	// encoding a string cannot fail
	encoded, _ := json.Marshal(map[string]string{"error": err.Error()})
	return string(encoded)
}
