package auditcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
)

// readReceipt returns a file if it is the receipt of a withdrawal. It leaves a pipe unread.
func readReceipt(path string) (file []byte, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	file, _ = io.ReadAll(io.LimitReader(f, 1<<20)) // a cut file does not decode
	return file, strings.HasPrefix(string(file), audit.WithdrawalMagic)
}

// verifyReceipt is `choir audit verify` for the receipt of a withdrawal.
func (c *verifyCommand) verifyReceipt(t *cli.Terminal, file []byte, root string) error {
	if root == "" {
		return usererr.WithHint(errors.New("nothing shows which federation the receipt is from"),
			"give the root's fingerprint with --root")
	}
	var w *audit.Withdrawn
	r, err := audit.DecodeWithdrawalReceipt(file)
	if err == nil {
		w, err = r.Verify(root)
	}
	if err != nil {
		return usererr.WithHint(fmt.Errorf("%s does not verify: %w", c.Bundle, err),
			"give the fingerprint of the root at the time when the node left")
	}
	var names []string
	for _, one := range r.Coordinators {
		names = append(names, one.Name)
	}
	at := time.UnixMilli(w.TimeMS).UTC().Format(time.RFC3339)
	return cli.OutputFlag{Output: c.Output}.PrintResult(t, t.Out, map[string]any{"ok": true,
		"node":    w.Node,
		"cluster": w.Cluster, "time": at, "record": r.Proof.Leaf, "coordinators": names},
		"ok: node %s withdrew from federation %s at %s by its own clock\n"+
			"that is record %d of a log that a majority of these coordinators signed: %s", w.Node,
		w.Cluster, at, r.Proof.Leaf, strings.Join(names, ", "))
}
