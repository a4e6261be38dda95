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
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/node"
)

// example is a prediction for made-up values. No shop's row is printed, because output gets logged.
type example struct {
	Inputs  []tensor `json:"inputs"`
	Outputs []tensor `json:"outputs"`
}

// tensor is an input or output of the Open Inference Protocol.
type tensor struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     []any  `json:"data"`
}

// maxExampleInputs is how many inputs an example has, beside the required ones.
const maxExampleInputs = 4

// exampleOwner is the made-up customer of an example. A node remembers each prediction, and one
// without an owner would make every erasure partial.
const exampleOwner = "example"

// predictExample asks a node's prediction server. schema is the job's, and table the node's. It
// returns nil if no values can be made up.
func predictExample(
	ctx context.Context, file localnode.File, model string, schema, table *schemas.Schema,
) (*example, error) {
	if file.Certificate != "" { // the owner has set up a server for others
		return nil, nil
	}
	address := urlOf(file) + "/v2/models/" + url.PathEscape(model)
	var known example
	if err := postPrediction(ctx, file, address, nil, &known); err != nil {
		return nil, err
	}
	e := &example{}
	for _, c := range schema.Columns {
		i := slices.IndexFunc(known.Inputs, func(in tensor) bool { return in.Name == c.Name })
		if i < 0 || c.Of != "" || c.Key || c.Owner || len(e.Inputs) >= maxExampleInputs && !c.Required {
			continue
		}
		if value := exampleValue(c, known.Inputs[i].Datatype); value != nil {
			e.Inputs = append(e.Inputs, tensor{c.Name, known.Inputs[i].Datatype, []int{1}, []any{value}})
		}
	}
	if len(e.Inputs) == 0 && !schema.Gathers() { // a recommender needs only the owner
		return nil, nil
	}
	e.Inputs = append(e.Inputs, exampleOwnerInputs(table)...)
	if err := postPrediction(ctx, file, address+"/infer", map[string]any{"inputs": e.Inputs}, e); err != nil {
		return nil, err
	}
	return e, nil
}

// exampleOwnerInputs returns an input for each owner column. A node takes these also if the release
// does not know them.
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

// exampleValue returns a value that a column takes, or nil if the example does better without.
func exampleValue(c schemas.Column, datatype string) any {
	switch {
	case datatype == "BOOL":
		return true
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
	low := c.Min + (c.Max-c.Min)/4 // drafted ranges leave room above
	if c.Max-c.Min >= 4 || c.Kind == schemas.ID {
		return math.Round(low)
	}
	return low
}

// postPrediction posts body to a node's prediction server. Without a body it gets the address.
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
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req) // never through a proxy
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode == http.StatusOK {
		return json.NewDecoder(reply.Body).Decode(into)
	}
	errorReply := node.ErrorReply{Error: reply.Status}
	_ = json.NewDecoder(reply.Body).Decode(&errorReply) // otherwise the status says it
	return errorReply.Err()
}

// command returns the command that asks for the example.
func (e *example) command(model string) string {
	line := "choir predict " + model
	for _, in := range e.Inputs {
		line += " " + cli.ShellQuote(in.Name) + "=" + cli.ShellQuote(fmt.Sprint(in.Data[0]))
	}
	return format.OneLine(line)
}

// formatOutputs returns the outputs in one line, each with its first few values.
func (e *example) formatOutputs() string {
	const maxShown = 3
	var parts []string
	for _, out := range e.Outputs {
		if out.Name == "probabilities" || len(out.Data) == 0 { // they mean nothing without the labels
			continue
		}
		part := out.Name
		for _, value := range out.Data[:min(len(out.Data), maxShown)] {
			if x, is := value.(float64); is && math.Abs(x) < 1000 {
				value = strconv.FormatFloat(x, 'g', 4, 64)
			}
			part += fmt.Sprint(" ", value)
		}
		parts = append(parts, part)
	}
	return format.OneLine(strings.Join(parts, ", "))
}
