package clustercmd

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	approvalRetry  = time.Second
	statusInterval = 100 * time.Millisecond
	// catchUpPatience allows for a large snapshot, during which a coordinator shows no progress.
	catchUpPatience = 2 * time.Minute
)

// approveCommand implements `choir cluster approve`.
type approveCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	cli.WaitFlag
	Name string `arg:"" help:"The coordinator's name."`
	Key  string `help:"Approve only if the key fingerprint starts with these hex digits. The joining coordinator prints its fingerprint." placeholder:"FINGERPRINT"`
}

// Help returns the detailed text for --help.
func (approveCommand) Help() string {
	return `Issues certificates to a coordinator that is waiting in choir coordinator --join, and makes it a
voting member. First compare the key fingerprint with the one that the new coordinator prints,
because anyone with a token can request to join under any name.

The approval is refused unless the coordinators reach the new one at its address; --wait also waits
for that. The command then waits until the new coordinator has applied the log.

Example: choir cluster approve c2 --root-key root.key`
}

// Run approves a join request.
func (c *approveCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(c.Wait)
	var join *choirv1.JoinStatus
	if err := c.Retry(ctx, func() (err error) {
		join, err = f.JoinRequest(ctx, c.Name)
		return err
	}); err != nil {
		return err
	}
	fingerprint := client.KeyFingerprint(join.PublicKey)
	fmt.Fprintf(t.Err, "join request from %s at %s; key fingerprint: %s\n", join.Name, join.Address,
		fingerprint)
	if !strings.HasPrefix(fingerprint, strings.ToLower(c.Key)) {
		return usererr.WithHint(fmt.Errorf("the key fingerprint does not start with %s", c.Key),
			"do not approve this request: someone else may have the token. Revoke the token with choir "+
				"token revoke")
	}
	root, err := c.OpenRoot(t, f)
	if err != nil {
		return err
	}
	now := clock.Now()
	chain, err := root.Certify(seal.RoleCoordinator, join.Name, ed25519.PublicKey(join.PublicKey), now,
		coordinatorCertLifetime)
	if err != nil {
		return err
	}
	issuer, err := root.CertifyIssuer(join.Name, ed25519.PublicKey(join.IssuerKey), now,
		coordinatorCertLifetime)
	if err != nil {
		return err
	}
	req := &choirv1.ApproveCoordinatorRequest{Name: join.Name, Chain: chain, Issuer: issuer}
	if err := submitApproval(ctx, t, f, req, time.Until(deadline)); err != nil {
		return err
	}
	replica, err := awaitVote(ctx, t, f, join.Name, max(c.Wait, catchUpPatience))
	if err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"name": join.Name, "address": replica.Address,
		"key": fingerprint}, "%s is now a coordinator", join.Name)
}

// submitApproval sends an approval, and repeats it for the given time while the applicant is
// unreachable. A new host name may not resolve at once.
func submitApproval(
	ctx context.Context, t *cli.Terminal, f *client.Federation,
	req *choirv1.ApproveCoordinatorRequest, wait time.Duration,
) error {
	deadline := time.Now().Add(wait)
	for attempt := 0; ; attempt++ {
		_, err := f.Operators().ApproveCoordinator(ctx, req)
		if status.Code(err) != codes.FailedPrecondition || time.Until(deadline) < approvalRetry {
			return client.Explain(err)
		}
		if attempt == 0 {
			fmt.Fprintf(t.Err, "retrying for %v: %v\n", wait.Round(time.Second),
				client.Explain(err))
		}
		pause.For(ctx, approvalRetry)
	}
}

// awaitVote waits until an approved coordinator has applied the log and votes. It gives up once the
// coordinator has made no progress for the duration `patience`. Each status request also saves the
// new address in the context.
func awaitVote(
	ctx context.Context, t *cli.Terminal, f *client.Federation, name string, patience time.Duration,
) (*choirv1.ReplicaStatus, error) {
	fmt.Fprintf(t.Err, "approved; waiting for %s to apply the log\n", name)
	var applied uint64
	progressed := time.Now()
	for ctx.Err() == nil && time.Since(progressed) < patience {
		reply, _ := f.Status(ctx) // an error counts as a lack of progress
		for _, r := range reply.GetReplicas() {
			switch {
			case r.Name != name:
			case r.State == "alive" && r.Applied > 0:
				return r, nil
			case r.Applied > applied:
				applied = r.Applied
				progressed = time.Now()
			}
		}
		pause.For(ctx, statusInterval)
	}
	return nil, usererr.WithHint(fmt.Errorf("%s is approved, but has not applied the log", name),
		fmt.Sprintf("training may wait for %s. Keep it running, read its log, and watch choir "+
			"cluster status; to undo the approval, run choir cluster remove %[1]s", name))
}
