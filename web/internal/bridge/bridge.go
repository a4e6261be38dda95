// Package bridge is model/predict in JSON, for choir.js. A call between JavaScript and Go costs as
// much as a small prediction, so a request and a reply are one string each.
//
// A reply is {"value": …} or {"error": "…"}.
package bridge

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"choir.example/model/predict"
	"choir.example/model/task"
)

// Bridge holds one release.
type Bridge struct{ release *predict.Release }

// Load reads a release file, which it keeps, and describes it.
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

// request asks about one row.
type request struct {
	Values              map[string]any
	Items               int
	Reasons             bool
	Exclude, Candidates []string
}

// Predict answers a request with the outputs by name, and warnings.
func (b *Bridge) Predict(text string) string {
	return encodeReply(func() (any, error) {
		if b.release == nil {
			return nil, errors.New("no release is loaded")
		}
		var r request
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber() // ids keep all their digits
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

// scalarOrList is a tensor's only value, or a list if it has an axis for its values.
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

// nonNil keeps nil from becoming null.
func nonNil(texts []string) []string { return append([]string{}, texts...) }

// encodeReply encodes what a call returns. A panic would end the program, so it becomes an error.
func encodeReply(call func() (any, error)) (text string) {
	defer func() {
		if cause := recover(); cause != nil {
			text = failure(fmt.Errorf("a bug in choir, please report it: %v", cause))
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
	encoded, _ := json.Marshal(map[string]string{"error": err.Error()}) // strings always encode
	return string(encoded)
}
