package auditcmd

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/auditreport"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
)

// verifyCommand is `choir audit verify`.
type verifyCommand struct {
	Bundle string   `arg:"" help:"The bundle file, or the receipt of choir node leave." type:"path"`
	Root   string   `help:"Fingerprint of the federation's root: 64 hex digits. Without it the command only checks that the bundle agrees with itself." placeholder:"FINGERPRINT"`
	Since  []string `help:"An older bundle, or a file from choir node head: check that this bundle extends it. Repeat it to compare several." placeholder:"OLD" type:"path" sep:"none"`
	Output string   `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
}

// Help is the text of `choir audit verify --help`.
func (verifyCommand) Help() string {
	return `Checks the certificates up to the root, the Merkle tree, the signatures of a majority of the
coordinators, and that the counts of each closed round follow from its accepted batches.
It exits 0 only if all checks pass under the given root. It does not recompute sums or models,
because a bundle does not contain them.

Certificates are judged at the log's last date, so a bundle outlasts them. That date is the
signers' claim. --since compares the log with a head that was kept elsewhere: the log extends it,
or a restore that the root signed explains the difference, or the command fails, as for a fork.
With the heads of several nodes it shows whether they saw one history.

Example: choir audit verify run.bundle --root $(cat root.fingerprint) --since last-year.bundle`
}

// Run verifies the bundle.
func (c *verifyCommand) Run(t *cli.Terminal) error {
	root := strings.ToLower(strings.TrimSpace(c.Root))
	if b, err := hex.DecodeString(root); err != nil || len(b) != 32 && c.Root != "" {
		return usererr.Usage(fmt.Sprintf("--root is %q, want a fingerprint of 64 hex digits", c.Root),
			"context.yaml has it as root, and choir audit export prints it")
	}
	if file, ok := readReceipt(c.Bundle); ok {
		return c.verifyReceipt(t, file, root)
	}
	r, err := c.verify(root)
	if err != nil {
		return usererr.WithHint(fmt.Errorf("read bundle: %w", err), "choir audit export FILE writes one")
	}
	since, failed, err := c.compareHeads(&r)
	if err != nil {
		return err
	}
	if c.Output == "json" {
		err = c.printJSON(t, r, since)
	} else {
		err = c.printTable(t, r)
	}
	switch {
	case err != nil || r.OK:
		return err
	case r.Self:
		return usererr.WithHint(fmt.Errorf("self-consistent only: the bundle agrees with itself, but "+
			"nothing shows which federation it is from"), "give the root's fingerprint with --root")
	case failed[audit.VerdictFork] != "":
		return usererr.WithHint(
			fmt.Errorf("%s and %s show a fork of the audit log", c.Bundle, failed[audit.VerdictFork]),
			"keep both files: they prove that coordinators signed two histories")
	case failed[audit.VerdictBehind] != "":
		return usererr.WithHint(fmt.Errorf("%s does not extend %s", c.Bundle,
			failed[audit.VerdictBehind]),
			"give the older file to --since; if a fresh export fails too, records were dropped")
	}
	hint := "do not rely on this bundle: export it again, and compare the root's fingerprint with " +
		"one from another source"
	if r.Newer {
		hint = client.NewerLogHint
	}
	return usererr.WithHint(
		fmt.Errorf("%s does not verify: %s", c.Bundle, client.FailedChecks(r)), hint)
}

func (c *verifyCommand) verify(root string) (audit.Report, error) {
	file, err := os.Open(c.Bundle)
	if err != nil {
		return audit.Report{}, err
	}
	defer file.Close()
	return audit.VerifyFile(file, root, clock.Now())
}

// compareHeads adds a check for each head in the files of --since, if the bundle itself has passed.
// failed names a file for each verdict that fails.
func (c *verifyCommand) compareHeads(
	r *audit.Report,
) (all []audit.Comparison, failed map[string]string, _ error) {
	if len(c.Since) == 0 || !r.OK && !r.Self {
		return nil, nil, nil
	}
	bundle, err := os.ReadFile(c.Bundle)
	if err != nil {
		return nil, nil, fmt.Errorf("read bundle: %w", err)
	}
	failed = map[string]string{}
	for _, path := range c.Since {
		comparisons, err := compareWith(bundle, path)
		if err != nil {
			return nil, nil, err
		}
		for _, x := range comparisons {
			if len(c.Since) > 1 {
				x.Detail += " (" + path + ")"
			}
			all = append(all, x)
			if !x.OK() {
				failed[x.Verdict] = path
			}
			r.Checks = append(r.Checks, audit.Check{Name: "since", OK: x.OK(), Detail: x.Detail})
			r.OK, r.Self = r.OK && x.OK(), r.Self && x.OK()
		}
	}
	return all, failed, nil
}

func compareWith(bundle []byte, path string) (all []audit.Comparison, _ error) {
	older, err := os.ReadFile(path)
	if err == nil {
		all, err = audit.Since(bundle, older)
	}
	if err != nil {
		return nil, usererr.WithHint(fmt.Errorf("compare with %s: %w", path, err),
			"--since takes a file of this federation, from choir audit export or choir node head")
	}
	return all, nil
}

func (c *verifyCommand) printTable(t *cli.Terminal, r audit.Report) error {
	for _, check := range r.Checks {
		word := "ok"
		if !check.OK {
			word = "FAILED"
		}
		fmt.Fprintf(t.Out, "%-7s %s: %s\n", word, check.Name, check.Detail)
	}
	for _, key := range r.Officers {
		fmt.Fprintf(t.Out, "officer's key %s\n", key)
	}
	if highest := view.DescribeMaxSpending(view.SpendingOfReport(r), r.Delta); highest != "" {
		fmt.Fprintln(t.Out, highest)
	}
	_, err := fmt.Fprintf(t.Out, "%d records, %d closed rounds\n", r.Records, r.Rounds)
	return err
}

func (c *verifyCommand) printJSON(t *cli.Terminal, r audit.Report, since []audit.Comparison) error {
	type check struct {
		Name   string `json:"name"`
		OK     bool   `json:"ok"`
		Detail string `json:"detail"`
	}
	checks := []check{}
	for _, x := range r.Checks {
		checks = append(checks, check(x))
	}
	roots, officers := append([]audit.RootReport{}, r.Roots...), append([]string{}, r.Officers...)
	out := map[string]any{
		"ok": r.OK, "self_consistent_only": r.Self, "cluster": r.Cluster, "records": r.Records,
		"rounds": r.Rounds, "checks": checks,
		"roots": roots, "officers": officers,
		"spending": view.SpendingOfReport(r), "delta": r.Delta,
	}
	if !r.AsOf.IsZero() {
		out["as_of"], out["as_of_basis"] = r.AsOf.Format(time.DateOnly), auditreport.SignersClaim
	}
	if since != nil {
		out["since"] = since
	}
	return json.NewEncoder(t.Out).Encode(out)
}
