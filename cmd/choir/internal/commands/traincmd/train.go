// Package traincmd is `choir train`: its flags and its output. Package central trains the model.
package traincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/fedavg"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/central"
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

// Run trains.
func (c *Command) Run(ctx context.Context, t *cli.Terminal) error {
	if err := cmp.Or(c.check(), c.checkData()); err != nil {
		return err
	}
	cfg := central.Config{Architecture: c.architecture(t), Training: c.training(),
		Boosting: c.boosting(), Seed: c.Seed}
	d, encoders, err := c.load(ctx, t, cfg.Architecture)
	if err != nil {
		return err
	}
	p := &progress{w: t.Err, epochs: c.Epochs, start: time.Now()}
	cfg.Data, cfg.OnStep, cfg.OnTree = d, p.step, p.tree
	cfg.OnNote = func(note string) { fmt.Fprintln(t.Err, note) }
	r, err := central.Run(ctx, cfg)
	p.finish()
	if err != nil {
		return withHint(err)
	}
	if r.AtChance {
		fmt.Fprintln(t.Err, "the model is no better than guessing: try another --rate, an "+
			"--optimiser such as adam, or more --epochs")
	}
	if r.WorseThanMean() {
		fmt.Fprintln(t.Err, metricfmt.WorseThanMean)
	}
	if c.Out != "" {
		body, err := model.EncodeTrained(r.Model.Network, r.Model.Params, d.Schema, d.Statistics)
		if err == nil {
			body, err = encoders.Attach(body, d.Schema)
		}
		if err == nil {
			modelfile.WarnNotONNX(t, c.Out)
			err = cli.WriteNew(c.Out, body, c.Force)
		}
		if err != nil {
			return err
		}
	}
	return c.print(t.Out, c.summarise(cfg, r))
}

// withHint words the error of an interrupted or diverged training for the command line.
func withHint(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; nothing was written")
	case errors.Is(err, model.ErrDiverged):
		return usererr.WithHint(err, "nothing was written; try a lower --rate")
	}
	return err
}

// architecture returns what --model names. A file is read once, when it is first needed.
func (c *Command) architecture(t *cli.Terminal) central.Architecture {
	a := central.Architecture{Name: c.Model}
	if c.Model != model.TreesName && !modelfile.IsArchitecture(c.Model) {
		a.ReadSpec = sync.OnceValues(func() (model.Spec, error) {
			return modelfile.ArchitectureFlags{Spec: c.Model}.Read(t.Err)
		})
	}
	return a
}

// training returns the settings in the flags, with the default optimiser and rate of the model.
func (c *Command) training() central.Training {
	local := fedavg.LocalSettings{Optimiser: model.Optimiser{Kind: c.Optimiser}}
	if c.Rate != nil {
		local.LearningRate = *c.Rate
	}
	local = local.WithDefaultsFor(model.Architecture{Name: c.Model}, "").WithDefaults()
	return central.Training{
		Epochs: c.Epochs, Batch: c.Batch, Rate: local.LearningRate, Clip: c.Clip,
		Optimiser: model.Optimiser{Kind: cmp.Or(local.Optimiser.Kind, "sgd"), Decay: c.Decay},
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
	if err := cli.CheckOverwrite(c.Out, c.Force); err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Dir(c.Out)); err != nil || !info.IsDir() {
		return usererr.WithHint(fmt.Errorf("--out: %s is not a directory", filepath.Dir(c.Out)),
			"choose a file in a directory that you may write to")
	}
	return nil
}
