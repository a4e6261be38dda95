package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/job/protect"
	"choir.example/internal/mechanism"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// officer signs one decision.
type officer struct {
	*client.Federation
	policy *choirv1.Policy // in force
}

// openPolicy opens a context and fetches the policy. To decide, the context must be an officer's.
func openPolicy(
	ctx context.Context, t *cli.Terminal, c client.ContextFlag, decides bool,
) (o officer, err error) {
	if o.Federation, err = c.Open(t); err != nil {
		return o, err
	}
	if decides && o.Role != seal.RoleOfficer {
		return o, cli.WithHint(fmt.Errorf("only an officer decides this, and you are %s %s",
			o.Role, o.Name), "give an officer's context with --context DIR")
	}
	o.policy, err = o.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	if err == nil {
		o.LearnAddresses(ctx)
	}
	return o, client.Explain(err)
}

// decide signs a decision and sends it.
func (o officer) decide(ctx context.Context, d *audit.Decision) error {
	d.Cluster, d.Number = o.RootCertificate.Subject.CommonName, o.policy.NextDecision
	d.Officer, d.TimeMS = o.Name, clock.Now().UnixMilli()
	d.Sign(o.Credential.Key)
	_, err := o.Officers().Decide(ctx, &choirv1.DecideRequest{Record: audit.Encode(d)})
	return jobError(d.Job, err)
}

// jobDecision has the arguments of an officer's commands about a job.
type jobDecision struct {
	jobName
	Reason string `help:"A note for the audit log." placeholder:"TEXT"`
}

// jobHalt is `choir job halt`.
type jobHalt struct{ jobDecision }

// Help is the text of --help.
func (jobHalt) Help() string {
	return `Stops the job after the current round, without a release. Operators cannot continue it
until an officer approves it. Its earlier releases stay, but nobody can promote them or roll back
to them.

Example: choir job halt purchase --reason complaint --context olga`
}

// Run halts the job.
func (c *jobHalt) Run(ctx context.Context, t *cli.Terminal) error {
	o, err := openPolicy(ctx, t, c.ContextFlag, true)
	if err != nil {
		return err
	}
	d := &audit.Decision{Action: audit.DecideHalt, Job: c.Name, Reason: c.Reason}
	if err := o.decide(ctx, d); err != nil {
		return err
	}
	return c.Tell(t, t.Err, map[string]any{"name": c.Name, "halted_by": o.Name},
		"job %s is halted and opens no further round", c.Name)
}

// clusterPolicy is `choir cluster policy`.
type clusterPolicy struct {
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
func (clusterPolicy) Help() string {
	return `Without flags it shows the policy. Only an officer changes it; the rest stays. The cap
counts all that a row has ever spent; -o json lists that by node and day. Under a cap, a job without
protection always needs an approval. Where masks are required, a job with plain updates or lower
thresholds is refused, and one that is running opens no further round.

Example: choir cluster policy --officer required --epsilon 8 --masks required --context olga`
}

// Run shows or changes the policy.
func (c *clusterPolicy) Run(ctx context.Context, t *cli.Terminal) error {
	changes := c.Officer+c.Epsilon+c.Delta+c.Masks != "" || c.HideAmong != nil || c.Colluders != nil
	o, err := openPolicy(ctx, t, c.ContextFlag, changes)
	if err != nil {
		return err
	}
	d, err := c.decision(o.policy)
	if err == nil {
		err = c.decideMasks(d, requiredMasks(o.policy))
	}
	if err == nil && changes {
		err = o.decide(ctx, d)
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
		warnIfWeak(t.Err, epsilon, delta)
	}
	nodes, err := o.Nodes(ctx)
	if err != nil && !changes {
		return client.Explain(err)
	}
	spending, most := []spendingView{}, 0.0
	for _, n := range nodes {
		spending, most = append(spending, spendingOfStatus(n)), max(most, n.Epsilon)
	}
	all["spending"], all["most_spent"] = spending, most
	text := strings.TrimSpace(d.Policy() + "\n" + describeMost(spending, protect.TotalsDelta(d.Delta)))
	return c.Tell(t, t.Out, all, "%s", text)
}

func warnIfWeak(w io.Writer, epsilon, delta float64) {
	if why := protect.Weakness(epsilon, delta); why != "" {
		fmt.Fprintln(w, "choir: warning:", why)
	}
}

// requiredMasks returns the least that a policy allows, zero if it allows plain updates.
func requiredMasks(p *choirv1.Policy) audit.Masks {
	return audit.Masks{HideAmong: p.HideAmong, Colluders: p.Colluders}
}

// decideMasks adds the masks in force to a decision, changed by the flags. Where none are or were
// required it adds nothing, because older coordinators could not read that.
func (c *clusterPolicy) decideMasks(d *audit.Decision, old audit.Masks) error {
	were := old != audit.Masks{}
	switch {
	case c.Masks != "" && c.Masks != "required" && c.Masks != "optional":
		return cli.Usage(fmt.Sprintf("--masks is %q, want required or optional", c.Masks), "")
	case c.Masks == "required" || c.Masks == "" && were:
	case c.HideAmong != nil || c.Colluders != nil:
		return cli.Usage("--hide-among and --colluders are for required masks", "give --masks required")
	default:
		d.LiftsMasks = were
		return nil
	}
	m := cmp.Or(old, audit.Masks{HideAmong: 2, Colluders: 1})
	d.Masks = audit.Masks{HideAmong: *cmp.Or(c.HideAmong, &m.HideAmong),
		Colluders: *cmp.Or(c.Colluders, &m.Colluders)}
	if err := d.Masks.Check(); err != nil {
		return cli.Usage(err.Error(), "")
	}
	return nil
}

// decision returns the policy in force, changed by the flags.
func (c *clusterPolicy) decision(old *choirv1.Policy) (*audit.Decision, error) {
	if c.Officer != "" && c.Officer != "required" && c.Officer != "optional" {
		return nil, cli.Usage(fmt.Sprintf("--officer is %q, want required or optional", c.Officer), "")
	}
	d := &audit.Decision{Action: audit.DecidePolicy,
		Required: c.Officer == "required" || c.Officer == "" && old.OfficerRequired}
	text := cmp.Or(c.Epsilon, old.Epsilon, "none")
	if text == "none" && c.Delta == "" {
		return d, nil
	}
	epsilon, err := strconv.ParseFloat(text, 64)
	if err != nil || !(epsilon > 0 && epsilon <= 1e6) {
		return nil, cli.Usage(fmt.Sprintf("--epsilon is %q, want above 0 and at most 1e6", text),
			"--epsilon none, without --delta, removes the cap")
	}
	delta, err := strconv.ParseFloat(cmp.Or(c.Delta, old.Delta, "1e-5"), 64)
	if err != nil || !(delta > 0) || c.Delta != "" && delta > mechanism.MaxDelta {
		return nil, cli.Usage(fmt.Sprintf("--delta is %q, want above 0 and at most %v", c.Delta,
			mechanism.MaxDelta), "a larger delta makes any epsilon look small; usual is 1e-5")
	}
	d.SetCap(epsilon, delta)
	return d, nil
}
