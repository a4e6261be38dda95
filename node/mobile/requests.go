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

	"choir.example/node/internal/inference"
)

// The methods in this file call the prediction server's HTTP handlers, so their validation, metrics
// and responses are the same as over HTTP.

// AddRows atomically stores a batch of rows in a table. The rows are either JSON objects, one per
// line, or CSV with a header. The result has the row counts, such as {"added": 2, …}.
//
// The `key` argument is an idempotency key: a second batch with the same value is not stored. If
// `key` is empty and the table has no key column, identical batches are treated as duplicates.
func (n *Node) AddRows(table, rows, key string) (string, error) {
	return n.post("table", table, "rows", rows, http.Header{"Idempotency-Key": {key}})
}

// AddProducts atomically adds or updates products in a table's catalogue. They are either JSON
// objects, one per line, or CSV with a header. The result has the counts, such as {"added": 2, …}.
func (n *Node) AddProducts(table, products string) (string, error) {
	return n.post("table", table, "catalogue", products, http.Header{})
}

// Predict returns the prediction for one row, given as a JSON object that maps column names to
// values. The result has the same format as that of Infer.
func (n *Node) Predict(model, row string) (string, error) {
	request, err := requestFor(row)
	if err != nil {
		return "", withCode(CodeInvalid, fmt.Errorf("row: %w", err))
	}
	return n.Infer(model, request)
}

// Infer handles an Open Inference Protocol request, which can have many rows and parameters.
// docs/reference/predictions.md describes the requests and responses.
func (n *Node) Infer(model, request string) (string, error) {
	return n.post("model", model, "infer", request, http.Header{})
}

// Feedback stores the outcome of a prediction as a row of the table. It takes JSON such as
// {"prediction_id": "…", "outcome": true}. The "examples" field of the result is the number of rows
// added.
func (n *Node) Feedback(model, feedback string) (string, error) {
	return n.post("model", model, "feedback", feedback, http.Header{})
}

// Status returns the node's status in the same JSON format as choir node status.
func (n *Node) Status() (string, error) {
	return n.request(http.MethodGet, "/v1/status", "", http.Header{})
}

// post sends a POST request to an endpoint of a model or table.
func (n *Node) post(kind, name, verb, body string, header http.Header) (string, error) {
	// A name that is empty or consists only of dots and slashes cannot be used in a URL path.
	if strings.Trim(name, "./") == "" {
		return "", withCode(CodeInvalid,
			fmt.Errorf("invalid %s name %.40q; expected the name of a %[1]s", kind, name))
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
	if err := n.with(func(in *instance) error {
		in.handler.ServeHTTP(w, r)
		return nil
	}); err != nil {
		return "", err
	}
	text, err := w.result()
	switch {
	case strings.HasSuffix(path, "/infer") &&
		(w.code == http.StatusNotFound || w.code == http.StatusServiceUnavailable):
		err = withCode(CodeNoModel, err)
	case w.code < http.StatusInternalServerError:
		err = withCode(CodeInvalid, err)
	}
	return text, err
}

// responseRecorder is an http.ResponseWriter that stores the response in memory.
type responseRecorder struct {
	bytes.Buffer
	header http.Header
	code   int
}

func (w *responseRecorder) Header() http.Header  { return w.header }
func (w *responseRecorder) WriteHeader(code int) { w.code = code }

func (w *responseRecorder) result() (string, error) {
	if w.code != http.StatusOK {
		errReply := inference.ErrorReply{Error: http.StatusText(w.code)}
		// If the body is not JSON, the error message remains the HTTP status text.
		_ = json.Unmarshal(w.Bytes(), &errReply)
		return "", errReply.Err()
	}
	if w.header.Get("Content-Type") != "application/json" {
		return "", errors.New("binary responses are not supported; do not request binary_data")
	}
	return w.String(), nil
}

// requestFor converts one row to an Open Inference Protocol request.
func requestFor(row string) (string, error) {
	var values map[string]json.RawMessage
	if err := decode(row, &values); err != nil {
		return "", err
	}
	inputs := []inference.Tensor{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		datatype, value := inferDatatype(values[name])
		inputs = append(inputs,
			inference.Tensor{Name: name, Datatype: datatype, Shape: []int{1}, Data: []any{value}})
	}
	request, err := json.Marshal(map[string]any{"inputs": inputs})
	return string(request), err
}

// inferDatatype returns an Open Inference Protocol datatype that represents a JSON value without
// loss, and the value to send. A JSON array, which is how a history column's value is written, is
// sent as a string.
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
