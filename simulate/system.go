package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/rpc"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maxBatch is the maximum number of updates that an experiment's coordinators commit together.
const maxBatch = 64

// runSystem runs the experiment on real coordinators and nodes, with tokens, certificates,
// replication, encrypted updates, and an audit log that is verified at the end. The experiment
// determines which nodes participate and which updates are aggregated. Wall-clock time has no
// effect on the outcome.
//
// A run with a directory can be resumed after it was stopped or killed, because coordinators
// persist their decisions and nodes repeat unfinished work.
func (t *trial) runSystem(ctx context.Context) (err error) {
	spec, err := t.job()
	if err != nil {
		return err
	}
	dir, err := t.openRunDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.close()) }()
	s := &systemRun{trial: t, dir: dir, done: t.resumedRound()}
	if err := t.restore(); err != nil {
		return err
	}
	if err := t.trainers.checkRunDir(dir); err != nil {
		return err
	}
	if s.testbed, err = newTestbed(t, dir.testbed); err != nil {
		return err
	}
	s.testbed.onFailure = s.recordFailure
	if step := dir.loadFailedStep(); step != nil {
		s.recordFailure(step.Round, &step.Why)
	}
	defer func() { err = errors.Join(err, s.testbed.sent.close()) }()
	if err := s.start(ctx); err != nil {
		return err
	}
	// Restart the timer, so that the reported time per round excludes starting the federation.
	t.start = time.Now()
	t.cfg.Stage("training")
	within, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer context.AfterFunc(s.f.Healthy(), func() { stop(context.Cause(s.f.Healthy())) })()
	err = s.train(within, spec)
	cause := context.Cause(s.f.Healthy())
	closed := s.f.Close()
	// A coordinator or node failed. Return only that error, because any errors from training or
	// from Close are consequences of it.
	if cause != nil {
		return cause
	}
	return errors.Join(err, closed)
}

// start starts the coordinators and nodes, resuming from their directories if those exist.
func (s *systemRun) start(ctx context.Context) (err error) {
	t := s.trial
	log := s.warnings.Watch(cmp.Or(t.cfg.Log, slog.New(slog.DiscardHandler)))
	coordinators, heartbeat := cmp.Or(t.cfg.Coordinators, 1), time.Duration(0)
	if coordinators == 1 {
		// Use a short Raft heartbeat, because a single coordinator never has to wait for a peer.
		heartbeat = 50 * time.Millisecond
	}
	if s.dir.resumed {
		t.cfg.Stage("restarting coordinators and nodes")
	} else {
		t.cfg.Stage("setting up coordinators and nodes")
	}
	s.f, err = federation.Start(ctx, federation.FederationConfig{
		Dir: s.dir.federation, Cluster: "experiment", Coordinators: coordinators, Heartbeat: heartbeat,
		NoiseSeed: &t.cfg.Seed, Names: t.names, Simulation: s.testbed, Algorithm: t.customAlgorithm(),
		BatchUpdates: maxBatch, Available: s.testbed.available, Trusted: t.serverUpdate(),
		Node:        s.observe,
		Coordinator: coordinator.Observer{StepFailed: s.stepFailed},
		Log:         log, Network: federation.NewMemoryNetwork(), Lasting: s.dir.run, Now: t.cfg.Now,
	})
	return err
}

// train runs the job, or its remaining rounds after a resume.
func (s *systemRun) train(ctx context.Context, spec *choirv1.JobSpec) error {
	if err := s.submit(ctx, spec); err != nil {
		return err
	}
	if s.dir.resumed {
		if err := s.restoreOpenRound(ctx); err != nil {
			return err
		}
	}
	err := s.watchJob(ctx)
	if err == nil {
		err = s.trial.selectFinalModel(ctx)
	}
	if err != nil && !errors.Is(err, model.ErrDiverged) {
		return err
	}
	return errors.Join(err, s.audit(ctx)) // verify the audit log even if the run diverged
}

// submit submits the job, unless it already exists.
func (s *systemRun) submit(ctx context.Context, spec *choirv1.JobSpec) error {
	err := s.f.Retry(ctx, func(ctx context.Context) error {
		req := &choirv1.SubmitJobRequest{Spec: spec}
		if s.trial.trainers == nil {
			_, err := s.f.Operator().SubmitJob(ctx, req)
			return err
		}
		first, err := s.trial.trainers.initialParams.Encode()
		if err == nil {
			_, err = rpc.Push(ctx, s.f.Rollouts(), req, first)
		}
		return err
	})
	if err != nil && status.Code(err) != codes.AlreadyExists {
		return fmt.Errorf("submit job: %w", err)
	}
	return nil
}

// restoreOpenRound is called when a run is resumed. It reads the audit log to find the updates that
// the coordinators had already accepted in the interrupted round, and marks those updates as done.
//
// A simulated Byzantine attack may need these updates as input. No node will compute them again, so
// the attack uses saved copies. restoreOpenRound returns an error if such a copy was lost, for
// example in a power cut.
func (s *systemRun) restoreOpenRound(ctx context.Context) error {
	records, err := s.records(ctx)
	if err != nil {
		return err
	}
	counted, open := []string(nil), 0
	for _, r := range records {
		switch r := r.(type) {
		case *audit.RoundOpened:
			counted, open = nil, int(r.Round)
		case *audit.BatchAccepted:
			for _, a := range r.Accepted {
				counted = append(counted, a.Node)
			}
		case *audit.RoundClosed:
			counted, open = nil, 0
		}
	}
	if open == 0 {
		return nil
	}
	s.testbed.markCounted(open, counted)
	if lost := s.testbed.missing(open, counted); len(lost) > 0 {
		return fmt.Errorf("round %d: the attack needs the updates of %d nodes, such as %s, but they "+
			"were lost, which can happen after a power cut: %w",
			open, len(lost), lost[0], federation.ErrFederation)
	}
	return nil
}

// records returns the current audit log.
func (s *systemRun) records(ctx context.Context) ([]audit.Record, error) {
	b, err := s.f.Bundle(ctx)
	if err != nil {
		return nil, fmt.Errorf("export audit log: %w", err)
	}
	bundle, err := audit.DecodeBundle(b)
	if err != nil {
		return nil, err
	}
	return bundle.Decoded()
}

// countUpdates computes the expected number of updates in each round. It applies only to
// experiments that run real coordinators and nodes. It returns an error if a round would be
// skipped, because a real federation cannot skip rounds.
func (t *trial) countUpdates() error {
	if t.result.Fidelity != System {
		return nil
	}
	for round := range t.rounds {
		m := t.participation(round + 1)
		if m.err != nil {
			return m.err
		}
		if m.skipReason != "" {
			return fmt.Errorf("round %d would be skipped: %s; the system fidelity cannot skip rounds, so "+
				"use the math fidelity", round+1, m.skipReason)
		}
		t.expectedUpdates = append(t.expectedUpdates, len(m.counted()))
	}
	return nil
}

// job returns the specification of the job that runs the experiment on real coordinators. The job's
// deadlines are long enough to have no effect.
func (t *trial) job() (*choirv1.JobSpec, error) {
	settings := t.settings()
	// Clear the input encoding, which controls how rows are converted to features. An experiment's
	// nodes do not need it, because they receive precomputed features.
	settings.Inputs = ""
	// A wide-and-deep network derives its layers from the schema's columns. This job has no schema,
	// so pass the resolved layers instead.
	if settings.Architecture.Name == model.WideDeepName {
		settings.Architecture, settings.Head = t.algorithm.Network.Architecture(), model.Head{}
	}
	algorithm, err := jobspec.Encode(settings)
	if err != nil {
		return nil, err
	}
	examples := &choirv1.Examples{Outputs: uint32(t.data.Train.Classes)}
	for _, n := range t.data.Train.Input {
		examples.Input = append(examples.Input, uint32(n))
	}
	for _, n := range t.data.Tables {
		examples.Ids = append(examples.Ids, uint32(n))
	}
	needs := max(protocol.Floor, jobspec.Needs(settings))
	minN, attempts := t.aggregator.roundRequirements()
	return &choirv1.JobSpec{
		Name: jobName, Protocol: needs, Model: jobName, Algorithm: algorithm, Examples: examples,
		Publish: jobspec.PublishNone,
		Rounds:  uint64(t.rounds), Seed: t.cfg.Seed, WeightCap: t.algorithm.WeightCap,
		MinimumCohort: uint32(minN),
		Goal:          uint32(t.sampler.sampleSize()),
		DurationMs:    uint64(time.Hour / time.Millisecond),
		WaitMs:        uint64(time.Hour / time.Millisecond),
		MaxAttempts:   uint32(attempts),
	}, nil
}

// customAlgorithm returns a builder that supplies the experiment's algorithm directly to the nodes
// and coordinators. It returns nil if a job specification can describe the algorithm instead.
//
// A specification cannot describe a custom strategy, a custom robust aggregation rule, or public
// inputs for the coordinators. Nor can it describe a model that is initialised from the label's
// base rate, because coordinators cannot compute that rate from an experiment's examples.
func (t *trial) customAlgorithm() func(*choirv1.JobSpec) (*fedavg.Algorithm, error) {
	a := *t.algorithm
	if t.exp.Init == model.InitBaseRate {
		a.First = t.initialParams()
	}
	if t.exp.Own.Strategy == nil && t.exp.Own.Rule == nil && a.Public == nil && a.First == nil &&
		t.attack == nil {
		return nil
	}
	return func(*choirv1.JobSpec) (*fedavg.Algorithm, error) { return &a, nil }
}

// serverUpdate returns a function that trains on the coordinators' own labelled examples. Some
// robust aggregation rules need the resulting trusted update. It returns nil if the algorithm needs
// no such update.
func (t *trial) serverUpdate() func(context.Context, fedavg.Work) (*fedavg.Update, error) {
	if !t.algorithm.Trusts() {
		return nil
	}
	return func(ctx context.Context, work fedavg.Work) (*fedavg.Update, error) {
		client, err := fedavg.NewClient(t.algorithm)
		if err != nil {
			return nil, err
		}
		return (&worker{trial: t, client: client}).rootUpdate(ctx, work)
	}
}

// systemRun is the state of an experiment run that uses real coordinators and nodes. The setting
// `fidelity: system` selects such a run.
type systemRun struct {
	trial    *trial
	dir      *runDir
	testbed  *testbed
	f        *federation.Federation
	warnings federation.LastWarning

	mu          sync.Mutex // guards the fields below
	done        int        // last training round that has been processed
	ended       bool       // true if no further round is needed
	failure     *roundError
	cancelWatch context.CancelCauseFunc // stops watching the job; nil until watchJob starts
}

// errDone is the cancellation cause that stops watchJob when the experiment needs no further round.
var errDone = errors.New("no further round is needed")

// recordFailure records why a round produces no model.
func (s *systemRun) recordFailure(round int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil && round > s.done {
		s.failure = &roundError{round, err}
		s.stopWatching()
	}
}

// stepFailed records that the coordinators could not produce a model from a round's updates.
// Retrying the step would fail in the same way.
func (s *systemRun) stepFailed(_ string, e coordinator.RoundEvent, err error) {
	s.dir.saveFailedStep(int(e.Round), err)
	s.recordFailure(int(e.Round), err)
}

// stopWatching cancels watchJob if there is nothing left to process. This is the case if no further
// round is needed, or if a round has failed and all earlier rounds have been processed. The caller
// holds mu.
func (s *systemRun) stopWatching() {
	switch {
	case s.cancelWatch == nil || s.failure == nil:
	case s.ended:
		s.cancelWatch(errDone)
	case s.failure.round == s.done+1:
		s.cancelWatch(s.failure)
	}
}

// roundDone records that a round has been processed.
func (s *systemRun) roundDone(round int, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done, s.ended = round, ended
	s.stopWatching()
}

// observe returns an observer for the named node, which records each update that the node is about
// to send.
func (s *systemRun) observe(name string) node.Observer {
	return node.Observer{Sending: func(_ string, round uint64, _ uint32,
		payload []byte) {
		s.testbed.sending(name, round, payload)
	}}
}

// watchJob processes each round's model until the job ends or no further round is needed.
func (s *systemRun) watchJob(ctx context.Context) error {
	within, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	s.mu.Lock()
	s.cancelWatch = stop
	// A round may have failed before this function was called. If so, stop watching at once.
	s.stopWatching()
	s.mu.Unlock()
	// latest is the blob id of the most recent model. A void round produces no model, so it keeps
	// the id from the round before.
	var latest []byte
	last, err := s.f.WaitJob(within, jobName, func(status *choirv1.JobStatus) {
		for _, r := range status.Rounds {
			if len(r.Model) > 0 {
				latest = r.Model
			}
			if r.State != "closed" && !r.Masking.GetVoid() || int(r.Round) != s.done+1 || s.ended {
				continue
			}
			if err := s.roundClosed(within, r, latest); err != nil {
				stop(err)
				return
			}
		}
	})
	if cause := context.Cause(within); errors.Is(cause, errDone) {
		return nil
	} else if cause != nil && ctx.Err() == nil {
		return cause
	}
	if err != nil {
		return err
	}
	if s.ended || last.State == "finished" {
		return nil
	}
	return fmt.Errorf("job %s: %s%s: %w", last.State, reasonpb.Of(last), s.lastWarning(),
		federation.ErrFederation)
}

// roundClosed processes a finished round. blob is the id of the model after that round.
func (s *systemRun) roundClosed(ctx context.Context, r *choirv1.RoundStatus, blob []byte) error {
	t, round := s.trial, int(r.Round)
	plan := t.participation(round)
	t.overflowed = r.Masking.GetWrapped()
	if err := plan.checkMatches(r); err != nil && !t.overflowed {
		return fmt.Errorf("round %d: %w%s: %w", r.Round, err, s.lastWarning(), federation.ErrFederation)
	}
	body, err := s.f.Blob(ctx, blob)
	if err != nil {
		return fmt.Errorf("round %d: %w", r.Round, err)
	}
	_, params, _, err := model.DecodeNetwork(body)
	if err != nil {
		return fmt.Errorf("round %d: %w", r.Round, err)
	}
	t.trainers.count(s.testbed.sent.reports(round, plan.counted())...)
	sent, saturated, err := s.testbed.sent.finishRound(round, plan.counted())
	if err != nil {
		return fmt.Errorf("round %d: %w", r.Round, err)
	}
	t.recordDiffSize(round, int64(r.DifferenceBytes))
	t.sent.Store(sent)
	t.saturated.Store(saturated)
	reached, err := t.finishRound(ctx, round, len(plan.counted()), params)
	if err != nil {
		return err
	}
	s.roundDone(round, reached)
	if reached && round < t.rounds {
		return s.stop(ctx)
	}
	if reached || s.dir.run == "" {
		return nil
	}
	return t.saveSnapshot(&Snapshot{Round: round})
}

// stop stops the job early. The coordinators keep running rounds while the experiment evaluates
// earlier ones, so the job may already have finished. That is not an error.
func (s *systemRun) stop(ctx context.Context) error {
	err := s.f.Retry(ctx, func(ctx context.Context) error {
		_, err := s.f.Operator().ControlJob(ctx,
			&choirv1.ControlJobRequest{Name: jobName, Action: "stop"})
		return err
	})
	if err != nil && status.Code(err) != codes.FailedPrecondition {
		return fmt.Errorf("stop after round %d: %w", s.done, err)
	}
	return nil
}

// lastWarning returns the last logged warning as a suffix for an error message, or "" if there was
// none.
func (s *systemRun) lastWarning() string {
	if w := s.warnings.Text(); w != "" {
		return "; last warning: " + w
	}
	return ""
}

// audit exports the audit log and verifies it, trusting only the root's fingerprint.
func (s *systemRun) audit(ctx context.Context) error {
	bundle, err := s.f.Bundle(ctx)
	if err != nil {
		return fmt.Errorf("export audit log: %w", err)
	}
	report := s.f.Verify(bundle)
	for _, c := range report.Checks {
		if !c.OK {
			err = errors.Join(err, fmt.Errorf("audit: %s: %s", c.Name, c.Detail))
		}
	}
	return err
}
