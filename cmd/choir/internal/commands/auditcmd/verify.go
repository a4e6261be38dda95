package auditcmd

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/auditreport"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/view"
	"choir.example/internal/usererr"
	"choir.example/privacy/audit"
)

// verifyCommand implements `choir audit verify`.
type verifyCommand struct {
	Bundle string   `arg:"" help:"An audit bundle, or a receipt from choir node leave." type:"path"`
	Root   string   `help:"Fingerprint of the federation's root certificate: 64 hex digits. Without it, the command checks only that the bundle is self-consistent." placeholder:"FINGERPRINT"`
	Since  []string `help:"An older bundle, or a file from choir node head. The command checks that the log being verified extends this older log. Can be repeated." placeholder:"OLD" type:"path" sep:"none"`
	Output string   `short:"o" help:"Output format: ${enum}." enum:"table,json" default:"table"`
}

// Help returns the detailed text for --help.
func (verifyCommand) Help() string {
	return `Checks the certificate chains, the Merkle tree, the signatures of a majority of the coordinators,
and that the counts of each closed round match its accepted batches. The exit code is 0 only if all
checks pass with the given root fingerprint. Sums and models are not recomputed, because a bundle
does not contain them.

Certificates are validated as of the last date in the log, so a bundle still verifies after they
expire. That date is only a claim by the signers.

--since compares the log with a log head that was stored elsewhere. The check passes if the log
extends that head, or if a restore signed with the root key explains the difference. Otherwise, for
example after a fork, the command fails. Pass the heads of several nodes to check that they all saw
the same history.

Example: choir audit verify run.bundle --root $(cat root.fingerprint) --since last-year.bundle`
}

// Run verifies the bundle.
func (c *verifyCommand) Run(t *cli.Terminal) error {
	root := strings.ToLower(strings.TrimSpace(c.Root))
	if b, err := hex.DecodeString(root); err != nil || len(b) != 32 && c.Root != "" {
		return usererr.Usage(fmt.Sprintf("--root is %q; expected a fingerprint of 64 hex digits", c.Root),
			"use the value of root in context.yaml, which choir audit export also prints")
	}
	if file, ok := readReceipt(c.Bundle); ok {
		return c.verifyReceipt(t, file, root)
	}
	r, err := c.verify(root)
	if err != nil {
		return usererr.WithHint(fmt.Errorf("read bundle: %w", err),
			"create a bundle with choir audit export FILE")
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
		return usererr.WithHint(fmt.Errorf("self-consistent only: the bundle passed its internal "+
			"checks, but its origin was not verified"), "pass the root fingerprint with --root")
	case failed[audit.VerdictFork] != "":
		return usererr.WithHint(
			fmt.Errorf("%s and %s show a fork of the audit log", c.Bundle, failed[audit.VerdictFork]),
			"keep both files: they prove that coordinators signed two conflicting histories")
	case failed[audit.VerdictBehind] != "":
		return usererr.WithHint(fmt.Errorf("the log in %s does not extend the log in %s", c.Bundle,
			failed[audit.VerdictBehind]),
			"pass the older of the two files to --since; if a fresh export also fails this check, records "+
				"were removed from the log")
	}
	hint := "do not trust this bundle: export it again, and check the root fingerprint against an " +
		"independent source"
	if r.Newer {
		hint = client.NewerLogHint
	}
	return usererr.WithHint(
		fmt.Errorf("%s failed verification: %s", c.Bundle, client.FailedChecks(r)), hint)
}

func (c *verifyCommand) verify(root string) (audit.Report, error) {
	file, err := os.Open(c.Bundle)
	if err != nil {
		return audit.Report{}, err
	}
	defer file.Close()
	// Some file systems would report only that seeking is an invalid argument.
	if info, err := file.Stat(); err == nil && info.IsDir() {
		return audit.Report{}, fmt.Errorf("%s is a directory", c.Bundle)
	}
	return audit.VerifyFile(file, root, clock.Now())
}

// compareHeads compares the bundle with each log head in the --since files, and adds the results to
// the report. It does nothing if the bundle itself failed verification. The result `failed` maps
// each kind of failure that was found, such as a fork, to the path of one affected file.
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
			"--since requires a file from this federation; create one with choir audit export or choir "+
				"node head")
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
	return cli.PrintJSON(t.Out, out)
}
