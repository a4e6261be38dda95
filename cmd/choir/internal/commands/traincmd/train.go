// Package traincmd is `choir train`: its flags and its output. Package central trains the model.
package traincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/central"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/usererr"
	"choir.example/model"
)

const maxEpochs = 1_000_000

// Command is `choir train`.
type Command struct {
	cli.OutputFlag
	Data   string `help:"What to learn from: shoppers, which is built in; mnist, fashion-mnist, banking77, tinyshakespeare or online-retail, with --from; or a file of rows or a folder of Parquet parts or of images, with --schema." placeholder:"NAME|FILE" required:""`
	From   string `help:"Directory with the files of a public data set." placeholder:"DIR" type:"path"`
	Test   string `help:"File of rows to test with. Default: a fifth of --data." placeholder:"FILE" type:"path"`
	Schema string `help:"The schema of a file of rows: what the columns mean, in YAML or JSON." placeholder:"FILE" type:"path"`
	Format string `help:"Format of a file of rows: csv, jsonl or text. Default: detected, as Parquet and .xlsx always are." enum:"csv,jsonl,text," default:""`
	rowsfile.Flags
	rowsfile.BadRowsFlag
	Model     string   `help:"Architecture: trees, or a network's name or YAML file; see choir model describe." placeholder:"NAME|FILE" required:""`
	Inputs    string   `help:"What a network reads of a number in a row: standard, one standardised input, or piecewise, ramps between its quantiles. Default: standard." enum:"standard,piecewise," default:"" placeholder:"KIND"`
	Epochs    int      `help:"Passes over the examples." default:"10"`
	Batch     int      `help:"Examples in a step." default:"32"`
	Rate      *float64 `help:"Learning rate. Default: 0.1; 0.01 for text, 0.12 for trees." placeholder:"N"`
	Optimiser string   `help:"Optimiser: gd, sgd, momentum, nesterov, rmsprop, adam, adamw or adagrad. Default: sgd, and adam for text." enum:"gd,sgd,momentum,nesterov,rmsprop,adam,adamw,adagrad," default:"" placeholder:"NAME"`
	scheduleFlags
	treesFlags
	Decay  float64 `help:"Weight decay." default:"0"`
	Clip   float64 `help:"Largest norm of a step's gradient; larger ones are scaled down. 0: no limit." default:"0"`
	Seed   uint64  `help:"Random seed, for the division and order of the examples and the initial parameters." default:"1"`
	Length int     `help:"Length of an example: characters of tinyshakespeare (default 64), n-grams of banking77 (192), or past products of online-retail (20)." placeholder:"N"`
	Out    string  `help:"Write the model to this safetensors file." placeholder:"FILE" type:"path"`
	Force  bool    `help:"Overwrite an existing file."`
}

// Help is the text of --help.
func (Command) Help() string {
	return `Trains a model in one place, without a federation: the baseline to compare a federation with. It
uses one core. The same seed gives the same model on the same kind of processor. After two seconds
it prints the validation figures of each epoch. The test part is measured once, at the end.

The examples are divided into parts to learn from, to validate with and to test with:
  public data sets  a tenth of the published training part validates;
                    the published test part tests
  tinyshakespeare   the last tenth validates
  online-retail     each customer's last product tests, the one before validates
  a file of rows    70 %, 10 % and 20 %; with --test 90 % and 10 %

These architectures learn from ids:
  text                  banking77
  rnn, lstm             tinyshakespeare; log_loss is in nats a character
  recommend-mlp         online-retail: tells a customer's products from drawn ones
  recommend-lstm        online-retail: predicts the next product
  matrix-factorisation  online-retail: ranks a customer's products above drawn ones
Products are drawn anew for each epoch. hr@10 and ndcg@10 rank all products that the customer does
not have. For online-retail a file of layers works, too: input [2] with loss logistic, [steps, 2]
with softmax, [1 + products] with bpr or sampled-softmax, or [steps] for products without
customers.

For a file of rows whose text column names an encoder, text is a linear layer on its vectors.

The file of a model of rows includes the schema, the statistics and the encoders of its texts. Any
other file has the architecture and the parameters alone. choir model export turns both into ONNX,
or rounds the weights to int8. If the numbers stop being finite, the training fails and writes nothing.

Schedules: step multiplies the rate by --step-factor after every --step-epochs epochs. cosine
lowers it along half a wave to nearly 0. With any schedule, --warmup first raises the rate evenly
over that many steps.

Example: choir train --data shoppers --model mlp --epochs 20 --schedule cosine --out shoppers.safetensors`
}

// trained is the result of a training in JSON.
type trained struct {
	Data       string          `json:"data"`
	Model      string          `json:"model"`
	Examples   int             `json:"examples"` // in the training part
	Parameters int             `json:"parameters"`
	Optimiser  string          `json:"optimiser"`
	Rate       float64         `json:"rate"`
	Batch      int             `json:"batch"`
	Epochs     int             `json:"epochs"`
	Trees      int             `json:"trees,omitempty"`
	Steps      int             `json:"steps"`
	Loss       float64         `json:"loss"` // mean over the last epoch
	Seconds    float64         `json:"seconds"`
	Seed       uint64          `json:"seed"`
	Schedule   model.Schedule  `json:"schedule"`
	Decay      float64         `json:"decay"`
	Clip       float64         `json:"clip"`
	Validation central.Metrics `json:"validation"`
	Test       central.Metrics `json:"test,omitempty"`
	File       string          `json:"file,omitempty"`
}

// Run trains.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if err := c.check(); err != nil {
		return err
	}
	source := central.Source{Data: c.Data, From: c.From, Test: c.Test, Schema: c.Schema,
		Format: c.Format, Rows: c.Flags, BadRows: c.BadRows, Model: c.Model, Length: c.Length,
		Seed: c.Seed, Inputs: c.Inputs}
	learn := c.descend
	if c.Model == model.TreesName {
		source.Inputs, learn = schemas.InputsBins, c.boost
	}
	set, err := source.Load(ctx, t)
	if err != nil {
		return err
	}
	m, done, r, err := learn(ctx, t, source, set)
	if err != nil {
		return err
	}
	if done.WorseThanMean() {
		fmt.Fprintln(t.Err, metricfmt.WorseThanMean)
	}
	r.Data, r.Model, r.Examples, r.Parameters = c.Data, c.Model, set.Train.Len(), m.Network.Size()
	r.Steps, r.Loss, r.Seconds, r.Seed = done.Steps, done.Loss, done.Seconds, c.Seed
	r.Validation, r.Test, r.File = done.Validation, done.Test, c.Out
	if c.Out != "" {
		body, err := model.EncodeTrained(m.Network, m.Params, set.Schema, set.Statistics)
		if err == nil {
			body, err = set.Encoders.Attach(body, set.Schema)
		}
		if err == nil {
			modelfile.WarnNotONNX(t, c.Out)
			err = cli.WriteNew(c.Out, body, c.Force)
		}
		if err != nil {
			return err
		}
	}
	return c.report(t.Out, &r)
}

// descend trains a network. It also returns the settings for the report.
func (c *Command) descend(
	ctx context.Context, t *cli.Terminal, source central.Source, set *central.Set,
) (*model.Model, *central.Result, trained, error) {
	network, err := source.Network(set, t.Err)
	how := c.training()
	if err := cmp.Or(err, c.checkSteps(how.Steps(set))); err != nil {
		return nil, nil, trained{}, err
	}
	m := &model.Model{Network: network, Params: network.Initial(c.Seed)}
	done, err := how.Train(ctx, t.Err, network, m.Params, set)
	if err == nil && set.ByChance(done) {
		fmt.Fprintln(t.Err,
			"the model is no better than guessing: try another --rate, an --optimiser such as adam, or "+
				"more --epochs")
	}
	return m, done, trained{Optimiser: how.Optimiser.Kind, Rate: how.Rate, Batch: c.Batch,
		Epochs: c.Epochs, Schedule: how.Schedule, Decay: c.Decay, Clip: c.Clip}, err
}

// training returns the settings in the flags, with the default optimiser and rate of the model.
func (c *Command) training() central.Training {
	said := fedavg.LocalSettings{Optimiser: model.Optimiser{Kind: c.Optimiser}}
	if c.Rate != nil {
		said.LearningRate = *c.Rate
	}
	said = said.WithDefaultsFor(model.Architecture{Name: c.Model}, "").WithDefaults()
	return central.Training{
		Epochs: c.Epochs, Batch: c.Batch, Rate: said.LearningRate, Clip: c.Clip, Seed: c.Seed,
		Optimiser: model.Optimiser{Kind: cmp.Or(said.Optimiser.Kind, "sgd"), Decay: c.Decay},
		Schedule:  c.schedule(),
	}
}

// check refuses wrong usage before anything is read, and an output file that cannot be written
// before hours of training.
func (c *Command) check() error {
	switch {
	case c.Epochs < 1 || c.Epochs > maxEpochs:
		return usererr.Usage(fmt.Sprintf("--epochs is %d, want 1 to %d", c.Epochs, maxEpochs), "")
	case c.Batch < 1 || c.Batch > 1<<16:
		return usererr.Usage(fmt.Sprintf("--batch is %d, want 1 to 65536", c.Batch), "")
	case c.Rate != nil && !(*c.Rate > 0 && *c.Rate <= 1000):
		return usererr.Usage(fmt.Sprintf("--rate is %v, want more than 0 and at most 1000", *c.Rate), "")
	case !(c.Decay >= 0 && c.Decay < 1):
		return usererr.Usage(fmt.Sprintf("--decay is %v, want at least 0 and below 1", c.Decay), "")
	case !(c.Clip >= 0 && c.Clip <= 1e9):
		return usererr.Usage(fmt.Sprintf("--clip is %v, want 0 to 1e9", c.Clip), "")
	case c.Length < 0 || c.Length > 4096:
		return usererr.Usage(fmt.Sprintf("--length is %d, want 1 to 4096", c.Length), "")
	}
	if err := cmp.Or(c.scheduleFlags.check(), c.checkTrees()); err != nil || c.Out == "" {
		return err
	}
	if err := cli.CheckNew(c.Out, c.Force); err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Dir(c.Out)); err != nil || !info.IsDir() {
		return usererr.WithHint(fmt.Errorf("--out: %s is not a directory", filepath.Dir(c.Out)),
			"choose a file in a directory that you may write to")
	}
	return nil
}

// report prints the result.
func (c *Command) report(out io.Writer, done *trained) error {
	if c.JSON() {
		return cli.PrintJSON(out, done)
	}
	work := fmt.Sprintf("%d parameters, %d epochs", done.Parameters, done.Epochs)
	if done.Trees > 0 {
		work = fmt.Sprintf("%d trees", done.Trees)
	}
	fmt.Fprintf(out, "%s on %s: %d examples, %s in %.1f s, seed %d, loss %.4f\n", done.Model,
		done.Data, done.Examples, work, done.Seconds, done.Seed, done.Loss)
	tab := cli.NewTable("METRIC", "VALIDATION", "TEST")
	for _, m := range done.Validation {
		test := ""
		if i := slices.IndexFunc(done.Test,
			func(o central.Metric) bool { return o.Name == m.Name }); i >= 0 {
			test = fmt.Sprintf("%.4f", done.Test[i].Value)
		}
		tab.Add(m.Name, fmt.Sprintf("%.4f", m.Value), test)
	}
	if err := tab.Print(out, "nothing was measured"); err != nil || done.File == "" {
		return err
	}
	_, err := fmt.Fprintf(out, "written to %s\n", done.File)
	return err
}
