package federation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/job/jobspec"
	wait "choir.example/internal/platform/pause"
	"choir.example/internal/recount"
	"choir.example/internal/testutil/slowline"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// shops is a federation in virtual time whose nodes serve predictions, each over its own simulated
// connection. The coordinators and nodes run the production code, with TLS and real files.
type shops struct {
	*Federation
	t     *testing.T
	lines map[string]*slowline.Link
	rng   *rand.Rand
	kept  recount.Collector
	// forgotten reports whether a restore will lose a receipt's round. It may be nil.
	forgotten func(audit.Receipt) bool

	mu    sync.Mutex // guards hooks
	hooks []func(moment)
}

// far is the node whose connection most tests degrade.
const far = "node-01"

// withShops runs a test in a synctest bubble. Afterwards it checks that the audit log verifies and
// contains each receipt exactly once.
func withShops(
	t *testing.T, seed uint64, coordinators, nodes int, test func(*shops),
	changes ...func(*shops, *FederationConfig),
) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &shops{t: t, lines: map[string]*slowline.Link{}, rng: rand.New(rand.NewPCG(seed, 0))}
		cfg := FederationConfig{Coordinators: coordinators, Schema: visits(t), Serve: true,
			Network: NewMemoryNetwork(), Heartbeat: 2 * time.Second, Variant: "float32", tuneNode: s.tune}
		for i := range nodes {
			s.lines[NodeName(i)] = &slowline.Link{}
			cfg.Parts = append(cfg.Parts, datasets.Parts{Train: noisyRows(s.rng, 20, false),
				Validation: noisyRows(s.rng, 20, false), Held: noisyRows(s.rng, 1, false)})
		}
		for _, change := range changes {
			change(s, &cfg)
		}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // let bytes in flight arrive
		s.Federation = start(t, cfg)
		time.Sleep(10 * time.Second)
		test(s)
		s.recount()
	})
}

func (s *shops) tune(cfg *node.Config, deps *node.Deps) {
	// a real socket would block virtual time
	cfg.Control, deps.Listener = false, bufconn.Listen(memoryBufferSize)
	deps.Dial = s.lines[cfg.Name].WrapDialer(deps.Dial)
	deps.Observe.Holding = s.kept.Holding
	deps.Observe.Receipt = func(r audit.Receipt, payload []byte) {
		if s.forgotten == nil || !s.forgotten(r) {
			s.kept.Receipt(r, payload)
		}
	}
	deps.Observe.Step = func(job string, round uint64, _ uint32, step string) {
		s.step(moment{cfg.Name, job, round, step})
	}
}

func (s *shops) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// until waits for a condition.
func (s *shops) until(what string, atMost time.Duration, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(atMost); !holds(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("not within %v: %s", atMost, what)
		}
	}
}

func (s *shops) status(name string) *node.Status {
	status, err := s.Node(name).Status()
	s.must(err)
	return status
}

// serves waits until a node serves a version of the model.
func (s *shops) serves(name string, version uint64, atMost time.Duration) {
	s.t.Helper()
	s.until(fmt.Sprint(name, " serves release ", version), atMost, func() bool {
		models := s.status(name).Models
		return len(models) == 1 && models[0].Version == version
	})
}

func (s *shops) recount() {
	for _, name := range s.Nodes() {
		s.until(name+" has its answers", 5*time.Minute, func() bool { return s.status(name).Waiting == 0 })
	}
	if tally := s.kept.Recount(s.records()); !tally.OK() {
		s.t.Errorf("%+v", tally)
	}
}

// records returns the audit log, which must verify.
func (s *shops) records() []audit.Record {
	file, err := s.Bundle(s.t.Context())
	s.must(err)
	if report := s.Verify(file); !report.OK {
		s.t.Errorf("%+v", report)
	}
	bundle, err := audit.DecodeBundle(file)
	s.must(err)
	records, err := bundle.Decoded()
	s.must(err)
	return records
}

// job returns a job's status, retrying during leader elections.
func (s *shops) job(name string) (job *choirv1.JobStatus) {
	s.must(s.Retry(s.t.Context(), func(ctx context.Context) (err error) {
		job, err = s.Operator().GetJob(ctx, &choirv1.GetJobRequest{Name: name})
		return err
	}))
	return job
}

// takeOffline stops a node and waits until the coordinators know. StopNode does not wait, so a job
// that is submitted right after it may still invite the node.
func (s *shops) takeOffline(name string) {
	s.StopNode(name)
	time.Sleep(time.Second) // virtual time
}

// restart stops a node and starts it again after a delay. If killed is true, the node stops without
// notifying the coordinators.
func (s *shops) restart(name string, killed bool, after time.Duration) {
	if killed {
		s.lines[name].Cut(after)
	}
	s.StopNode(name)
	time.Sleep(after)
	s.nodes[name].deps.Listener = bufconn.Listen(memoryBufferSize)
	s.must(s.RestartNode(name))
}

// cutEvery interrupts a node's connection periodically until the test ends.
func (s *shops) cutEvery(name string, every, outage time.Duration) {
	go func() {
		for wait.For(s.t.Context(), every+outage) == nil {
			s.lines[name].Cut(outage)
		}
	}()
}

// submit submits a job without a round duration, unless change sets one. Its model has two hidden
// layers of the given width.
func (s *shops) submit(name string, width int, change func(*choirv1.JobSpec)) {
	spec := visitsJob(s.t, s.cfg.Schema)
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{width, width}}})
	s.must(err)
	spec.Name, spec.Algorithm, spec.StudentHidden = name, algorithm, 4
	if change != nil {
		change(spec)
	}
	s.kept.Job(spec)
	_, err = s.Operator().SubmitJob(s.t.Context(),
		&choirv1.SubmitJobRequest{Spec: spec, FitDuration: spec.DurationMs == 30_000, Unmask: true})
	s.must(err)
}

func noRelease(spec *choirv1.JobSpec) { spec.Publish = jobspec.PublishNone }

// finish waits for a job to end. Every round must have closed at its first attempt, with at least
// the given number of updates.
func (s *shops) finish(name string, updates int) *choirv1.JobStatus {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Hour)
	defer cancel()
	job, err := s.WaitJob(ctx, name, nil)
	s.must(err)
	for _, r := range job.Rounds {
		if r.State != "closed" || int(r.Accepted) < updates {
			s.t.Errorf("round %d is %s with %d of %d updates: %s", r.Round, r.State, r.Accepted, r.Invited,
				r.Reason)
		}
	}
	return job
}

// sent returns the size of a node's envelopes.
func (s *shops) sent(name string) (bytes int) {
	for _, one := range s.status(name).Sent {
		bytes += one.Bytes
	}
	return bytes
}
