package replay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/node"
)

// This file calls a node's API as a shop's software would: it imports rows, requests predictions
// and sends feedback.

// Import imports rows as one file into the node f.Members[at]. Validation warnings are ignored,
// because there is no user to confirm them. The units of a node's first file count as confirmed.
func (f *Fleet) Import(ctx context.Context, at int, period string, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	file, err := f.table.csv(rows)
	if err != nil {
		return err
	}
	name := f.Members[at].Name
	table := f.Node(name).Store()
	first := len(table.List()) == 0
	_, err = table.Import(ctx, file, node.Source{Name: period + ".csv",
		Exports: records.Rows, // each row arrives once
		CSV:     readers.CSV{Separator: ',', Numbers: dialects.NumbersPoint, AsIs: true}})
	if err == nil && first {
		_, err = table.ConfirmUnits(ctx)
	}
	if err != nil {
		return fmt.Errorf("import on %s: %w", name, err)
	}
	return nil
}

// post is like Import, but sends the rows to the node's route for new rows.
func (f *Fleet) post(ctx context.Context, at int, rows []Row) error {
	path := "/v2/tables/" + url.PathEscape(f.table.schema.Name) +
		"/rows?format=csv&separator=,&as_is&numbers=" + dialects.NumbersPoint
	for some := range slices.Chunk(rows, requestRows) {
		body, err := f.table.csv(some)
		if err == nil {
			err = f.send(ctx, at, http.MethodPost, path, body, &struct{}{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *table) csv(rows []Row) (*bytes.Buffer, error) {
	lines, file := [][]string{t.columns}, &bytes.Buffer{}
	for _, r := range rows {
		lines = append(lines, r)
	}
	return file, csvwriter.Verbatim(file).WriteAll(lines)
}

// requestRows is the maximum number of rows in one request.
const requestRows = 1024

// pendingFeedback holds the id and the true outcomes of a served request, to be sent later as
// feedback.
type pendingFeedback struct {
	id       string
	outcomes []string
}

// inferResponse is a node's response to a prediction request.
type inferResponse struct {
	Parameters struct {
		ID string `json:"prediction_id"`
	}
	Outputs []struct {
		Name string
		Data json.RawMessage
	}
}

// decodeScored decodes one output of a prediction response into the given value. It selects the
// output that the replay compares with the true labels.
func (r *inferResponse) decodeScored(into any) error {
	for _, o := range r.Outputs {
		if isScoredOutput(o.Name) {
			return json.Unmarshal(o.Data, into)
		}
	}
	return errors.New("the model has no output that can be scored")
}

// predict sends rows without their labels to a node's prediction server. If `repeats` is true, a
// recommender may recommend items that the customer already has.
func (f *Fleet) predict(
	ctx context.Context, at int, queries []query, repeats bool,
) (predictions []prediction, pending []pendingFeedback, err error) {
	for some := range slices.Chunk(queries, requestRows) {
		request := map[string]any{"inputs": f.table.inputs(some)}
		if f.table.history != nil && !repeats {
			request["parameters"] = map[string]int{"k": itemsToRequest(some)}
		}
		if f.table.history == nil { // the ids come from the file, so an unknown series is a new one
			request["parameters"] = map[string]bool{"as_is": true}
		}
		var reply inferResponse
		if err := f.call(ctx, at, "/infer", request, &reply); err != nil {
			return nil, nil, err
		}
		var more []prediction
		if f.table.history != nil {
			more, err = reply.recommendations(some, repeats)
		} else {
			more, err = f.decodeValues(ctx, at, &reply, len(some))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read the response of %s: %w", f.Members[at].Name, err)
		}
		p := pendingFeedback{id: reply.Parameters.ID}
		for _, q := range some {
			p.outcomes = append(p.outcomes, q.Row[f.table.label])
		}
		predictions, pending = append(predictions, more...), append(pending, p)
	}
	return predictions, pending, nil
}

// decodeValues decodes the predictions of a classifier or regressor.
func (f *Fleet) decodeValues(
	ctx context.Context, at int, reply *inferResponse, rows int,
) (predictions []prediction, _ error) {
	var numbers []float64
	if err := reply.decodeScored(&numbers); err != nil {
		return nil, err
	}
	labels, err := f.servedClasses(ctx, at)
	if err != nil {
		return nil, err
	}
	if len(numbers) != rows*max(len(labels), 1) {
		return nil, fmt.Errorf("the response has %d numbers for %d rows; expected one per row, or one "+
			"per row and class", len(numbers), rows)
	}
	for own := range slices.Chunk(numbers, max(len(labels), 1)) {
		predictions = append(predictions, prediction{values: own, names: labels})
	}
	return predictions, nil
}

// itemsToRequest returns how many recommendations to request for each row.
//
// The node has not imported the latest purchases yet, so it may recommend items that a customer has
// just bought. A request cannot exclude items per row, so the replay removes them from the
// response. It requests more than topK items so that topK remain after the removal.
func itemsToRequest(queries []query) int {
	const limit = 100 // maximum number of items that a node returns
	spare := 0
	for _, q := range queries {
		spare = max(spare, q.before-q.stored)
	}
	return min(topK+spare, limit)
}

// recommendations decodes the predictions of a recommender.
func (r *inferResponse) recommendations(
	queries []query, repeats bool,
) (predictions []prediction, _ error) {
	var items []string
	if err := r.decodeScored(&items); err != nil {
		return nil, err
	}
	if len(items) == 0 || len(items)%len(queries) != 0 {
		return nil, fmt.Errorf("the response has %d items for %d rows; expected the same, non-zero "+
			"number for each row", len(items), len(queries))
	}
	for own := range slices.Chunk(items, len(items)/len(queries)) {
		if !repeats {
			own = slices.DeleteFunc(own, queries[len(predictions)].boughtThisPeriod)
		}
		top := slices.Clone(own[:min(len(own), topK)])
		predictions = append(predictions, prediction{names: top})
	}
	return predictions, nil
}

// servedClasses returns the classes of the release that a node serves, or nil if the label is not a
// category.
func (f *Fleet) servedClasses(ctx context.Context, at int) ([]string, error) {
	if f.table.schema.LabelColumn().Kind != schemas.Category {
		return nil, nil
	}
	var reply struct{ Properties struct{ Labels string } }
	if err := f.call(ctx, at, "", nil, &reply); err != nil {
		return nil, err
	}
	var labels []string
	err := json.Unmarshal([]byte(reply.Properties.Labels), &labels)
	return labels, err
}

// inputs converts queries to request tensors. There is one tensor for each column except the label.
// A recommender gets an additional tensor with the customers' past items.
func (t *table) inputs(queries []query) (all []node.Tensor) {
	add := func(name string, value func(query) any) {
		values := make([]any, len(queries))
		for i, q := range queries {
			values[i] = value(q)
		}
		all = append(all,
			node.Tensor{Name: name, Datatype: "BYTES", Shape: []int{len(values)}, Data: values})
	}
	for i, name := range t.columns {
		if i == t.label {
			continue
		}
		add(name, func(q query) any { return q.value(i) })
	}
	for k, name := range t.features {
		add(name, func(q query) any { return q.feature(k) })
	}
	if t.history != nil {
		add(t.history.Name, func(q query) any { return q.history(t) })
	}
	return all
}

// sendFeedback reports the outcomes of predictions.
func (f *Fleet) sendFeedback(ctx context.Context, at int, pending []pendingFeedback) error {
	for _, p := range pending {
		feedback := node.Feedback{PredictionID: p.id, Outcome: p.outcomes}
		if err := f.call(ctx, at, "/feedback", feedback, &node.FeedbackTaken{}); err != nil {
			return err
		}
	}
	return nil
}

// call sends a request for the job's model to a node. It uses GET if body is nil, and POST
// otherwise.
func (f *Fleet) call(ctx context.Context, at int, path string, body, reply any) error {
	method := http.MethodGet
	var text bytes.Buffer
	if body != nil {
		method = http.MethodPost
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return err
		}
	}
	return f.send(ctx, at, method, "/v2/models/"+f.job.Spec.Model+path, &text, reply)
}

// send passes a request to a node's handler, and decodes the JSON reply.
func (f *Fleet) send(
	ctx context.Context, at int, method, path string, body io.Reader, reply any,
) error {
	name := f.Members[at].Name
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, body)
	if err != nil {
		return err
	}
	// Without a key, a node would take a repeated event for a retry.
	req.Header.Set("Idempotency-Key", fmt.Sprint(f.requests.Add(1)))
	w := &responseRecorder{header: http.Header{}, code: http.StatusOK}
	f.Node(name).Handler().ServeHTTP(w, req)
	if w.code != http.StatusOK {
		var failure struct{ Error string }
		if json.Unmarshal(w.Bytes(), &failure) != nil {
			failure.Error = strings.TrimSpace(w.String())
		}
		return fmt.Errorf("request to %s failed: %s", name, failure.Error)
	}
	return json.Unmarshal(w.Bytes(), reply)
}

// responseRecorder is an in-memory http.ResponseWriter.
type responseRecorder struct {
	bytes.Buffer
	header http.Header
	code   int
}

func (r *responseRecorder) Header() http.Header  { return r.header }
func (r *responseRecorder) WriteHeader(code int) { r.code = code }
