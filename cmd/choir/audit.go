package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/privacy/audit"
)

// auditCommand is `choir audit`.
type auditCommand struct {
	Rounds auditRounds   `cmd:"" help:"List the rounds in the audit log."`
	Show   auditShow     `cmd:"" help:"Show the records of a round."`
	Export auditExport   `cmd:"" help:"Write the audit log to a bundle."`
	Report auditReport   `cmd:"" help:"Write a page about jobs, approvals and privacy spent in a period."`
	Verify verifyCommand `cmd:"" help:"Check a bundle offline, trusting nothing but the root's fingerprint."`
}

// verifyCommand is `choir audit verify`.
type verifyCommand struct {
	Bundle string `arg:"" help:"The bundle file." type:"path"`
	Root   string `help:"Fingerprint of the federation's root: 64 hex digits. Without it the command only checks that the bundle agrees with itself." placeholder:"FINGERPRINT"`
	Output string `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
}

// Help is the text of `choir audit verify --help`.
func (verifyCommand) Help() string {
	return `Checks the certificates up to the root, the Merkle tree, the signatures of a majority of the
coordinators, and that the counts of each closed round follow from its accepted batches.
Certificates must be valid now. It exits 0 only if all checks pass under the given root. It does
not recompute sums or models, because a bundle does not contain them.

Example: choir audit verify run.bundle --root $(cat root.fingerprint)`
}

// Run verifies the bundle.
func (c *verifyCommand) Run(t *cli.Terminal) error {
	root := strings.ToLower(strings.TrimSpace(c.Root))
	if b, err := hex.DecodeString(root); err != nil || len(b) != 32 && c.Root != "" {
		return cli.Usage(fmt.Sprintf("--root is %q, want a fingerprint of 64 hex digits", c.Root),
			"context.yaml has it as root, and choir audit export prints it")
	}
	r, err := c.verify(root)
	if err != nil {
		return cli.WithHint(fmt.Errorf("read bundle: %w", err), "choir audit export FILE writes one")
	}
	if c.Output == "json" {
		err = c.json(t, r)
	} else {
		err = c.table(t, r)
	}
	switch {
	case err != nil || r.OK:
		return err
	case r.Self:
		return cli.WithHint(fmt.Errorf("self-consistent only: the bundle agrees with itself, but nothing shows which federation it is from"), "give the root's fingerprint with --root")
	}
	return cli.WithHint(fmt.Errorf("%s does not verify: %s", c.Bundle, failures(r)),
		"do not rely on this bundle: export it again, and compare the root's fingerprint with one from another source")
}

func (c *verifyCommand) verify(root string) (audit.Report, error) {
	file, err := os.Open(c.Bundle)
	if err != nil {
		return audit.Report{}, err
	}
	defer file.Close()
	return audit.VerifyFile(file, root, clock.Now())
}

// failures names the checks that failed.
func failures(r audit.Report) string {
	var names []string
	for _, c := range r.Checks {
		if !c.OK {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

func (c *verifyCommand) table(t *cli.Terminal, r audit.Report) error {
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
	if most := describeMost(spendingOfReport(r), r.Delta); most != "" {
		fmt.Fprintln(t.Out, most)
	}
	_, err := fmt.Fprintf(t.Out, "%d records, %d closed rounds\n", r.Records, r.Rounds)
	return err
}

func (c *verifyCommand) json(t *cli.Terminal, r audit.Report) error {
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
	return json.NewEncoder(t.Out).Encode(map[string]any{
		"ok": r.OK, "self_consistent_only": r.Self, "cluster": r.Cluster, "records": r.Records,
		"rounds": r.Rounds, "checks": checks,
		"roots": roots, "officers": officers,
		"spending": spendingOfReport(r), "delta": r.Delta,
	})
}
