package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"choir.example/privacy/audit"
	"choir.example/simulate/recount"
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
		return fmt.Errorf("keep audit log: %w", err)
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, "run.bundle"), d.bundle, 0o600),
		os.WriteFile(filepath.Join(dir, "root.fingerprint"), []byte(d.f.Fingerprint()+"\n"), 0o600))
}

// recount checks from the nodes' receipts that each update was counted once.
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
			"the leader was not killed: the right moment never came")
		return nil
	}
	d.result.Failover.Round, d.result.Failover.Seconds, d.result.Failover.Victim = round,
		took.Seconds(), d.kill.Victim()
	return nil
}

// receiptTimeout is how long a node may take to get the receipt of a counted update.
const receiptTimeout = 10 * time.Second

// awaitRecount recounts once all nodes have the receipts of their counted updates. The last ones
// arrive after the job is finished. A receipt that does not arrive in time is missing in the tally.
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

// maxHistogramError is the largest allowed difference between the exact first figure and the one
// from sums: for the AUC, which follows from histograms of scores.
const maxHistogramError = 0.0005

// checkResult adds everything wrong to the result's Problems.
func (d *demo) checkResult() {
	if t := d.tally; !t.OK() || t.Receipts != t.Counted || t.Counted == 0 {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("%d receipts, %d counted, %d lost, %d twice", t.Receipts, t.Counted, t.Lost,
				t.Twice))
	}
	if d.result.HistogramGap > maxHistogramError {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("%s, want at most %v", d.result.SumsGap(), maxHistogramError))
	}
	if d.result.Rounds != d.cfg.Rounds {
		d.result.Problems = append(d.result.Problems,
			fmt.Sprintf("%d of %d rounds committed", d.result.Rounds, d.cfg.Rounds))
	}
}

// writeReport writes the page.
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
