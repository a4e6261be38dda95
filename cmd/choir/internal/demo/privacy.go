package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/fedavg"
	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/present/format"
	"choir.example/simulate/federation"
)

// Privacy holds a demo's differential privacy parameters and their effect on model quality.
type Privacy struct {
	Epsilon float64 `json:"epsilon"`
	Delta   float64 `json:"delta"`
	// Unprotected is the AUC that the same nodes reach with the same seed, but without differential
	// privacy.
	Unprotected float64 `json:"auc_unprotected"`
	// MeanRatio is the float32 model's mean prediction divided by the mean label, on the held-out
	// rows.
	MeanRatio float64 `json:"mean_ratio"`
}

// enablePrivacy enables differential privacy in the demo's job.
func (d *demo) enablePrivacy() error {
	if d.description != descriptions[0] {
		return fmt.Errorf("only the %s demo supports differential privacy", descriptions[0].Name)
	}
	s, err := jobspec.Settings(d.unprotectedSpec)
	if err != nil {
		return err
	}
	s.Privacy, err = protect.Plan(
		fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: d.cfg.Epsilon}, int(d.cfg.Rounds))
	if err != nil {
		return err
	}
	s.Local = fedavg.LocalSettings{}
	d.spec = federation.Job(d.unprotectedSpec.Name, d.schema, s, d.cfg.Nodes, d.cfg.Rounds, d.cfg.Seed)
	d.spec.Protocol = max(d.spec.Protocol, jobspec.Needs(s))
	relaxStudentGate(d.spec)
	d.result.Privacy = &Privacy{Epsilon: s.Privacy.Epsilon, Delta: s.Privacy.Delta}
	return nil
}

// trainWithoutPrivacy repeats a private demo's training without differential privacy, for
// comparison.
func (d *demo) trainWithoutPrivacy(ctx context.Context) (err error) {
	if d.result.Privacy == nil {
		return nil
	}
	d.progress("training again without differential privacy for comparison")
	other, err := newDemo(DemoConfig{Dir: filepath.Join(d.cfg.Dir, "unprotected"), Coordinators: 1,
		Nodes: d.cfg.Nodes, Rounds: d.cfg.Rounds, Seed: d.cfg.Seed, Log: d.cfg.Log})
	if err != nil {
		return err
	}
	if other.f, err = federation.Start(ctx, other.federation()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.f.Close(), os.RemoveAll(other.cfg.Dir)) }()
	if err := other.train(ctx); err != nil {
		return err
	}
	err = other.evaluateVariants(ctx)
	d.result.Privacy.Unprotected = other.result.auc("federated")
	return err
}

// PrivacyLine describes how much differential privacy lowered the AUC, what the privacy guarantee
// covers, and how well the model is calibrated. It returns "" if the demo was not private.
func (r *DemoResult) PrivacyLine() string {
	p := r.Privacy
	if p == nil {
		return ""
	}
	auc, alone := r.auc("federated"), r.auc("local_mean")
	line := fmt.Sprintf("epsilon %v (delta %v) lowers the AUC by %s (from %s without privacy) and "+
		"protects a single session in one region, not a whole visitor or region", p.Epsilon, p.Delta,
		format.Metric(p.Unprotected-auc), format.Metric(p.Unprotected))
	if alone >= auc {
		line += fmt.Sprintf("; local training would have been at least as good (%s)",
			format.Metric(alone))
	}
	return line + fmt.Sprintf("; %s %s", eval.MeanRatioTitle, format.Metric(p.MeanRatio))
}
