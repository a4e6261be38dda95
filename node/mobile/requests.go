package mobile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"choir.example/node"
)

// The methods here call the handlers of the node's prediction server, so they check, count and
// answer as it does.

// AddRows stores a batch in a table: all rows, or none. Rows are JSON objects, one on each line, or
// CSV with a header. A batch is stored once for each key. With an empty key, a table that has no
// key column takes equal batches for one. The answer counts the rows, such as {"added": 2, …}.
func (n *Node) AddRows(table, rows, key string) (string, error) {
	return n.post("table", table, "rows", rows, http.Header{"Idempotency-Key": {key}})
}

// Predict answers for one row: a JSON object of values by column. The answer is that of Infer.
func (n *Node) Predict(model, row string) (string, error) {
	request, err := requestFor(row)
	if err != nil {
		return "", fmt.Errorf("row: %w", err)
	}
	return n.Infer(model, request)
}

// Infer answers a request of the Open Inference Protocol, which can have many rows and parameters.
// docs/reference/predictions.md describes requests and answers.
func (n *Node) Infer(model, request string) (string, error) {
	return n.post("model", model, "infer", request, http.Header{})
}

// Feedback turns the outcome of a prediction into a row of the table. It takes JSON such as
// {"prediction_id": "…", "outcome": true}, and its answer counts the new rows as "examples".
func (n *Node) Feedback(model, feedback string) (string, error) {
	return n.post("model", model, "feedback", feedback, http.Header{})
}

// Status returns the JSON of choir node status.
func (n *Node) Status() (string, error) {
	return n.request(http.MethodGet, "/v1/status", "", http.Header{})
}

// post sends a body to a model or a table.
func (n *Node) post(kind, name, verb, body string, header http.Header) (string, error) {
	if strings.Trim(name, "./") == "" { // it would not stay one part of the path
		return "", fmt.Errorf("%s is %.40q, want the name of a %[1]s", kind, name)
	}
	return n.request(http.MethodPost, "/v2/"+kind+"s/"+url.PathEscape(name)+"/"+verb, body, header)
}

func (n *Node) request(method, path, body string, header http.Header) (string, error) {
	r, err := http.NewRequest(method, path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header = header
	w := &responseRecorder{header: http.Header{}, code: http.StatusOK}
	if err := n.withNode(func(*node.Node) error {
		n.handler.ServeHTTP(w, r)
		return nil
	}); err != nil {
		return "", err
	}
	return w.result()
}

// responseRecorder keeps what a handler writes.
type responseRecorder struct {
	bytes.Buffer
	header http.Header
	code   int
}

func (w *responseRecorder) Header() http.Header  { return w.header }
func (w *responseRecorder) WriteHeader(code int) { w.code = code }

func (w *responseRecorder) result() (string, error) {
	if w.code != http.StatusOK {
		errReply := node.ErrorReply{Error: http.StatusText(w.code)}
		_ = json.Unmarshal(w.Bytes(), &errReply) // without JSON the status speaks
		return "", errReply.Err()
	}
	if w.header.Get("Content-Type") != "application/json" {
		return "", errors.New("the answer would not be text; do not ask for binary_data")
	}
	return w.String(), nil
}

// requestFor returns the protocol's request for one row.
func requestFor(row string) (string, error) {
	var values map[string]json.RawMessage
	if err := decode(row, &values); err != nil {
		return "", err
	}
	inputs := []node.Tensor{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		datatype, value := inferDatatype(values[name])
		inputs = append(inputs,
			node.Tensor{Name: name, Datatype: datatype, Shape: []int{1}, Data: []any{value}})
	}
	request, err := json.Marshal(map[string]any{"inputs": inputs})
	return string(request), err
}

// inferDatatype returns the datatype that keeps all of a JSON value. An array, which is a history,
// travels as its text.
func inferDatatype(value json.RawMessage) (datatype string, _ any) {
	text := string(value)
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return "INT64", value
	}
	if _, err := strconv.ParseUint(text, 10, 64); err == nil {
		return "UINT64", value
	}
	switch text[0] {
	case '[':
		return "BYTES", text
	case '"', 'n', '{':
		return "BYTES", value
	case 't', 'f':
		return "BOOL", value
	}
	return "FP64", value
}
