package replay

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/node/inference"
)

// What a shop's programs do with their node: import, ask, and give feedback.

// importRows imports rows as one file. Nobody is there to confirm a file that looks odd, so it is
// taken as it is.
func (f *fleet) importRows(ctx context.Context, at int, period string, rows []row) error {
	if len(rows) == 0 {
		return nil
	}
	var file bytes.Buffer
	lines := [][]string{f.table.columns}
	for _, r := range rows {
		lines = append(lines, r)
	}
	if err := csv.NewWriter(&file).WriteAll(lines); err != nil {
		return err
	}
	name := f.nodes[at].name
	_, err := f.Node(name).Store().Import(ctx, &file, node.Source{Name: period + ".csv",
		CSV: data.CSV{Separator: ',', Numbers: data.NumbersPoint, AsIs: true}})
	if err != nil {
		return fmt.Errorf("import on %s: %w", name, err)
	}
	return nil
}

// requestRows is the number of rows in a request.
const requestRows = 1024

// prediction is a request that a node has answered.
type prediction struct {
	id       string
	outcomes []string
}

// inferred is a node's reply to a request.
type inferred struct {
	Parameters struct {
		ID string `json:"prediction_id"`
	}
	Outputs []struct {
		Name string
		Data json.RawMessage
	}
}

// scored decodes the output that is scored.
func (r *inferred) scored(into any) error {
	for _, o := range r.Outputs {
		if isScored(o.Name) {
			return json.Unmarshal(o.Data, into)
		}
	}
	return errors.New("no output can be scored")
}

// ask sends rows without their labels to a node's prediction server. repeats says whether a
// recommender offers what a customer has.
func (f *fleet) ask(
	ctx context.Context, at int, questions []question, repeats bool,
) (answers []answer, predictions []prediction, err error) {
	for some := range slices.Chunk(questions, requestRows) {
		request := map[string]any{"inputs": f.table.inputs(some)}
		if f.table.history != nil && !repeats {
			request["parameters"] = map[string]int{"k": itemsToAsk(some)}
		}
		var reply inferred
		if err := f.call(ctx, at, "/infer", request, &reply); err != nil {
			return nil, nil, err
		}
		var more []answer
		if f.table.history != nil {
			more, err = reply.offers(some, repeats)
		} else {
			more, err = f.numbers(ctx, at, &reply, len(some))
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read the answer of %s: %w", f.nodes[at].name, err)
		}
		p := prediction{id: reply.Parameters.ID}
		for _, q := range some {
			p.outcomes = append(p.outcomes, q.row[f.table.label])
		}
		answers, predictions = append(answers, more...), append(predictions, p)
	}
	return answers, predictions, nil
}

// numbers returns the answers of a model that is no recommender.
func (f *fleet) numbers(
	ctx context.Context, at int, reply *inferred, rows int,
) (answers []answer, _ error) {
	var numbers []float64
	if err := reply.scored(&numbers); err != nil {
		return nil, err
	}
	labels, err := f.labelsOf(ctx, at)
	if err != nil {
		return nil, err
	}
	if len(numbers) != rows*max(len(labels), 1) {
		return nil, fmt.Errorf("%d numbers for %d rows", len(numbers), rows)
	}
	for own := range slices.Chunk(numbers, max(len(labels), 1)) {
		answers = append(answers, answer{numbers: own, classes: labels})
	}
	return answers, nil
}

// itemsToAsk returns the number of items to ask for, so that enough are left without those that a
// customer has bought in this period. A request cannot exclude items row by row.
func itemsToAsk(questions []question) int {
	const most = 100 // that a node offers
	spare := 0
	for _, q := range questions {
		spare = max(spare, q.before-q.stored)
	}
	return min(offered+spare, most)
}

// offers returns the answers of a recommender.
func (r *inferred) offers(questions []question, repeats bool) (answers []answer, _ error) {
	var items []string
	if err := r.scored(&items); err != nil {
		return nil, err
	}
	if len(items) == 0 || len(items)%len(questions) != 0 {
		return nil, fmt.Errorf("%d items for %d rows", len(items), len(questions))
	}
	for own := range slices.Chunk(items, len(items)/len(questions)) {
		if !repeats {
			own = slices.DeleteFunc(own, questions[len(answers)].hasUnstored)
		}
		answers = append(answers, answer{items: slices.Clone(own[:min(len(own), offered)])})
	}
	return answers, nil
}

// labelsOf returns the classes of the release that a node serves; nil unless the label has classes.
func (f *fleet) labelsOf(ctx context.Context, at int) ([]string, error) {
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

// inputs returns the columns of rows, but for the label, and a recommender's history.
func (t *table) inputs(questions []question) (all []inference.Tensor) {
	add := func(name string, value func(question) any) {
		values := make([]any, len(questions))
		for i, q := range questions {
			values[i] = value(q)
		}
		all = append(all,
			inference.Tensor{Name: name, Datatype: "BYTES", Shape: []int{len(values)}, Data: values})
	}
	for i, name := range t.columns {
		if i == t.label {
			continue
		}
		add(name, func(q question) any {
			if q.row[i] == "" {
				return nil
			}
			return q.row[i]
		})
	}
	if t.history != nil {
		add(t.history.Name, func(q question) any { return q.history(t) })
	}
	return all
}

// giveFeedback reports the outcomes of predictions.
func (f *fleet) giveFeedback(ctx context.Context, at int, predictions []prediction) error {
	for _, p := range predictions {
		feedback := inference.Feedback{PredictionID: p.id, Outcome: p.outcomes}
		if err := f.call(ctx, at, "/feedback", feedback, &inference.FeedbackTaken{}); err != nil {
			return err
		}
	}
	return nil
}

// call sends a request about the job's model to a node: a GET if there is no body.
func (f *fleet) call(ctx context.Context, at int, path string, body, reply any) error {
	name, method := f.nodes[at].name, http.MethodGet
	var text bytes.Buffer
	if body != nil {
		method = http.MethodPost
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method,
		"http://localhost/v2/models/"+f.job.Spec.Model+path, &text)
	if err != nil {
		return err
	}
	w := &response{header: http.Header{}, code: http.StatusOK}
	f.Node(name).Handler().ServeHTTP(w, req)
	if w.code != http.StatusOK {
		var failure struct{ Error string }
		if json.Unmarshal(w.Bytes(), &failure) != nil {
			failure.Error = strings.TrimSpace(w.String())
		}
		return fmt.Errorf("ask %s: %s", name, failure.Error)
	}
	return json.Unmarshal(w.Bytes(), reply)
}

// response is an http.ResponseWriter in memory.
type response struct {
	bytes.Buffer
	header http.Header
	code   int
}

func (r *response) Header() http.Header  { return r.header }
func (r *response) WriteHeader(code int) { r.code = code }
