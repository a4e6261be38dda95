package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"choir.example/internal/recount"
	"choir.example/privacy/audit"
)

// audit exports the audit log and verifies it offline.
func (d *demo) audit(ctx context.Context) (err error) {
	d.progress("exporting and verifying the audit log")
	if d.bundle, err = d.f.Bundle(ctx); err != nil {
		return fmt.Errorf("export audit log: %w", err)
	}
	report := d.f.Verify(d.bundle)
	d.result.Audit = DemoAudit{Records: report.Records, Verified: report.OK}
	for _, c := range report.Checks {
		if !c.OK {
			d.result.Problems = append(d.result.Problems, "audit: "+c.Name+": "+c.Detail)
		}
	}
	dir := filepath.Join(d.cfg.Dir, "audit")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("save audit log: %w", err)
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "run.bundle"), d.bundle, 0o600),
		os.WriteFile(filepath.Join(dir, "root.fingerprint"), []byte(d.f.Fingerprint()+"\n"), 0o600))
}

// recount uses the nodes' receipts to check that each update was counted exactly once.
func (d *demo) recount(ctx context.Context) error {
	d.progress("recounting the nodes' receipts")
	b, err := audit.DecodeBundle(d.bundle)
	if err != nil {
		return err
	}
	records, err := b.Decoded()
	if err != nil {
		return err
	}
	d.tally = d.awaitRecount(ctx, records)
	for _, p := range d.tally.Problems {
		d.result.Problems = append(d.result.Problems, "recount: "+p)
	}
	d.result.Failover = DemoFailover{Receipts: d.tally.Receipts, Counted: d.tally.Counted,
		Lost: d.tally.Lost, Twice: d.tally.Twice}
	if d.kill == nil {
		return nil
	}
	round, took, ok := d.kill.Failover()
	if !ok {
		d.result.Problems = append(d.result.Problems,
			"failover was not tested: the leader was not killed, because no round reached the stage "+
				"chosen for the test")
		return nil
	}
	d.result.Failover.Round, d.result.Failover.Seconds, d.result.Failover.Victim = round,
		took.Seconds(), d.kill.Victim()
	return nil
}

// receiptTimeout is how long a node may take to get the receipt of a counted update.
const receiptTimeout = 10 * time.Second

// awaitRecount compares the nodes' receipts with the audit log. The last receipts arrive after the
// job has finished, so it first waits until every update in the log has a receipt. After
// receiptTimeout, it stops waiting and compares the receipts that have arrived.
func (d *demo) awaitRecount(ctx context.Context, records []audit.Record) recount.Tally {
	late := time.NewTimer(receiptTimeout)
	defer late.Stop()
	for {
		tally := d.collector.Recount(records)
		if tally.Receipts >= tally.Counted {
			return tally
		}
		select {
		case <-d.received:
		case <-late.C:
			return tally
		case <-ctx.Done():
			return tally
		}
	}
}

// maxHistogramError is the largest allowed difference between the exact value of the primary metric
// and the value computed from the nodes' summed evaluations. The two values differ for the AUC,
// which is approximated from score histograms.
const maxHistogramError = 0.0005

// checkResult runs the demo's final checks and adds each failure to the result's Problems.
func (d *demo) checkResult() {
	if t := d.tally; !t.OK() || t.Receipts != t.Counted || t.Counted == 0 {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("the nodes' receipts do not match the counted updates: %d receipts, %d counted, "+
				"%d lost, %d counted twice",
				t.Receipts, t.Counted, t.Lost,
				t.Twice))
	}
	if d.result.HistogramGap > maxHistogramError {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("%s; expected at most %v", d.result.SumsGap(), maxHistogramError))
	}
	if d.result.Rounds != d.cfg.Rounds {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("only %d of %d rounds were committed", d.result.Rounds, d.cfg.Rounds))
	}
}

// writeReport writes the HTML report to cfg.Report.
func (d *demo) writeReport() error {
	var page bytes.Buffer
	if err := WriteReport(&page, d.result); err != nil {
		return err
	}
	if err := os.WriteFile(d.cfg.Report, page.Bytes(), 0o600); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}
