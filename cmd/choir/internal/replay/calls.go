package replay

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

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
	id   string
	rows []row
}

// ask sends rows without their labels to a node's prediction server.
func (f *fleet) ask(ctx context.Context, at int, rows []row) ([]answer, []prediction, error) {
	var answers []answer
	var predictions []prediction
	for some := range slices.Chunk(rows, requestRows) {
		var reply struct {
			Parameters struct {
				ID string `json:"prediction_id"`
			}
			Outputs []struct {
				Name string
				Data json.RawMessage
			}
		}
		err := f.call(ctx, at, "/infer", map[string]any{"inputs": f.table.inputs(some)}, &reply)
		if err != nil {
			return nil, nil, err
		}
		var numbers []float64
		for _, o := range reply.Outputs {
			if isScored(o.Name) {
				err = json.Unmarshal(o.Data, &numbers)
			}
		}
		labels, labelsErr := f.labelsOf(ctx, at)
		if err != nil || labelsErr != nil || len(numbers) != len(some)*max(len(labels), 1) {
			return nil, nil, fmt.Errorf("%s answers %d rows with %d numbers", f.nodes[at].name,
				len(some), len(numbers))
		}
		for own := range slices.Chunk(numbers, max(len(labels), 1)) {
			answers = append(answers, answer{own, labels})
		}
		predictions = append(predictions, prediction{reply.Parameters.ID, some})
	}
	return answers, predictions, nil
}

// labelsOf returns the classes of the release that a node serves; nil unless the label has classes.
func (f *fleet) labelsOf(ctx context.Context, at int) ([]string, error) {
	if f.table.schema.LabelColumn().Kind != data.Category {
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

// inputs returns the columns of rows, but for the label.
func (t *table) inputs(rows []row) (all []inference.Tensor) {
	for i, name := range t.columns {
		if i == t.label {
			continue
		}
		values := make([]any, len(rows))
		for k, r := range rows {
			if r[i] != "" {
				values[k] = r[i]
			}
		}
		all = append(all,
			inference.Tensor{Name: name, Datatype: "BYTES", Shape: []int{len(rows)}, Data: values})
	}
	return all
}

// giveFeedback reports the outcomes of predictions.
func (f *fleet) giveFeedback(ctx context.Context, at int, predictions []prediction) error {
	for _, p := range predictions {
		feedback := inference.Feedback{PredictionID: p.id, Outcome: f.table.labels(p.rows)}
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
