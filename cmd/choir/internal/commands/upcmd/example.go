package upcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/present/format"
	"choir.example/node"
)

// example is a sample prediction for synthetic input values. It never uses a shop's real rows,
// because the output may be logged.
type example struct {
	Inputs  []tensor `json:"inputs"`
	Outputs []tensor `json:"outputs"`

	postEvent string // for an event log, a command that stores an event of the same visitor
}

// tensor is an input or output of the Open Inference Protocol.
type tensor struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     []any  `json:"data"`
}

// maxExampleInputs is the maximum number of inputs in an example. Required inputs are included even
// beyond this limit.
const maxExampleInputs = 4

// exampleOwner is the fictitious customer ID in a sample prediction. Requests should name their
// customer, because a node caches them and an erasure must find them.
const exampleOwner = "example"

// predictExample requests a sample prediction from a node's HTTP server. `schema` is the job's
// schema, and `table` is the schema of the node's table. The result is nil if no input values can
// be generated.
func predictExample(
	ctx context.Context, file localnode.File, model string, schema, table *schemas.Schema,
) (*example, error) {
	// Skip the sample prediction if the node owner has disabled the node's prediction server or
	// configured TLS for it.
	if file.HTTP == "" || file.Certificate != "" {
		return nil, nil
	}
	if schema.Problem() == schemas.Totals { // a fictitious item has no forecast
		return nil, nil
	}
	address := file.URL() + "/v2/models/" + url.PathEscape(model)
	var known example
	if err := postPrediction(ctx, file, address, nil, &known); err != nil {
		return nil, err
	}
	e := &example{}
	for _, c := range schema.Columns {
		i := slices.IndexFunc(known.Inputs, func(in tensor) bool { return in.Name == c.Name })
		enough := len(e.Inputs) >= maxExampleInputs || schema.Problem().UsesLog()
		if c.Entity {
			e.Inputs = append(e.Inputs, tensor{c.Name, "BYTES", []int{1}, []any{exampleOwner}})
			continue
		}
		c.Required = c.Required || c.Kind == schemas.Time && schema.History != nil
		if i < 0 || c.Of != "" || c.Key && schema.History == nil || c.Owner || c.FromHistory ||
			enough && !c.Required || schema.Problem().UsesLog() && !c.Feature() {
			continue
		}
		value := exampleValue(c, known.Inputs[i].Datatype)
		if c.Hashed && !table.FoldIDs { // the table may write numbers as 1 or as 1.0
			value = exampleOwner
		}
		if value != nil {
			e.Inputs = append(e.Inputs, tensor{c.Name, known.Inputs[i].Datatype, []int{1}, []any{value}})
		}
	}
	// The fictitious customer has no purchases, so ask what goes with an item.
	if schema.Problem().UsesLog() {
		label := schema.LabelColumn()
		e.Inputs = append(e.Inputs, tensor{schemas.PurchaseHistory(schema).Name, "BYTES", []int{1},
			[]any{schemas.ToText(label, []float64{label.Min})}})
	}
	// Give up if no input value could be generated, unless the schema has history columns. A model
	// with such columns, such as a recommender, can predict from the customer ID alone.
	if len(e.Inputs) == 0 && !schema.Gathers() {
		return nil, nil
	}
	if session := schemas.SessionColumn(schema); session != nil {
		e.Inputs = slices.Insert(e.Inputs, 0,
			tensor{session.Name, "BYTES", []int{1}, []any{exampleOwner}})
	} else {
		e.Inputs = append(e.Inputs, exampleOwnerInputs(table)...)
	}
	if schema.Problem() == schemas.Events {
		e.postEvent = postEventCommand(file, schema)
	}
	request := map[string]any{"inputs": e.Inputs, "parameters": map[string]bool{"log": false}}
	if err := postPrediction(ctx, file, address+"/infer", request, e); err != nil {
		return nil, err
	}
	return e, nil
}

// predictArguments returns what follows the model in the usual `choir predict`. s may be nil.
func predictArguments(s *schemas.Schema) string {
	if s.Problem() != schemas.Totals {
		return "FILE > scored.csv"
	}
	text := fmt.Sprint("--next ", totals.Horizon(s.History))
	if len(s.History.Plans) > 0 {
		text += " plans.csv"
	}
	return text + " > forecast.csv"
}

// postEventCommand returns a command line that posts an event of the fictitious visitor.
func postEventCommand(file localnode.File, s *schemas.Schema) string {
	label := s.LabelColumn()
	event := map[string]string{schemas.PurchaseHistory(s).By: exampleOwner,
		label.Name: schemas.ToText(label, []float64{label.Min})}
	if kind := schemas.EventColumn(s); kind != nil {
		for _, value := range kind.Categories { // in alphabetical order, views come after carts
			if coltype.Browsing(value) {
				event[kind.Name] = value
			}
		}
	}
	body, _ := json.Marshal(event) // cannot fail: the values are strings
	token, err := filepath.Abs(filepath.Join(file.Dir, "http.token"))
	if err != nil {
		token = "http.token"
	}
	return fmt.Sprintf("curl -H \"Authorization: Bearer $(cat %s)\" \\\n    -d %s %s",
		cli.ShellQuote(token), format.OneLine(cli.ShellQuote(string(body))),
		file.URL()+"/v2/tables/"+url.PathEscape(s.Name)+"/rows")
}

// exampleOwnerInputs returns a sample input for each column that holds a customer ID. The node's
// prediction server accepts these inputs even if the model itself has no such columns.
func exampleOwnerInputs(schema *schemas.Schema) (inputs []tensor) {
	for _, c := range schema.Columns {
		switch {
		case !c.Owner:
		case c.Hashed:
			inputs = append(inputs, tensor{c.Name, "BYTES", []int{1}, []any{exampleOwner}})
		case len(c.Categories) > 0:
			inputs = append(inputs, tensor{c.Name, "BYTES", []int{1}, []any{c.Categories[0]}})
		default:
			inputs = append(inputs, tensor{c.Name, "INT64", []int{1}, []any{int64(c.Max)}})
		}
	}
	return inputs
}

// exampleValue returns a valid value for a column, or nil if the example should omit the column.
func exampleValue(c schemas.Column, datatype string) any {
	switch {
	case datatype == "BOOL":
		return true
	case schemas.IsDerived(&c) && c.Kind == schemas.Boolean:
		return schemas.ToText(&c, []float64{1})
	case schemas.IsDerived(&c):
		return schemas.ToText(&c, []float64{c.Min + (c.Max-c.Min)/4})
	case datatype == "BYTES" && len(c.Categories) > 0:
		return c.Categories[0]
	case datatype == "BYTES" && c.Kind == schemas.Text:
		return "hello"
	case datatype == "BYTES" && c.Kind == schemas.Time && c.Required:
		return clock.Now().UTC().Format(time.RFC3339)
	case datatype == "BYTES" && c.Kind == schemas.ID:
		return "1"
	case datatype == "BYTES" || c.Kind != schemas.Numeric && c.Kind != schemas.ID:
		return nil
	}
	// Use a value in the lower part of the column's range, because schema inference leaves headroom
	// above the largest value in the data.
	low := c.Min + (c.Max-c.Min)/4
	if c.Max-c.Min >= 4 || c.Kind == schemas.ID {
		return math.Round(low)
	}
	return low
}

// postPrediction posts `body` to a node's prediction server and stores the decoded JSON response in
// `into`. If `body` is nil, it sends a GET request instead.
func postPrediction(
	ctx context.Context, file localnode.File, address string, body, into any,
) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	method := http.MethodPost
	if body == nil {
		method, text = http.MethodGet, nil
	}
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	token, err := cli.ReadSecretLine("token file", filepath.Join(file.Dir, "http.token"))
	if err == nil {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req) // never use a proxy
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusOK {
		return json.NewDecoder(reply.Body).Decode(into)
	}
	errorReply := node.ErrorReply{Error: reply.Status}
	// If the body cannot be decoded, errorReply keeps the HTTP status as its message.
	_ = json.NewDecoder(reply.Body).Decode(&errorReply)
	return errorReply.Err()
}

// command returns the `choir predict` command line that reproduces the example.
func (e *example) command(model, flag string) string {
	line := "choir predict " + model + flag
	for _, in := range e.Inputs {
		line += " " + cli.ShellQuote(in.Name) + "=" + cli.ShellQuote(fmt.Sprint(in.Data[0]))
	}
	return format.OneLine(line)
}

// formatOutputs formats the outputs on one line, showing the first few values of each.
func (e *example) formatOutputs() string {
	const maxShown = 3
	var parts []string
	for _, out := range e.Outputs {
		// Skip empty outputs. Also skip the list of class probabilities, which is meaningless
		// without the class names.
		if out.Name == "probabilities" || len(out.Data) == 0 {
			continue
		}
		part := out.Name
		for _, value := range out.Data[:min(len(out.Data), maxShown)] {
			if x, is := value.(float64); is && out.Name == "probability" {
				value = format.Metric(x)
			} else if is && math.Abs(x) < 1000 {
				value = strconv.FormatFloat(x, 'g', 4, 64)
			}
			part += fmt.Sprint(" ", value)
		}
		parts = append(parts, part)
	}
	return format.OneLine(strings.Join(parts, ", "))
}
