// Package predictcmd is `choir predict` and `choir feedback`. Both are clients of a node's
// prediction server; predict also answers from a model file.
package predictcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// Command is `choir predict`.
type Command struct {
	serverFlag
	cli.OutputFlag
	Name       string   `arg:"" help:"The model's name, or a model file." placeholder:"NAME|FILE"`
	Reasons    bool     `help:"Also name the inputs that spoke most for the answer."`
	Shared     bool     `help:"Ask the shared model, even if the node has a personal one."`
	Items      int      `short:"k" default:"10" help:"Number of items that a recommender offers."`
	Exclude    []string `help:"Items that a recommender must not offer, such as those sold out." placeholder:"ITEM"`
	Candidates []string `help:"The only items that a recommender may offer." placeholder:"ITEM"`
	Values     []string `arg:"" optional:"" help:"A file of rows, - for standard input, or KEY=VALUE for each input. Inputs that you leave out are missing values." placeholder:"FILE|KEY=VALUE"`

	Format string        `help:"Format of the file of rows: csv, jsonl or text. Default: detected, except for text." enum:"csv,jsonl,text," default:""`
	Schema string        `help:"For a model file: the table's schema, whose other names of columns and zone then hold for the file of rows." placeholder:"FILE" type:"path"`
	Wait   time.Duration `help:"How long a file waits for the node and its model. Default: 15s for the node, 2m for its first model." placeholder:"DURATION"`
	rowsfile.Flags

	node *predictionClient // that has answered the last batch of a file
}

// Help is the text of --help.
func (Command) Help() string {
	return `Scores a file of rows: any that an import reads, with or without its label. The output has
the file's rows and columns, and then the answers: as CSV, or as JSON lines for a file of JSON and
with -o json. A bad row keeps its place, with the reason in the column error. The exit code is then
1, unless --skip-bad allows so many. The node remembers nothing; outcomes come with the next import.

With KEY=VALUE it asks for one prediction: choir predict purchase pages=12 weekend=true. Keep the
prediction's id for choir feedback. A model of images takes the path of a PNG or JPEG file: choir
predict pets cat.jpg.

The node on this machine answers. A model file of choir train or choir model pull answers without
a node: choir predict purchase.safetensors visits.csv.

Example: choir predict returned open-orders.csv > scored.csv`
}

// tensorView is an input or output of the protocol.
type tensorView struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     []any  `json:"data,omitempty"`
}

// prediction is the protocol's answer.
type prediction struct {
	ModelName    string            `json:"model_name"`
	ModelVersion string            `json:"model_version"`
	Parameters   map[string]string `json:"parameters"`
	Outputs      []tensorView      `json:"outputs"`
}

// Run asks for a prediction.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if len(c.Values) == 0 && hasTableExtension(c.Name) {
		return usererr.Usage(c.Name+" is a file of rows, and no model",
			"name the model first: choir predict MODEL "+cli.ShellQuote(c.Name))
	}
	if !c.isModelFile() && c.URL == "" && c.Wait == 0 {
		if err := c.AwaitUp(ctx, t); err != nil {
			return err
		}
	}
	switch at := slices.IndexFunc(c.Values, isRowsFile); {
	case at >= 0 && len(c.Values) == 1:
		return c.scoreFile(ctx, t, c.Values[0])
	case at >= 0 && !strings.Contains(c.Values[at], "="):
		return usererr.Usage(c.Values[at]+" is not the only input",
			"score one file at a time, or give KEY=VALUE for each input")
	case c.Flags != rowsfile.Flags{} || c.Format != "" || c.Schema != "" || c.Wait != 0:
		return usererr.Usage("flags about a file of rows need such a file", "choir predict MODEL FILE")
	case c.isModelFile():
		return c.predictFromFile(t)
	}
	s, err := c.newClient()
	if err != nil {
		return err
	}
	path := c.modelPath(ctx, s)
	inputs, err := s.inputs(ctx, path, c.Values)
	if err != nil {
		return err
	}
	parameters := map[string]any{"k": c.Items, "exclude": c.Exclude, "candidates": c.Candidates}
	if c.Shared {
		parameters["answer"] = "shared"
	}
	request := map[string]any{"inputs": inputs.columns, "parameters": parameters}
	if c.Reasons {
		request["outputs"] = append(inputs.outputs, tensorName{"reasons"})
	}
	var response prediction
	if err := s.call(ctx, http.MethodPost, path+"/infer", request, &response); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, response)
	}
	if warnings := response.Parameters["warnings"]; warnings != "" {
		for line := range strings.SplitSeq(warnings, "\n") {
			fmt.Fprintf(t.Err, "choir: warning: %s\n", line)
		}
	}
	response.print(t.Out, inputs.labels)
	if response.Parameters["answer"] == "personal" {
		note := "the answer is personal: the node has adapted the release to its own rows"
		if c.Reasons {
			note += "; the reasons are the shared model's"
		}
		fmt.Fprintln(t.Err, "choir:", note)
	}
	_, err = fmt.Fprintf(t.Out, "model %s, release %s, %s; prediction %s\n",
		names.Display(response.ModelName), response.ModelVersion,
		response.Parameters["variant"], response.Parameters["prediction_id"])
	return err
}

// modelPath returns the path of the model on a node. The name may also be a label, after which
// choir try has named the model.
func (c *Command) modelPath(ctx context.Context, node *predictionClient) string {
	name := c.Name
	if named := shopsfile.ModelName(name); named != name {
		served, _ := node.models(ctx) // an error recurs in the request for the model
		for _, id := range []string{c.Name, named, names.Slug(c.Name)} {
			if slices.Contains(served, id) {
				name = id
				break
			}
		}
	}
	return "/v2/models/" + url.PathEscape(name)
}

// ChooseNode names no node if a model file or another server answers.
func (c *Command) ChooseNode(t *cli.Terminal) error {
	if c.isModelFile() || c.URL != "" {
		return nil
	}
	if c.Node == "" && c.Combined("") != nil && slices.ContainsFunc(c.Values, isRowsFile) &&
		!c.Shared {
		c.Shared = true // one shop's personal model must not predict for the others
		fmt.Fprintln(t.Err, "choir: the shared model scores the file, which may have rows of all "+
			"shops; --node NAME uses one shop's personal model")
	}
	return c.ChooseNodeBy(t, c.Values)
}

// isModelFile reports whether the model is a file, and no name.
func (c *Command) isModelFile() bool {
	return strings.HasSuffix(c.Name, modelfile.Suffix) ||
		strings.ContainsRune(c.Name, filepath.Separator)
}

// maxLabelsShown is how many labels people see with their probabilities.
const maxLabelsShown = 3

// print prints the outputs for one row. Of several probabilities it prints the highest, with the
// labels that they belong to.
func (p *prediction) print(w io.Writer, labels []string) {
	for _, o := range p.Outputs {
		if len(labels) == 0 || len(o.Data) != len(labels) || o.Name != "probabilities" {
			fmt.Fprintf(w, "%s %s\n", o.Name, cmp.Or(o.text(), "(none)"))
			continue
		}
		order := make([]int, len(labels))
		for i := range order {
			order[i] = i
		}
		number := func(i int) float64 { x, _ := o.Data[i].(float64); return x }
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(number(b), number(a)) })
		for _, i := range order[:min(len(order), maxLabelsShown)] {
			fmt.Fprintf(w, "%.4f %s\n", number(i), labels[i])
		}
	}
}

// text returns the values with blanks between them. Items that have blanks get quotes.
func (t *tensorView) text() string {
	words := make([]string, len(t.Data))
	for i, v := range t.Data {
		if words[i] = fmt.Sprint(v); t.Name == "items" && strings.Contains(words[i], " ") {
			words[i] = strconv.Quote(words[i])
		}
	}
	return strings.TrimSpace(strings.Join(words, " "))
}
