package localnode

import (
	"context"
	"errors"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// Budget is a node's privacy budget, running or not. The methods are those of node.Budget.
type Budget interface {
	Retire(ctx context.Context, successor string) ([]byte, error)
	Succeed(ctx context.Context, c node.Claim) (*node.Spent, error)
}

// WithBudget calls f with the node's budget.
func (n Flag) WithBudget(
	ctx context.Context, t *cli.Terminal, f func(Budget) error,
) (err error) {
	h, done, err := n.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	b, err := h.Budget()
	if err != nil {
		return err
	}
	return f(b)
}

// Retire asks for confirmation, ends the node's part in private jobs, and returns its final ledger.
func Retire(
	ctx context.Context, t *cli.Terminal, b Budget, successor string, yes bool,
) ([]byte, error) {
	if err := cli.Confirm(t, yes, fmt.Sprintf("Pass this node's privacy ledger to a node named %s? "+
		"This one then takes part in no private job, for ever.", successor)); err != nil {
		return nil, err
	}
	return b.Retire(ctx, successor)
}

// ClaimFlags say how a node learns what its restored rows have spent.
type ClaimFlags struct {
	FinalLedger string `help:"The old node's final ledger, from choir node retire." placeholder:"FILE" type:"path" xor:"claim"`
	TrustLog    bool   `help:"The old machine is lost: charge what the audit log shows for it. That omits tasks of a lying coordinator. The old node must be revoked." xor:"claim"`
	From        string `help:"With --trust-log, the node that made the backup. Needed only if an earlier version of choir wrote it." placeholder:"NAME" identifier:""`
}

// Given reports whether any of the flags is set.
func (c ClaimFlags) Given() bool { return c != ClaimFlags{} }

// Claim checks the flags, and reads the final ledger if they name one.
func (c ClaimFlags) Claim() (claim node.Claim, err error) {
	if c.From != "" && !c.TrustLog {
		return claim, usererr.Usage("--from needs --trust-log", "a final ledger names its node itself")
	}
	claim = node.Claim{TrustLog: c.TrustLog, From: c.From}
	if c.FinalLedger != "" {
		if claim.Final, err = os.ReadFile(c.FinalLedger); err == nil && len(claim.Final) == 0 {
			err = fmt.Errorf("%s is empty", c.FinalLedger)
		}
	}
	if err != nil {
		return claim, usererr.WithHint(fmt.Errorf("read the final ledger: %w", err),
			"choir node retire on the old machine writes one")
	}
	return claim, nil
}
