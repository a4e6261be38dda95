package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// policyCommand is `choir cluster policy`.
type policyCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Officer string `help:"Whether every job needs an officer's approval: required or optional." placeholder:"RULE"`
	Epsilon string `help:"The most that a node may spend over all jobs, or none." placeholder:"E"`
	Delta   string `help:"The delta of that cap; at first 1e-5." placeholder:"D"`

	Masks     string  `help:"Whether every round needs secure aggregation: required or optional." placeholder:"RULE"`
	HideAmong *uint32 `help:"The least hide_among of jobs, if masks are required; at first 2." placeholder:"N"`
	Colluders *uint32 `help:"The least colluders of jobs, if masks are required; at first 1." placeholder:"N"`
}

// Help is the text of --help.
func (policyCommand) Help() string {
	return `Without flags it shows the policy. Only an officer changes it; the rest stays. The cap
counts all that a row has ever spent; -o json lists that by node and day. Under a cap, a job without
protection always needs an approval. Where masks are required, a job with plain updates or lower
thresholds is refused, and one that is running opens no further round.

Example: choir cluster policy --officer required --epsilon 8 --masks required --context olga`
}

// Run shows or changes the policy.
func (c *policyCommand) Run(ctx context.Context, t *cli.Terminal) error {
	changes := c.Officer+c.Epsilon+c.Delta+c.Masks != "" || c.HideAmong != nil || c.Colluders != nil
	o, err := client.OpenPolicy(ctx, t, c.ContextFlag, changes)
	if err != nil {
		return err
	}
	d, err := c.decision(o.Policy)
	if err == nil {
		err = c.applyMaskFlags(d, client.RequiredMasks(o.Policy))
	}
	if err == nil && changes {
		err = o.Decide(ctx, d)
	}
	if err != nil {
		return err
	}
	masked := d.Masks != audit.Masks{}
	all := map[string]any{"officer_required": d.Required, "masks_required": masked}
	if masked {
		all["hide_among"], all["colluders"] = d.Masks.HideAmong, d.Masks.Colluders
	}
	if d.Epsilon != "" {
		all["epsilon"], all["delta"] = json.Number(d.Epsilon), json.Number(d.Delta)
		epsilon, _ := strconv.ParseFloat(d.Epsilon, 64) // decision has read both
		delta, _ := strconv.ParseFloat(d.Delta, 64)
		view.WarnIfWeak(t.Err, epsilon, delta)
	}
	nodes, err := o.Nodes(ctx)
	if err != nil && !changes {
		return client.Explain(err)
	}
	spending, maxEpsilon := []view.Spending{}, 0.0
	for _, n := range nodes {
		spending, maxEpsilon = append(spending, view.SpendingOfStatus(n)), max(maxEpsilon, n.Epsilon)
	}
	all["spending"], all["most_spent"] = spending, maxEpsilon
	spent := view.DescribeMaxSpending(spending, protect.TotalsDelta(d.Delta))
	text := strings.TrimSpace(d.Policy() + "\n" + spent)
	return c.PrintResult(t, t.Out, all, "%s", text)
}

// applyMaskFlags adds the masks in force to a decision, changed by the flags. Where none are or
// were required it adds nothing, because older coordinators could not read that.
func (c *policyCommand) applyMaskFlags(d *audit.Decision, old audit.Masks) error {
	hadMasks := old != audit.Masks{}
	switch {
	case c.Masks != "" && c.Masks != "required" && c.Masks != "optional":
		return usererr.Usage(fmt.Sprintf("--masks is %q, want required or optional", c.Masks), "")
	case c.Masks == "required" || c.Masks == "" && hadMasks:
	case c.HideAmong != nil || c.Colluders != nil:
		return usererr.Usage("--hide-among and --colluders are for required masks",
			"give --masks required")
	default:
		d.LiftsMasks = hadMasks
		return nil
	}
	m := cmp.Or(old, audit.Masks{HideAmong: 2, Colluders: 1})
	d.Masks = audit.Masks{HideAmong: *cmp.Or(c.HideAmong, &m.HideAmong),
		Colluders: *cmp.Or(c.Colluders, &m.Colluders)}
	if err := d.Masks.Check(); err != nil {
		return usererr.Usage(err.Error(), "")
	}
	return nil
}

// decision returns the policy in force, changed by the flags.
func (c *policyCommand) decision(old *choirv1.Policy) (*audit.Decision, error) {
	if c.Officer != "" && c.Officer != "required" && c.Officer != "optional" {
		return nil, usererr.Usage(fmt.Sprintf("--officer is %q, want required or optional", c.Officer),
			"")
	}
	d := &audit.Decision{Action: audit.DecidePolicy,
		Required: c.Officer == "required" || c.Officer == "" && old.OfficerRequired}
	text := cmp.Or(c.Epsilon, old.Epsilon, "none")
	if text == "none" && c.Delta == "" {
		return d, nil
	}
	epsilon, err := strconv.ParseFloat(text, 64)
	if err != nil || !(epsilon > 0 && epsilon <= 1e6) {
		return nil, usererr.Usage(fmt.Sprintf("--epsilon is %q, want above 0 and at most 1e6", text),
			"--epsilon none, without --delta, removes the cap")
	}
	delta, err := strconv.ParseFloat(cmp.Or(c.Delta, old.Delta, "1e-5"), 64)
	if err != nil || !(delta > 0) || c.Delta != "" && delta > mechanism.MaxDelta {
		return nil, usererr.Usage(fmt.Sprintf("--delta is %q, want above 0 and at most %v", c.Delta,
			mechanism.MaxDelta), "a larger delta makes any epsilon look small; usual is 1e-5")
	}
	d.SetCap(epsilon, delta)
	return d, nil
}
