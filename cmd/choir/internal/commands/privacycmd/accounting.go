package privacycmd

import (
	"fmt"
	"math"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
	"choir.example/privacy/dp"
)

// accountingFlags describe the DP-SGD training whose privacy loss is computed.
type accountingFlags struct {
	SampleRate float64 `required:"" placeholder:"Q" help:"Probability that a step samples a row; 1 means all rows."`
	Steps      int     `required:"" placeholder:"N" help:"Total number of steps over all rounds."`
	Delta      float64 `default:"1e-5" help:"Delta of the guarantee. Keep it well below 1 / rows."`
}

// accountedEpsilon holds the epsilon computed by the privacy loss distribution (PLD) accountant and
// by the Rényi (RDP) accountant.
type accountedEpsilon struct {
	PLD float64 `json:"pld"`
	RDP float64 `json:"rdp"`
}

func (f accountingFlags) account(multiplier float64) (e accountedEpsilon, err error) {
	event := dp.Event{Multiplier: multiplier, Rate: f.SampleRate, Steps: f.Steps}
	if e.RDP, err = dp.RDP(f.Delta, event); err == nil {
		e.PLD, err = dp.PLD(f.Delta, event)
	}
	if err != nil {
		return e, usererr.Usage(err.Error(), "")
	}
	return e, nil
}

// describe formats the epsilons of the Rényi and PLD accountants. It rounds up, so that the printed
// values are still upper bounds.
func (f accountingFlags) describe(e accountedEpsilon) string {
	return fmt.Sprintf("epsilon %.10g (Rényi), %.10g (privacy loss distribution) at delta %g",
		math.Ceil(e.RDP*1e4)/1e4, math.Ceil(e.PLD*1e4)/1e4, f.Delta)
}

// epsilonCommand is `choir privacy epsilon`.
type epsilonCommand struct {
	cli.OutputFlag
	NoiseMultiplier float64 `required:"" placeholder:"S" help:"Standard deviation of the noise divided by the clip norm."`
	accountingFlags
}

// Help returns the detailed text for --help.
func (epsilonCommand) Help() string {
	return `Computes the epsilon of DP-SGD with Poisson sampling, for adding or removing one row.
Both results are upper bounds. Jobs and ledgers use the Rényi accountant (rdp). The privacy loss
distribution accountant (pld) is closer to the true epsilon.

Example: choir privacy epsilon --noise-multiplier 1.5 --sample-rate 0.04 --steps 2250`
}

// Run prints the epsilon as computed by the PLD and the Rényi privacy accountants.
func (c *epsilonCommand) Run(t *cli.Terminal) error {
	e, err := c.account(c.NoiseMultiplier)
	if err != nil {
		return err
	}
	return c.PrintResult(t, t.Out, map[string]any{"epsilon": e, "delta": c.Delta}, "%s", c.describe(e))
}

// noiseCommand is `choir privacy noise`.
type noiseCommand struct {
	cli.OutputFlag
	Epsilon float64 `required:"" placeholder:"E" help:"The target epsilon."`
	accountingFlags
	Accountant string `enum:"rdp,pld" default:"rdp" help:"Accountant to calibrate the noise with: ${enum}."`
}

// Help returns the detailed text for --help.
func (noiseCommand) Help() string {
	return `Finds the smallest noise multiplier with which DP-SGD stays within a target epsilon. Jobs
and ledgers use the Rényi accountant (rdp). A job needs slightly more noise than this command shows,
because it also spends budget on its row counts and statistics.

Example: choir privacy noise --epsilon 3 --sample-rate 0.05 --steps 400 --delta 1e-5`
}

// Run prints the smallest noise multiplier that achieves the requested epsilon. It also prints the
// resulting epsilon according to the Rényi and PLD accountants.
func (c *noiseCommand) Run(t *cli.Terminal) error {
	accountant := dp.RDP
	if c.Accountant == "pld" {
		accountant = dp.PLD
	}
	multiplier, err := dp.Calibrate(c.Epsilon, func(multiplier float64) (float64, error) {
		return accountant(c.Delta, dp.Event{Multiplier: multiplier, Rate: c.SampleRate, Steps: c.Steps})
	})
	if err != nil {
		return usererr.Usage(err.Error(), "")
	}
	e, err := c.account(multiplier)
	if err != nil {
		return err
	}
	object := map[string]any{"noise_multiplier": multiplier, "epsilon": e, "delta": c.Delta}
	return c.PrintResult(t, t.Out, object, "noise multiplier %g\n%s", multiplier, c.describe(e))
}
