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

// policyCommand implements `choir cluster policy`.
type policyCommand struct {
	client.ContextFlag
	cli.OutputFlag
	Officer string `help:"Whether every job needs a privacy officer's approval: required or optional." placeholder:"RULE"`
	Epsilon string `help:"Maximum epsilon that a node may spend across all jobs, or none." placeholder:"E"`
	Delta   string `help:"Delta for the epsilon cap. Initially 1e-5." placeholder:"D"`

	Masks     string  `help:"Whether every round must use secure aggregation: required or optional." placeholder:"RULE"`
	HideAmong *uint32 `help:"When secure aggregation is required: the lowest hide_among (honest nodes in each sum) that a job may set. Initially 2." placeholder:"N"`
	Colluders *uint32 `help:"When secure aggregation is required: the lowest number of colluders that a job must tolerate. Initially 1." placeholder:"N"`
}

// Help returns the detailed text for --help.
func (policyCommand) Help() string {
	return `Without flags, shows the privacy policy. Only a privacy officer can change it, and settings that you
do not specify stay as they are. The epsilon cap applies to the total ever spent on a row; -o json
lists the spending by node and day. While a cap is set, a job without differential privacy always
needs approval, and so does a new job with protect: node.

While secure aggregation is required, a job is rejected if its updates are unmasked, or if its
hide_among or colluders setting is below the policy's minimum. If such a job is already running,
it starts no more rounds.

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
		// Parse errors can be ignored, because c.decision has already validated epsilon and delta.
		epsilon, _ := strconv.ParseFloat(d.Epsilon, 64)
		delta, _ := strconv.ParseFloat(d.Delta, 64)
		view.WarnIfWeak(t.Err, epsilon, delta)
	}
	nodes, err := o.Nodes(ctx)
	if err != nil && !changes {
		return client.Explain(err)
	}
	if device := o.Policy.HighestDevice; device != nil {
		nodes = append(nodes, device)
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

// applyMaskFlags sets the secure aggregation requirement in the officer's decision d. The new
// requirement is the current one (`old`) with the command's flags applied. If secure aggregation
// was optional and stays optional, d is left unchanged.
func (c *policyCommand) applyMaskFlags(d *audit.Decision, old audit.Masks) error {
	hadMasks := old != audit.Masks{}
	switch {
	case c.Masks != "" && c.Masks != "required" && c.Masks != "optional":
		return usererr.Usage(fmt.Sprintf("--masks is %q; expected required or optional", c.Masks), "")
	case c.Masks == "required" || c.Masks == "" && hadMasks:
	case c.HideAmong != nil || c.Colluders != nil:
		return usererr.Usage("--hide-among and --colluders apply only when secure aggregation is "+
			"required",
			"add --masks required")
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

// decision builds an officer's decision that sets the privacy policy, but does not sign it. The new
// policy is the current one (`old`) with the command's flags applied.
func (c *policyCommand) decision(old *choirv1.Policy) (*audit.Decision, error) {
	if c.Officer != "" && c.Officer != "required" && c.Officer != "optional" {
		return nil, usererr.Usage(fmt.Sprintf("--officer is %q; expected required or optional",
			c.Officer),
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
		return nil, usererr.Usage(fmt.Sprintf("--epsilon is %q; expected a number above 0 and at "+
			"most 1e6", text),
			"to remove the cap, pass --epsilon none without --delta")
	}
	delta, err := strconv.ParseFloat(cmp.Or(c.Delta, old.Delta, "1e-5"), 64)
	if err != nil || !(delta > 0) || c.Delta != "" && delta > mechanism.MaxDelta {
		return nil, usererr.Usage(fmt.Sprintf("--delta is %q; expected a number above 0 and at most %v",
			c.Delta,
			mechanism.MaxDelta), "a larger delta makes any epsilon look small; 1e-5 is typical")
	}
	d.SetCap(epsilon, delta)
	return d, nil
}
