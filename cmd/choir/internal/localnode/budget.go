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

// WithBudget calls f with a controller for the node's privacy budget.
func (n Flag) WithBudget(
	ctx context.Context, t *cli.Terminal, f func(*node.Controller) error,
) (err error) {
	h, done, err := n.OpenData(ctx, t)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	if err := h.CheckLedger(ctx); err != nil {
		return err
	}
	return f(h)
}

// Retire asks for confirmation, permanently withdraws the node from private jobs, and returns its
// final privacy ledger.
func Retire(
	ctx context.Context, t *cli.Terminal, b *node.Controller, successor string, yes bool,
) ([]byte, error) {
	if err := cli.Confirm(t, yes, fmt.Sprintf("Transfer this node's privacy ledger to a node named "+
		"%s? This node will never be able to participate in a private job again.",
		successor)); err != nil {
		return nil, err
	}
	return b.Retire(ctx, successor)
}

// ClaimFlags holds the flags for restoring rows from another node's backup. The restoring node must
// know how much privacy budget the old node spent on those rows. The flags select the source of
// this information: the old node's ledger or the audit log.
type ClaimFlags struct {
	FinalLedger string `help:"The old node's final ledger, from choir node retire." placeholder:"FILE" type:"path" xor:"claim"`
	TrustLog    bool   `help:"Take the old node's spent privacy budget from the audit log. Use this if the old machine is lost; revoke the old node first. Tasks sent by a malicious coordinator are not counted." xor:"claim"`
	From        string `help:"With --trust-log: the node that made the backup. Needed only for backups from an older version of choir." placeholder:"NAME" identifier:""`
}

// Given reports whether any of the flags is set.
func (c ClaimFlags) Given() bool { return c != ClaimFlags{} }

// Claim validates the flags and converts them to a node.Claim, which is a request to take over the
// privacy budget of rows restored from another node's backup. If --final-ledger is set, Claim reads
// the old node's privacy ledger from that file.
func (c ClaimFlags) Claim() (claim node.Claim, err error) {
	if c.From != "" && !c.TrustLog {
		return claim, usererr.Usage("--from requires --trust-log",
			"omit --from with --final-ledger, because the ledger identifies its node")
	}
	claim = node.Claim{TrustLog: c.TrustLog, From: c.From}
	if c.FinalLedger != "" {
		if claim.Final, err = os.ReadFile(c.FinalLedger); err == nil && len(claim.Final) == 0 {
			err = fmt.Errorf("%s is empty", c.FinalLedger)
		}
	}
	if err != nil {
		return claim, usererr.WithHint(fmt.Errorf("read the final ledger: %w", err),
			"create the final ledger with choir node retire on the old machine")
	}
	return claim, nil
}
