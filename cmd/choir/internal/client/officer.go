package client

import (
	"context"
	"fmt"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Officer is a federation with its current policy. It can sign one decision, because the policy
// holds the number of the next one.
type Officer struct {
	*Federation
	Policy *choirv1.Policy // in force
}

// OpenPolicy opens a context and fetches the policy. To decide, the context must be an officer's.
func OpenPolicy(
	ctx context.Context, t *cli.Terminal, c ContextFlag, decides bool,
) (o Officer, err error) {
	if o.Federation, err = c.Open(t); err != nil {
		return o, err
	}
	if decides && o.Role != seal.RoleOfficer {
		return o, usererr.WithHint(fmt.Errorf("only an officer decides this, and you are %s %s",
			o.Role, o.Name), "give an officer's context with --context DIR")
	}
	o.Policy, err = o.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	if err == nil {
		o.RefreshAddresses(ctx)
	}
	return o, Explain(err)
}

// Decide signs a decision and sends it.
func (o Officer) Decide(ctx context.Context, d *audit.Decision) error {
	d.Cluster, d.Number = o.RootCertificate.Subject.CommonName, o.Policy.NextDecision
	d.Officer, d.TimeMS = o.Name, clock.Now().UnixMilli()
	d.Sign(o.Credential.Key)
	_, err := o.Officers().Decide(ctx, &choirv1.DecideRequest{Record: audit.Encode(d)})
	return JobError(d.Job, err)
}

// RequiredMasks returns the least that a policy allows, zero if it allows plain updates.
func RequiredMasks(p *choirv1.Policy) audit.Masks {
	return audit.Masks{HideAmong: p.HideAmong, Colluders: p.Colluders}
}
