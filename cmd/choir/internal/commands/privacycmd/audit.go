package privacycmd

import (
	"context"
	"errors"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
	"choir.example/simulate"
)

// auditCommand is `choir privacy audit`.
type auditCommand struct {
	cli.OutputFlag
	Epsilon  float64 `default:"3" help:"Epsilon of the job to attack."`
	Canaries int     `default:"1000" help:"Number of canaries (synthetic rows that the attack tries to detect), 200 to 5000."`
	Seed     uint64  `default:"0" help:"Random seed for the canary rows and the noise."`
}

// Help returns the detailed text for --help.
func (auditCommand) Help() string {
	return `Starts a coordinator and a node in this process, and gives the node a random half of the
canaries: synthetic rows that are easy to detect in a model. After a differentially private job, a
membership inference attack guesses which canaries the node had. The attack's success rate gives a
lower bound on epsilon, with 95 % confidence. The same attack then runs without noise, to show how
strong it is.

The exit code is 1 if the lower bound exceeds the accountant's epsilon. An audit can find a bug, but
cannot prove that there is none.

Example: choir privacy audit --epsilon 3`
}

// Run performs a membership inference attack on two training runs, one with differential privacy
// and one without, and prints the results.
func (c *auditCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if !(c.Epsilon > 0) {
		return usererr.Usage(fmt.Sprintf("--epsilon is %v; expected more than 0", c.Epsilon), "")
	}
	on, err := simulate.AuditCanaries(ctx, c.Canaries, c.Epsilon, c.Seed)
	if err != nil {
		return err
	}
	off, err := simulate.AuditCanaries(ctx, c.Canaries, 0, c.Seed)
	if err != nil {
		return err
	}
	found := func(r simulate.CanaryResult) string {
		return fmt.Sprintf("epsilon at least %.2f (%d of %d guesses correct)",
			r.Bound, r.Right, r.Guesses)
	}
	err = c.PrintResult(t, t.Out, map[string]any{"canaries": c.Canaries, "with_noise": on,
		"without_noise": off},
		"accountant:    epsilon at most %.2f\nwith noise:    %s\nwithout noise: %s",
		on.Spent.Epsilon, found(on), found(off))
	if off.Bound <= on.Spent.Epsilon {
		fmt.Fprintln(t.Err, "the attack is too weak to test this epsilon: use more canaries "+
			"(--canaries), or a smaller --epsilon")
	}
	if on.Bound > on.Spent.Epsilon {
		return errors.New("the attack's lower bound on epsilon exceeds the accountant's upper bound")
	}
	return err
}
