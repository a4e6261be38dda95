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

// readReceipt reads the file at path and reports whether it is a withdrawal receipt from choir node
// leave. It reads only regular files, because the caller could not read a pipe a second time.
func readReceipt(path string) (file []byte, ok bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil, false
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	// A read error is ignored here, because the incomplete receipt fails to decode later.
	file, _ = io.ReadAll(io.LimitReader(f, 1<<20))
	return file, strings.HasPrefix(string(file), audit.WithdrawalMagic)
}

// verifyReceipt implements `choir audit verify` for a withdrawal receipt.
func (c *verifyCommand) verifyReceipt(t *cli.Terminal, file []byte, root string) error {
	if root == "" {
		return usererr.WithHint(errors.New("cannot verify which federation issued the receipt"),
			"pass the root fingerprint with --root")
	}
	var w *audit.Withdrawn
	r, err := audit.DecodeWithdrawalReceipt(file)
	if err == nil {
		w, err = r.Verify(root)
	}
	if err != nil {
		return usererr.WithHint(fmt.Errorf("%s failed verification: %w", c.Bundle, err),
			"pass --root the root fingerprint that the federation had when the node left")
	}
	var names []string
	for _, one := range r.Coordinators {
		names = append(names, one.Name)
	}
	at := time.UnixMilli(w.TimeMS).UTC().Format(time.RFC3339)
	return cli.OutputFlag{Output: c.Output}.PrintResult(t, t.Out, map[string]any{"ok": true,
		"node":    w.Node,
		"cluster": w.Cluster, "time": at, "record": r.Proof.Leaf, "coordinators": names},
		"ok: node %s withdrew from federation %s at %s, according to the node's clock\nthe withdrawal "+
			"is record %d of a log signed by a majority of these coordinators: %s", w.Node,
		w.Cluster, at, r.Proof.Leaf, strings.Join(names, ", "))
}
