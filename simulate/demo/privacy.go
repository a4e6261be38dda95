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

// Privacy says what differential privacy cost in a demo.
type Privacy struct {
	Epsilon     float64 `json:"epsilon"`
	Delta       float64 `json:"delta"`
	Unprotected float64 `json:"auc_unprotected"` // of the same federation and seed without privacy
	// the float32 model's mean answer over the mean label, on the held-out rows
	MeanRatio float64 `json:"mean_ratio"`
}

// enablePrivacy makes the demo's job private.
func (d *demo) enablePrivacy() error {
	if d.description != descriptions[0] {
		return fmt.Errorf("only the demo %s has settings for an epsilon", descriptions[0].Name)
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
	d.spec.Protocol = jobspec.Needs(s)
	relaxStudentGate(d.spec)
	d.result.Privacy = &Privacy{Epsilon: s.Privacy.Epsilon, Delta: s.Privacy.Delta}
	return nil
}

// trainWithoutPrivacy trains a private demo's federation once more, without privacy.
func (d *demo) trainWithoutPrivacy(ctx context.Context) (err error) {
	if d.result.Privacy == nil {
		return nil
	}
	d.progress("training the same federation without privacy")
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
	other.result.fillLegacyFields()
	d.result.Privacy.Unprotected = other.result.Metrics.Federated.AUC
	return err
}

// PrivacyLine says what privacy cost, what it hides, and how well the model is calibrated. It is
// empty if the demo was not private.
func (r *DemoResult) PrivacyLine() string {
	p, auc, alone := r.Privacy, r.Metrics.Federated.AUC, r.Metrics.LocalMean.AUC
	if p == nil {
		return ""
	}
	line := fmt.Sprintf("epsilon %v (delta %v) costs %s of AUC (%s without) and hides one "+
		"session of one region, not a visitor nor a region", p.Epsilon, p.Delta,
		format.Metric(p.Unprotected-auc), format.Metric(p.Unprotected))
	if alone >= auc {
		line += fmt.Sprintf("; staying alone would have been as good (%s)", format.Metric(alone))
	}
	return line + fmt.Sprintf("; %s %s", eval.MeanRatioTitle, format.Metric(p.MeanRatio))
}
