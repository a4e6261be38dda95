package federation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/node"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// deviceFleet is a federation of real devices in virtual time. A device runs only while it is
// online.
type deviceFleet struct {
	*shops
	phones []*runningNode
	online []*runningNode // in order of arrival
}

// withDevices runs a test on a federation that has no nodes yet, and then verifies its log.
func withDevices(t *testing.T, coordinators int, schema *schemas.Schema, test func(*deviceFleet),
	changes ...func(*FederationConfig),
) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &deviceFleet{shops: &shops{t: t, rng: rand.New(rand.NewPCG(1, 0))}}
		cfg := FederationConfig{Coordinators: coordinators, Schema: schema, Deployed: true,
			Network: NewMemoryNetwork(), Heartbeat: 2 * time.Second}
		for _, change := range changes {
			change(&cfg)
		}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // let bytes in flight arrive
		f.Federation = start(t, cfg)
		t.Cleanup(f.disconnectAll)
		time.Sleep(10 * time.Second)
		test(f)
		f.records()
	})
}

// install enrols a device, stores its rows and leaves it offline.
func (f *deviceFleet) install(rows datasets.Parts, changes ...func(*node.Config)) *runningNode {
	p := f.newNode(fmt.Sprint("phone-", len(f.phones)))
	p.config.Name, p.config.Device = "", true
	p.deps.Observe.Holding, p.deps.Observe.Receipt = f.kept.Holding, f.kept.Receipt
	for _, change := range changes {
		change(&p.config)
	}
	reply, err := f.Operator().CreateToken(f.t.Context(),
		&choirv1.CreateTokenRequest{Role: device.Role, LifetimeMs: 3600_000})
	f.must(err)
	token, err := seal.ParseToken(reply.Token)
	f.must(err)
	f.must(node.Enrol(f.t.Context(), p.config, p.deps, token))
	f.must(p.open())
	f.must(f.importRows(p.n.Store(), rows, "rows"))
	f.must(p.n.Close())
	p.n, f.phones = nil, append(f.phones, p)
	return p
}

// installVisitors installs n devices with rows of the visits schema.
func (f *deviceFleet) installVisitors(n int) {
	for range n {
		f.install(datasets.Parts{Train: noisyRows(f.rng, 12, false),
			Validation: noisyRows(f.rng, 3, false), Held: noisyRows(f.rng, 1, false)})
	}
}

func (f *deviceFleet) connect(p *runningNode) {
	f.must(p.open())
	f.runNode(p)
	f.online = append(f.online, p)
}

func (f *deviceFleet) disconnect(p *runningNode) {
	f.online = slices.DeleteFunc(f.online, func(q *runningNode) bool { return q == p })
	p.cancel()
	f.must(ignoreClosed(<-p.done))
	f.must(p.n.Close())
	p.n = nil
}

func (f *deviceFleet) disconnectAll() {
	for len(f.online) > 0 {
		f.disconnect(f.online[0])
	}
}

// visit keeps `together` of the given devices online, each for a minute, until done returns true.
// The devices arrive in a new random order on each pass.
func (f *deviceFleet) visit(phones []*runningNode, together int, atMost time.Duration, done func() bool) {
	f.t.Helper()
	for end := time.Now().Add(atMost); ; {
		for _, i := range f.rng.Perm(len(phones)) {
			if done() {
				return
			}
			if time.Now().After(end) {
				f.t.Fatalf("not done within %v", atMost)
			}
			if slices.Contains(f.online, phones[i]) {
				f.disconnect(phones[i])
			} else if len(f.online) >= together {
				f.disconnect(f.online[0])
			}
			f.connect(phones[i])
			time.Sleep(time.Minute / time.Duration(together))
		}
	}
}

// deviceSpec returns the specification of a device job whose file has the given further keys.
func (f *deviceFleet) deviceSpec(name, keys string) *choirv1.JobSpec {
	path, d := filepath.Join(f.t.TempDir(), "job.yaml"), job.Defaults()
	file := fmt.Sprintf("name: %s\nmodel: %[1]s\npopulation: devices\n%s", name, keys)
	f.must(os.WriteFile(path, []byte(file), 0o600))
	lines, err := yamlfile.ReadLines(path, &d)
	f.must(err)
	schema := f.cfg.Schema.WithoutKeys()
	spec, err := d.Complete(job.Basis{Schema: schema, Lines: lines, Codec: true}).Spec(schema)
	f.must(err)
	spec.Protocol = state.SpecNeeds(spec)
	return spec
}

// submitFile submits the job of deviceSpec.
func (f *deviceFleet) submitFile(name, keys string) (reply *choirv1.SubmitJobReply) {
	spec := f.deviceSpec(name, keys)
	f.kept.Job(spec)
	f.must(f.Retry(f.t.Context(), func(ctx context.Context) (err error) {
		reply, err = f.Operator().SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec, FitDuration: true})
		return err
	}))
	return reply
}

// finished returns a condition that holds once a job has finished. It fails the test if the job
// fails.
func (f *deviceFleet) finished(name string) func() bool {
	return func() bool {
		job := f.job(name)
		if job.State == state.JobFailed {
			f.t.Fatalf("job %s failed: %s", name, job.Reason)
		}
		return job.State == state.JobFinished
	}
}

// logged returns the audit records of one type.
func logged[R audit.Record](f *deviceFleet) (all []R) {
	for _, record := range f.records() {
		if r, ok := record.(R); ok {
			all = append(all, r)
		}
	}
	return all
}
