// Package traincmd implements the flags and output of `choir train`, which trains a model on one
// machine, without a federation. Package central does the training.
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
	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/fedavg"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/usererr"
	"choir.example/model"
)

const maxEpochs = 1_000_000

// Command implements `choir train`.
type Command struct {
	cli.OutputFlag
	Data      string   `help:"Training data: shoppers (built in); mnist, fashion-mnist, banking77, tinyshakespeare or online-retail (with --from); or a data file, or a directory of Parquet files or images (with --schema)." placeholder:"NAME|FILE" required:""`
	From      string   `help:"Directory that contains the downloaded files of a public data set." placeholder:"DIR" type:"path"`
	Test      string   `help:"Data file with the test rows. Default: hold out a fifth of --data." placeholder:"FILE" type:"path"`
	Schema    string   `help:"Schema that describes the columns of the data file, in YAML or JSON." placeholder:"FILE" type:"path"`
	Model     string   `help:"Model architecture: trees, the name of a built-in network, or a YAML file; see choir model describe." placeholder:"NAME|FILE" required:""`
	Inputs    string   `help:"How a network encodes numeric columns: standard (one standardised input) or piecewise (piecewise-linear between quantiles). Default: standard." enum:"standard,piecewise," default:"" placeholder:"KIND" group:"Training:"`
	Epochs    int      `help:"Number of passes over the training examples." default:"10" group:"Training:"`
	Batch     int      `help:"Batch size: number of examples per step." default:"32" group:"Training:"`
	Rate      *float64 `help:"Learning rate. Default: 0.01 for text, 0.12 for trees, otherwise 0.1." placeholder:"N" group:"Training:"`
	Optimiser string   `help:"Optimiser: gd, sgd, momentum, nesterov, rmsprop, adam, adamw or adagrad. Default: adam for text, otherwise sgd." enum:"gd,sgd,momentum,nesterov,rmsprop,adam,adamw,adagrad," default:"" placeholder:"NAME" group:"Training:"`
	scheduleFlags
	treesFlags
	Decay  float64 `help:"Weight decay." default:"0" group:"Training:"`
	Clip   float64 `help:"Clip each step's gradient to this norm. 0 disables clipping." default:"0" group:"Training:"`
	Seed   uint64  `help:"Random seed for splitting and shuffling the examples and for initialising the parameters." default:"1" group:"Training:"`
	Length int     `help:"Sequence length: characters for tinyshakespeare (default 64), n-grams for banking77 (192), or past products for online-retail (20)." placeholder:"N" group:"Training:"`
	Out    string  `help:"Write the model to this safetensors file." placeholder:"FILE" type:"path"`
	Force  bool    `help:"Overwrite an existing file."`
	Format string  `help:"Format of the data file: csv, jsonl or text. Default: detected automatically. Parquet and .xlsx are always detected." enum:"csv,jsonl,text," default:"" group:"Data file format:"`
	rowsfile.Flags
	rowsfile.BadRowsFlag
}

// Help returns the detailed text for --help.
func (Command) Help() string {
	return `Trains a model on one machine, without a federation, as a baseline for federated training. It uses
one core. On the same kind of processor, the same seed always gives the same model. If training
takes more than two seconds, it prints the validation metrics as epochs finish. The test split is
evaluated once, at the end.

The examples are divided into training, validation and test splits:

  public data sets  validation is a tenth of the published training split;
                    test is the published test split
  tinyshakespeare   validation is the last tenth
  online-retail     test is each customer's last product;
                    validation is the product before it
  a data file       70 %, 10 % and 20 %; with --test, 90 % and 10 %;
                    with splitBy in the schema, every fifth day is held out;
                    with history in the schema, test is the newest fifth

These architectures take IDs as input, and go with the following public data sets:

  text                  banking77
  rnn, lstm             tinyshakespeare; log_loss is in nats per character
  recommend-mlp         online-retail: classifies purchases vs negative samples
  recommend-lstm        online-retail: predicts the next product
  matrix-factorisation  online-retail: ranks purchases above negative samples

Negative samples are random products, drawn again for each epoch. hr@10 and ndcg@10 rank all
products that the customer has not bought. For online-retail you can also define the layers in a
YAML file. Use input [2] with loss logistic, [steps, 2] with softmax, [1 + products] with bpr or
sampled-softmax, or [steps] for product sequences without customer IDs.

If the schema of a data file sets an encoder for a text column, --model text trains a linear layer
on that encoder's embeddings.

For a model trained on tabular data, the output file includes the schema, the column statistics and
any text encoders. For other models, it contains only the architecture and the parameters.
choir model export converts either kind to ONNX, or quantises the weights to int8. If training
diverges, the command fails and writes nothing.

Learning rate schedules: step multiplies the rate by --step-factor every --step-epochs epochs, and
cosine lowers it to nearly 0 along half a cosine period. With any schedule, --warmup first raises
the rate linearly over the given number of steps.

Example: choir train --data shoppers --model mlp --epochs 20 --schedule cosine --out shoppers.safetensors`
}

// Run trains the model, writes it to --out if that is set, and prints a summary.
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
			err = cli.WriteNew(c.Out, body, c.Force)
		}
		if err != nil {
			return err
		}
	}
	return c.print(t.Out, c.summarise(cfg, r))
}

// withHint rewrites the error of interrupted or diverged training for command-line users.
func withHint(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted; nothing was written")
	case errors.Is(err, model.ErrDiverged):
		return usererr.WithHint(err, "nothing was written; try a lower --rate")
	}
	return err
}

// architecture returns the architecture that --model selects. An architecture file is read lazily,
// and only once.
func (c *Command) architecture(t *cli.Terminal) central.Architecture {
	a := central.Architecture{Name: c.Model}
	if c.Model != model.TreesName && !modelfile.IsArchitecture(c.Model) {
		a.ReadSpec = sync.OnceValues(func() (model.Spec, error) {
			return modelfile.ArchitectureFlags{Spec: c.Model}.Read(t.Err, model.TreesName)
		})
	}
	return a
}

// training returns the training settings from the flags. An unset optimiser or learning rate gets
// the model's default.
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

// check validates the flags before any data is read. It also checks the output path, so that the
// command does not fail after hours of training.
func (c *Command) check() error {
	switch {
	case c.Epochs < 1 || c.Epochs > maxEpochs:
		return usererr.Usage(fmt.Sprintf("--epochs is %d; expected 1 to %d", c.Epochs, maxEpochs), "")
	case c.Batch < 1 || c.Batch > 1<<16:
		return usererr.Usage(fmt.Sprintf("--batch is %d; expected 1 to 65536", c.Batch), "")
	case c.Rate != nil && !(*c.Rate > 0 && *c.Rate <= 1000):
		return usererr.Usage(fmt.Sprintf("--rate is %v; expected more than 0 and at most 1000",
			*c.Rate), "")
	case !(c.Decay >= 0 && c.Decay < 1):
		return usererr.Usage(fmt.Sprintf("--decay is %v; expected at least 0 and less than 1",
			c.Decay), "")
	case !(c.Clip >= 0 && c.Clip <= 1e9):
		return usererr.Usage(fmt.Sprintf("--clip is %v; expected 0 to 1e9", c.Clip), "")
	case c.Length < 0 || c.Length > 4096:
		return usererr.Usage(fmt.Sprintf("--length is %d; expected 1 to 4096", c.Length), "")
	}
	if err := cmp.Or(c.scheduleFlags.check(), c.checkTrees()); err != nil || c.Out == "" {
		return err
	}
	if err := modelfile.CheckName(c.Out, "safetensors"); err != nil {
		return err
	}
	if err := cli.CheckOverwrite(c.Out, c.Force); err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Dir(c.Out)); err != nil || !info.IsDir() {
		return usererr.WithHint(fmt.Errorf("--out: %s is not a directory", filepath.Dir(c.Out)),
			"choose a file in an existing, writable directory")
	}
	return nil
}
