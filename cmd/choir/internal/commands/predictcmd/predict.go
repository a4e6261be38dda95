// Package predictcmd implements `choir predict` ([Command]) and `choir feedback`
// ([FeedbackCommand]). Both are clients of a node's prediction server. `choir predict` can also
// make predictions directly from a model file.
package predictcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// Command is `choir predict`.
type Command struct {
	serverFlag `group:"Connection:"`
	cli.OutputFlag
	Name       string   `arg:"" help:"The model's name, or a model file." placeholder:"NAME|FILE"`
	Reasons    bool     `help:"Also list the inputs that contributed most to the prediction."`
	Shared     bool     `help:"Use the federated model, even if the node has a personal model or a mix of forecasts."`
	NoLog      bool     `help:"Keep the predictions out of the node's prediction log. Use it for what-if rows, because only the first prediction for a row counts."`
	Next       *int     `help:"Forecast the next N steps of every item, from the node's newest sales." placeholder:"N"`
	Cover      *string  `help:"Give each item's expected sales, and the stock that lasts the next steps with probability P, such as 0.9 or 90%. Without --next, the period is the model's horizon." placeholder:"P"`
	OnHand     string   `help:"With --cover: a file with each item's stock on hand. Adds the quantity to order." placeholder:"FILE"`
	Items      int      `short:"k" default:"10" help:"Number of items to recommend." group:"Recommendations:"`
	Exclude    []string `help:"Items that must not be recommended, in addition to those of choir data unavailable." placeholder:"ITEM" group:"Recommendations:"`
	Candidates []string `help:"Recommend only from these items." placeholder:"ITEM" group:"Recommendations:"`
	OnlyNew    bool     `help:"Omit the items that the customer has bought, or that the session has seen." group:"Recommendations:"`
	Only       []string `help:"Recommend only items with this value in the node's catalogue. Repeat the flag for alternatives, or for other attributes." sep:"none" placeholder:"ATTRIBUTE=VALUE" group:"Recommendations:"`
	Not        []string `help:"Omit the items with this value in the node's catalogue. The flag may be repeated." sep:"none" placeholder:"ATTRIBUTE=VALUE" group:"Recommendations:"`
	Titles     bool     `help:"Also give the items' titles, from the node's catalogue." group:"Recommendations:"`
	Baseline   bool     `help:"Give the baseline's list instead of the model's, as for an A/B test." group:"Recommendations:"`
	Target     string   `help:"For an event log: predict the next view (the default) or the purchase." enum:"view,purchase," default:"" placeholder:"view|purchase" group:"Recommendations:"`
	Rerank     []string `help:"For an event log: reorder these search results, given in the search engine's order. All are returned." placeholder:"ITEM" group:"Recommendations:"`
	Values     []string `arg:"" optional:"" help:"A data file, - for standard input, or KEY=VALUE for each input. Omitted inputs are treated as missing values." placeholder:"FILE|KEY=VALUE"`

	Schema string        `help:"For a model file: the table's schema, whose column aliases and time zone are then applied to the data file." placeholder:"FILE" type:"path"`
	Wait   time.Duration `help:"How long to wait for the node and its model. Default for a data file: 15s for the node, 2m for its first model." placeholder:"DURATION" group:"Connection:"`
	Format string        `help:"Format of the data file: csv, jsonl or text. By default, csv and jsonl are detected; text must be specified." enum:"csv,jsonl,text," default:"" group:"Data file format:"`
	rowsfile.Flags

	// node is the client for the node's prediction server. It is reused from one batch to the next.
	node *predictionClient
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Batch prediction: scores a data file in any format that choir can import, with or without
the label column. The output contains the file's rows and columns, followed by the predictions. It
is CSV, or JSON Lines for a JSON input file or with -o json. An invalid row stays in the output,
with the reason in the column "error". The exit code is 1 if there are more invalid rows than
--skip-bad allows. A file is refused if an important input is absent, or has another unit or other
categories than in training; --as-is scores it anyway. If the table's schema has logPredictions:
true, the node logs the first prediction for each row, and scores it when an import brings the
outcome. If the shops of a choir up directory share a combined file, its shop column sends each row
to that shop's node.

With KEY=VALUE arguments, the command makes one prediction: choir predict purchase pages=12
weekend=true. Keep the prediction's id for choir feedback. For an image model, pass the path of a
PNG or JPEG file: choir predict pets cat.jpg.

With --next, a model that was drafted with --horizon forecasts every item: choir predict quantity
--next 14 > forecast.csv. In a choir up directory, all shops answer unless you add --node. If the
model has planned inputs, such as a discount, also pass a file with the item, the date and the plans.
Add --cover 0.9 for the stock that lasts those steps nine times out of ten, and --on-hand FILE for
the quantity to order. Without --as-is, an unknown item gets no forecast, and a shop with fewer
than 21 steps of sales gets no stock.

A recommender predicts a customer's next purchases for customer=ID, and the items that go with others
for history="ITEM ITEM". For an event log, pass any of session=ID, customer=ID, search=TERM and
history="ITEM ITEM". Use your schema's names for these columns.

By default, the node on this machine makes the predictions. A model file from choir train or choir
model pull works without a node: choir predict purchase.safetensors visits.csv.

Example: choir predict returned open-orders.csv > scored.csv`
}

// tensorView is an input or output tensor in the prediction server's JSON protocol.
type tensorView struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     []any  `json:"data,omitempty"`
}

// prediction is the prediction server's response.
type prediction struct {
	ModelName    string            `json:"model_name"`
	ModelVersion string            `json:"model_version"`
	Parameters   map[string]string `json:"parameters"`
	Outputs      []tensorView      `json:"outputs"`
}

// Run makes one prediction, or scores a data file.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if len(c.Values) == 0 && hasTableExtension(c.Name) {
		return usererr.Usage(c.Name+" is a data file, not a model",
			"put the model first: choir predict MODEL "+cli.ShellQuote(c.Name))
	}
	if err := cmp.Or(c.checkEventFlags(), c.checkStockFlags(),
		c.checkCatalogueFlags()); err != nil {
		return err
	}
	if !c.isModelFile() {
		if err := c.awaitUp(ctx, t); err != nil {
			return err
		}
	}
	switch at := slices.IndexFunc(c.Values, isRowsFile); {
	case c.Next != nil, c.Cover != nil:
		return c.forecast(ctx, t)
	case at >= 0 && len(c.Values) == 1:
		return c.scoreFile(ctx, t, c.Values[0])
	case at >= 0 && !strings.Contains(c.Values[at], "="):
		return usererr.Usage(c.Values[at]+" cannot be combined with other inputs",
			"score one file at a time, or pass KEY=VALUE for each input")
	case c.Flags != rowsfile.Flags{AsIs: c.AsIs} || c.Format != "" || c.Schema != "":
		return usererr.Usage("flags for reading a data file were given, but no data file was named",
			"pass the file: choir predict MODEL FILE")
	case c.isModelFile():
		return c.predictFromFile(t)
	}
	if c.URL == "" {
		if err := c.ChooseNodeBy(t, c.Values); err != nil {
			return err
		}
	}
	s, err := c.awaitModel(ctx, t)
	if err != nil {
		return err
	}
	path := c.modelPath(ctx, s)
	inputs, err := s.inputs(ctx, path, c.Values)
	if err == nil {
		err = c.checkShop(ctx, t)
	}
	if err == nil {
		err = c.checkDefaultNode(ctx, t)
	}
	if err != nil {
		return err
	}
	inputs.label.warn(t, c.Values)
	parameters := map[string]any{"k": c.Items, "exclude": c.Exclude, "candidates": c.Candidates}
	if c.Shared {
		parameters["answer"] = "shared"
	}
	if c.NoLog {
		parameters["log"] = false
	}
	if c.AsIs {
		parameters["as_is"] = true
	}
	if c.OnlyNew {
		parameters["only_new"] = true
	}
	if c.Target != "" {
		parameters["target"] = c.Target
	}
	if c.Rerank != nil {
		parameters["rerank"] = c.Rerank
	}
	c.addCatalogueParameters(parameters)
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
		note := "this prediction is from the personal model, which the node adapted to its own rows"
		if scorer, err := c.nodeScorer(ctx, t); err == nil && scorer.Schema.Problem() == schemas.Totals {
			note = "this forecast is from the node's own mix of the federated model and smoothing"
		}
		if c.Reasons {
			note += "; the explanation (--reasons) is from the federated model"
		}
		fmt.Fprintln(t.Err, "choir:", note)
	}
	_, err = fmt.Fprintf(t.Out, "model %s, release %s, %s; prediction %s\n",
		names.Display(response.ModelName), response.ModelVersion,
		response.Parameters["variant"], response.Parameters["prediction_id"])
	return err
}

// awaitModel returns a client for the node. With --wait, it first waits until the node serves the
// model.
func (c *Command) awaitModel(ctx context.Context, t *cli.Terminal) (*predictionClient, error) {
	if c.Wait == 0 {
		return c.newClient()
	}
	err := c.withRetry(ctx, t, func(node *predictionClient) error {
		return node.call(ctx, http.MethodGet, c.modelPath(ctx, node), nil, new(struct{}))
	})
	return c.node, err
}

// modelPath returns the model's URL path on a node. The user may give either the model's name or
// the name of its label column, because choir try names a model after that column.
func (c *Command) modelPath(ctx context.Context, node *predictionClient) string {
	name := c.Name
	if named := shopsfile.ModelName(name); named != name {
		// An error is ignored here, because the caller's next request to the node reports it.
		served, _ := node.models(ctx)
		for _, id := range []string{c.Name, named, names.Slug(c.Name)} {
			if slices.Contains(served, id) {
				name = id
				break
			}
		}
	}
	return "/v2/models/" + url.PathEscape(name)
}

// isModelFile reports whether c.Name is a file path rather than a model name. An existing file
// counts only if it has an extension, so that a file that is named after a model does not hide it.
func (c *Command) isModelFile() bool {
	if info, err := os.Stat(c.Name); err == nil && info.Mode().IsRegular() &&
		filepath.Ext(c.Name) != "" && c.URL == "" {
		return true
	}
	return strings.HasSuffix(c.Name, modelfile.Suffix) ||
		strings.ContainsRune(c.Name, filepath.Separator)
}

// maxLabelsShown is the maximum number of class probabilities in the text output.
const maxLabelsShown = 3

// print prints the outputs for one row. For class probabilities it prints only the highest few,
// each with its label.
func (p *prediction) print(w io.Writer, labels []string) {
	padding := -1 // where the empty names start, if too few items were eligible
	for _, o := range p.Outputs {
		if o.Name == "items" {
			padding = slices.Index(o.Data, "")
		}
		if (o.Name == "scores" || o.Name == "titles") && padding >= 0 {
			o.Data = o.Data[:min(padding, len(o.Data))]
		}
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
			fmt.Fprintf(w, "%s %s\n", format.Metric(number(i)), labels[i])
		}
	}
}

// text joins the values with spaces. Titles, and items that contain spaces, are quoted.
func (t *tensorView) text() string {
	words := make([]string, len(t.Data))
	for i, v := range t.Data {
		if p, ok := v.(float64); ok && (t.Name == "probability" || t.Name == "probabilities") {
			v = format.Metric(p)
		}
		if words[i] = fmt.Sprint(v); t.Name == "titles" ||
			t.Name == "items" && strings.Contains(words[i], " ") {
			words[i] = strconv.Quote(words[i])
		}
	}
	return strings.TrimSpace(strings.Join(words, " "))
}
