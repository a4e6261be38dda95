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

// Officer is the client that a privacy officer uses. It combines a Federation with the current
// privacy policy.
//
// An Officer value can sign only one decision, such as a job approval. Each decision needs a new
// sequence number, and that number is fetched only once, together with the policy.
type Officer struct {
	*Federation
	Policy *choirv1.Policy // the policy currently in force
}

// OpenPolicy opens a context and fetches the privacy policy. Set `decides` to true if the command
// will sign a decision. The context must then belong to a privacy officer.
func OpenPolicy(
	ctx context.Context, t *cli.Terminal, c ContextFlag, decides bool,
) (o Officer, err error) {
	if o.Federation, err = c.Open(t); err != nil {
		return o, err
	}
	if decides && o.Role != seal.RoleOfficer {
		return o, usererr.WithHint(fmt.Errorf("only a privacy officer can make this decision, but you "+
			"are %s %s",
			o.Role, o.Name), "specify an officer's context with --context DIR")
	}
	o.Policy, err = o.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	if err == nil {
		o.RefreshAddresses(ctx)
	}
	return o, Explain(err)
}

// Decide signs an officer's decision and sends it to the coordinators.
func (o Officer) Decide(ctx context.Context, d *audit.Decision) error {
	d.Cluster, d.Number = o.RootCertificate.Subject.CommonName, o.Policy.NextDecision
	d.Officer, d.TimeMS = o.Name, clock.Now().UnixMilli()
	d.Sign(o.Credential.Key)
	_, err := o.Officers().Decide(ctx, &choirv1.DecideRequest{Record: audit.Encode(d)})
	return JobError(d.Job, err)
}

// RequiredMasks returns the weakest secure aggregation settings that the policy allows. It returns
// the zero value if the policy allows unmasked updates.
func RequiredMasks(p *choirv1.Policy) audit.Masks {
	return audit.Masks{HideAmong: p.HideAmong, Colluders: p.Colluders}
}
