// Package demo implements choir demo, an end-to-end demonstration on built-in data. Run starts a
// federation, trains a model, kills the leading coordinator, publishes the model, requests a
// prediction, verifies the audit log and writes an HTML report. Descriptions lists the available
// demos.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"choir.example/coordinator"
	"choir.example/internal/basket"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/recount"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// DemoConfig configures the demo.
type DemoConfig struct {
	Name         string // name of a demo in Descriptions; the default is "purchase"
	Dir          string // directory for all of the demo's files
	Report       string // path of the HTML report
	Coordinators int
	Nodes        int
	Rounds       uint64
	Seed         uint64
	Epsilon      float64 // differential privacy epsilon; 0 disables privacy
	// Masked enables secure aggregation. If Kill is also set, the leader is killed just before it
	// unmasks the sum of the updates.
	Masked   bool
	Kill     bool // kill the leader halfway through the training
	Log      *slog.Logger
	Progress func(DemoProgress)
}

// DemoProgress reports the progress of a running demo.
type DemoProgress struct {
	Stage string // short description of the current stage
	Round uint64 // number of completed training rounds
	Of    uint64 // total number of training rounds
	// AUC is the AUC of the most recently evaluated model. It lags behind training, because each
	// round evaluates the model that it starts from.
	AUC float64
	// The After field is the number of training rounds that the evaluated model has completed. The
	// AUC and Best fields describe that model. The value is 0 if the model is untrained, or if no
	// model has been evaluated yet.
	After uint64
	Best  Figure // primary metric of the evaluated model, such as the AUC
}

// Run runs the demo. It returns an error if the demo cannot be completed. Failed checks are not
// errors; they are listed in the result's Problems.
func Run(ctx context.Context, cfg DemoConfig) (*DemoResult, error) {
	d, err := newDemo(cfg)
	if err != nil {
		return nil, err
	}
	return d.run(ctx)
}

func (d *demo) run(ctx context.Context) (_ *DemoResult, err error) {
	start := time.Now()
	d.progress("setting up the federation: certificates, tokens, encrypted stores")
	if d.f, err = federation.Start(ctx, d.federation()); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.f.Close()) }()
	for _, step := range []func(context.Context) error{d.trainAll, d.evaluateVariants, d.audit,
		d.recount,
		d.predict, d.trainWithoutPrivacy} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	d.checkResult()
	d.result.Seconds = time.Since(start).Seconds()
	return d.result, d.writeReport()
}

// demo is a running demo.
type demo struct {
	cfg         DemoConfig
	description *Description
	schema      *schemas.Schema
	parts       []datasets.Parts
	writeCSV    func(io.Writer, []schemas.Row) error
	spec        *choirv1.JobSpec
	// the same job without differential privacy or secure aggregation, for comparison
	unprotectedSpec *choirv1.JobSpec
	net             *federation.Network
	kill            *federation.LeaderKill // nil if no leader is to be killed
	f               *federation.Federation
	result          *DemoResult
	bundle          []byte
	collector       recount.Collector
	tally           recount.Tally
	lastWarning     federation.LastWarning

	mu      sync.Mutex       // guards the fields below
	sent    map[uint64]int64 // cumulative bytes sent by all nodes at the end of each round
	adopted chan string      // receives a node's name when the node starts serving the release
	done    DemoProgress

	// received is signalled when a node gets a receipt for its update. Its capacity is 1.
	received chan struct{}
}

func newDemo(cfg DemoConfig) (*demo, error) {
	about, err := Find(cfg.Name)
	if err != nil {
		return nil, err
	}
	from, err := about.read()
	if err != nil {
		return nil, err
	}
	d := &demo{
		cfg: cfg, description: about, schema: from.schema, writeCSV: from.writeCSV,
		net: federation.NewNetwork(), sent: map[uint64]int64{},
		adopted:         make(chan string, cfg.Nodes),
		received:        make(chan struct{}, 1),
		spec:            about.job(from.schema, cfg.Nodes, cfg.Rounds, cfg.Seed),
		unprotectedSpec: about.job(from.schema, cfg.Nodes, cfg.Rounds, cfg.Seed),
		result: &DemoResult{Seed: cfg.Seed, Coordinators: cfg.Coordinators, Nodes: cfg.Nodes,
			Report: cfg.Report, About: about, names: from.names},
	}
	d.cfg.Log = d.lastWarning.Watch(cfg.Log)
	split := datasets.Split
	if from.schema.Problem().UsesLog() {
		// As in a job file, one round means two, because the first counts no pairs.
		d.cfg.Rounds = max(cfg.Rounds, basket.Rounds)
		split, d.spec.Rounds = splitByDate, d.cfg.Rounds
	}
	for _, p := range partition.Rows(from.rows, from.owners, cfg.Nodes, cfg.Seed) {
		d.parts = append(d.parts, split(from.schema, p, cfg.Seed))
	}
	if cfg.Kill {
		d.kill = federation.NewLeaderKill(d.spec.Name, max(1, cfg.Rounds/2), d.net, time.Now)
	}
	if cfg.Epsilon != 0 {
		err = d.enablePrivacy()
	}
	if err == nil && cfg.Masked {
		err = d.enableMasks()
	}
	return d, err
}

func (d *demo) federation() federation.FederationConfig {
	cfg := federation.FederationConfig{
		Dir: d.cfg.Dir, Cluster: "demo", Coordinators: d.cfg.Coordinators, Schema: d.schema,
		Parts: d.parts, WriteCSV: d.writeCSV, Serve: true, Log: d.cfg.Log, Network: d.net,
		Node: d.observe, NoiseSeed: &d.cfg.Seed,
	}
	if d.kill != nil {
		cfg.Coordinator = d.kill.Observer()
	}
	ofKill := cfg.Coordinator.RoundClosed
	cfg.Coordinator.RoundClosed = func(name string, e coordinator.RoundEvent) {
		d.onRoundClosed(e)
		if ofKill != nil {
			ofKill(name, e)
		}
	}
	return cfg
}

// onRoundClosed records how many bytes the nodes have sent by the end of a round. If several
// coordinators report the same round, only the first report is used.
func (d *demo) onRoundClosed(e coordinator.RoundEvent) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.sent[e.Round]; known {
		return
	}
	for i := range d.cfg.Nodes {
		d.sent[e.Round] += d.net.Sent(federation.NodeName(i))
	}
}

// observe returns an observer that collects a node's receipts and the payloads that they confirm.
func (d *demo) observe(name string) node.Observer {
	o := node.Observer{
		Holding: d.collector.Holding,
		Receipt: d.hold,
		Released: func(string, uint64, string) {
			select {
			case d.adopted <- name:
			default: // Do not block. If the channel is full, enough nodes have been reported.
			}
		},
	}
	if d.kill != nil {
		o.Step = d.kill.Step
		o.Sending = func(job string, round uint64, attempt uint32, _ []byte) {
			d.kill.Sending(name, job, round, attempt)
		}
	}
	return o
}

func (d *demo) hold(r audit.Receipt, payload []byte) {
	d.collector.Receipt(r, payload)
	select {
	case d.received <- struct{}{}:
	default: // Do not block. The channel already holds a signal that a receipt has arrived.
	}
}

func (d *demo) progress(stage string) {
	d.mu.Lock()
	d.done.Stage, d.done.Of = stage, d.cfg.Rounds
	p := d.done
	d.mu.Unlock()
	if d.cfg.Progress != nil {
		d.cfg.Progress(p)
	}
}

// train submits the job and waits until it finishes.
func (d *demo) train(ctx context.Context) error {
	if d.kill != nil {
		d.kill.Attach(d.f)
	}
	d.collector.Job(d.spec)
	if _, err := d.f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: d.spec}); err != nil {
		return fmt.Errorf("submit job: %w", err)
	}
	stuck := time.AfterFunc(stallTimeout, d.reportStall)
	defer stuck.Stop()
	s, err := d.f.WaitJob(ctx, d.spec.Name, func(s *choirv1.JobStatus) {
		stuck.Reset(stallTimeout)
		d.reportProgress(s)
	})
	if err != nil {
		return err
	}
	if s.State != "finished" || s.Held > 0 {
		return fmt.Errorf("job %s %s: %s", s.Name, s.State, reasonpb.Of(s).Cause())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range s.Rounds {
		if r.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN || r.State != "closed" {
			continue
		}
		// A round evaluates the model that it starts from, so its metrics belong to the previous
		// round.
		d.addCurvePoint(r.Round-1, r.Evaluation)
		d.result.Sent = append(d.result.Sent, SentPoint{Round: r.Round, Updates: int(r.Accepted),
			Bytes: d.sent[r.Round] - d.sent[r.Round-1]})
		d.result.Model.Digest = fmt.Sprintf("%x", r.Model)
		d.result.Masks = masksOf(r.Masking)
	}
	d.result.Rounds = s.Round
	d.result.Model.Name, d.result.Model.Version = d.spec.Model, s.Release
	return nil
}

// addCurvePoint adds a point to the learning curve with the metrics published for the model after
// the given number of rounds. It does nothing if none were published.
func (d *demo) addCurvePoint(after uint64, e *choirv1.EvaluationSum) {
	if e.GetExamples() > 0 && d.result.Privacy == nil {
		d.result.Learning = append(d.result.Learning, Learnt{after, publishedMetrics(e)})
	}
}

// publishedMetrics returns the metrics that coordinators published in an evaluation.
func publishedMetrics(e *choirv1.EvaluationSum) (all []Figure) {
	for _, f := range e.GetFigures() {
		all = append(all, Figure{Key: f.Key, Title: f.Title, Value: float64(f.Millionths) / 1e6})
	}
	return all
}

// stallTimeout is how long the job may make no progress before the demo shows the last logged
// warning.
const stallTimeout = 10 * time.Second

// reportStall reports that the job is making no progress, with the last logged warning as a
// possible cause.
func (d *demo) reportStall() {
	stage := fmt.Sprintf("no progress for %v", stallTimeout)
	if w := d.lastWarning.Text(); w != "" {
		stage += ", last warning: " + w
	}
	d.progress(stage)
}

// reportProgress reports progress when the job's state changes.
func (d *demo) reportProgress(s *choirv1.JobStatus) {
	stage := "collecting statistics"
	d.mu.Lock()
	if n := len(s.Rounds); n > 0 {
		switch r := s.Rounds[n-1]; {
		case r.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE:
			stage = "evaluating the variants"
		case s.Round == d.cfg.Rounds:
			stage = "distilling and quantising"
			if d.schema.Problem().UsesLog() {
				stage = "preparing the release"
			}
		case s.Round > 0 || r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN:
			stage = "training"
		}
	}
	if d.kill != nil && d.kill.Victim() != "" {
		if _, _, over := d.kill.Failover(); !over {
			stage = "leader " + d.kill.Victim() + " was killed; electing a new leader"
		}
	}
	unchanged := d.done.Stage == stage && d.done.Round == s.Round
	d.done.Round = s.Round
	for _, r := range s.Rounds {
		if all := publishedMetrics(r.Evaluation); len(all) > 0 {
			d.done.Best, d.done.AUC, d.done.After = all[0], findMetric(all, "auc"), r.Round-1
		}
	}
	d.mu.Unlock()
	if !unchanged {
		d.progress(stage)
	}
}

// trainAll trains the federated model and, concurrently, the local and pooled models. The local and
// pooled training uses the CPU while the federation waits for disk writes and leader elections.
func (d *demo) trainAll(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.baselines(ctx) })
	g.Go(func() error {
		err := d.train(ctx)
		if err == nil {
			d.progress("training the local and pooled models for comparison")
		}
		return err
	})
	return g.Wait()
}

const pooledName = "all rows (pooled)"

// baselines trains the local models and the pooled model, and adds their metrics to the result.
func (d *demo) baselines(ctx context.Context) error {
	if d.schema.Problem().UsesLog() {
		d.result.Trained = d.basketBaselines()
		return nil
	}
	local, central, err := d.description.baselines(ctx, d.unprotectedSpec, d.schema, d.parts)
	if err != nil {
		return err
	}
	local.Key, local.Name = "local_mean", d.result.Alone()
	central.Key, central.Name = "central", pooledName
	d.result.Trained = append(d.result.Trained, local, central)
	return nil
}
