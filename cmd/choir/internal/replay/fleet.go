package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/pause"
	"choir.example/internal/rpc"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// Fleet is a federation with one recurring job, whose clock can jump.
type Fleet struct {
	*federation.Federation
	Network     *federation.Network
	dir         string
	table       *table
	job         *choirv1.SubmitJobRequest
	encoders    encoderloader.Files
	Members     []*Member
	clockOffset atomic.Int64  // how far the clock is ahead, in nanoseconds
	released    chan struct{} // signals that some node has taken a release

	release     uint64               // the job's newest
	lastAttempt *choirv1.RoundStatus // the job's last attempt at a round; nil before the first
}

// Member is a node of a fleet.
type Member struct {
	Name    string
	off     bool
	version atomic.Uint64 // version of the release

	customers customers // of a recommender
}

func startFleet(ctx context.Context, t *table, names []string, c Config) (_ *Fleet, err error) {
	f := &Fleet{Network: federation.NewMemoryNetwork(), table: t, job: c.Job, encoders: c.Encoders,
		released: make(chan struct{}, 1)}
	byName := map[string]*Member{}
	for _, name := range names {
		byName[name] = &Member{Name: name, customers: customers{}}
		f.Members = append(f.Members, byName[name])
	}
	if f.dir, err = scratchDir(); err != nil {
		return nil, err
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	coordinators, heartbeat := cmp.Or(c.Coordinators, 1), time.Duration(0)
	if coordinators == 1 {
		heartbeat = 100 * time.Millisecond // there is nobody to wait for
	}
	f.Federation, err = federation.Start(ctx, federation.FederationConfig{
		Dir: f.dir, Cluster: "replay", Coordinators: coordinators, Names: names, Deployed: true,
		Network: f.Network, Now: f.Now, NoiseSeed: &c.Job.Spec.Seed, BatchUpdates: 64,
		Heartbeat: heartbeat, Log: c.Log,
		Node: func(name string) node.Observer {
			return f.observer(byName[name], c.OnUpload)
		}})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(f.dir))
	}
	for _, name := range names {
		if err := f.Node(name).Store().SetSchema(t.schema); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

func (f *Fleet) observer(m *Member, sending func(node string)) (o node.Observer) {
	o.Released = func(_ string, version uint64, _ string) {
		m.version.Store(version)
		select {
		case f.released <- struct{}{}:
		default:
		}
	}
	if sending != nil {
		o.Sending = func(string, uint64, uint32, []byte) { sending(m.Name) }
	}
	return o
}

// scratchDir makes a directory, in memory if there is room: a round syncs a dozen files.
func scratchDir() (string, error) {
	const memory, room = "/dev/shm", 2 << 30
	if _, free, err := diskspace.Of(memory); err == nil && free >= room {
		if dir, err := os.MkdirTemp(memory, "choir-replay-"); err == nil {
			return dir, nil
		}
	}
	return os.MkdirTemp("", "choir-replay-")
}

func (f *Fleet) Close() error { return errors.Join(f.Federation.Close(), os.RemoveAll(f.dir)) }

// Now is the clock of all nodes and coordinators. They jump together, so none distrusts its own.
func (f *Fleet) Now() time.Time { return time.Now().Add(time.Duration(f.clockOffset.Load())) }

// Activity says what the job did after a period.
type Activity struct {
	Runs   int `json:"runs"`   // trials included
	Trials int `json:"trials"` // runs that followed another one at once
	Rounds int `json:"rounds"` // attempts at rounds of all kinds
	// version of the last release that it made; 0 if it made none
	Release uint64   `json:"release,omitempty"`
	Failed  bool     `json:"failed,omitempty"`  // its last run failed, or could not begin
	Plans   []string `json:"plans,omitempty"`   // for each run, why it trained as it did
	Reason  string   `json:"reason,omitempty"`  // what the job said at the end
	Refused []string `json:"refused,omitempty"` // nodes that refuse the newest release

	Status *choirv1.JobStatus `json:"-"` // at the end
}

// Submit submits the job, and waits until it rests.
func (f *Fleet) Submit(ctx context.Context) (Activity, error) {
	err := f.Retry(ctx, func(ctx context.Context) error {
		for _, file := range f.encoders.Bytes {
			if _, err := rpc.PutEncoder(ctx, f.Encoders(), blob.ID(file), file, nil); err != nil {
				return err
			}
		}
		_, err := f.Operator().SubmitJob(ctx, f.job)
		return err
	})
	if err != nil {
		return Activity{}, fmt.Errorf("submit the job: %w", err)
	}
	return f.Wait(ctx)
}

// NextDay moves the clock on by a day, and waits until the job rests again.
func (f *Fleet) NextDay(ctx context.Context) (Activity, error) {
	f.clockOffset.Add(int64(Day))
	f.ClockChanged()
	return f.Wait(ctx)
}

// Wait waits until the job has nothing more to do today, and the nodes have its release.
func (f *Fleet) Wait(ctx context.Context) (Activity, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(f.Healthy(), func() { cancel(context.Cause(f.Healthy())) })()
	n, err := f.watch(ctx)
	if err == nil {
		if n.Status.Release > f.release {
			f.release, n.Release = n.Status.Release, n.Status.Release
		}
		n.Refused, err = f.awaitNodes(ctx)
	}
	if err == nil {
		err = f.awaitPersonal(ctx)
	}
	// Nodes note arrivals in seconds, so rows of the second in which a run began would not be new.
	f.clockOffset.Add(int64(time.Second))
	if ctx.Err() != nil {
		return n, context.Cause(ctx)
	}
	return n, err
}

// waitTimeout is how long a job may wait for nodes before the day ends without its run, and how long a
// node may take to decide on a release.
const waitTimeout = time.Minute

var errJobStalled = errors.New("the job waits")

// watch follows the job until it rests with no run due, or waits in vain.
func (f *Fleet) watch(ctx context.Context) (n Activity, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waiting := time.AfterFunc(waitTimeout, func() { cancel(errJobStalled) })
	defer waiting.Stop()
	next := f.WatchJob(ctx, f.job.Spec.Name)
	var plan string
	for {
		s, err := next()
		if errors.Is(context.Cause(ctx), errJobStalled) && n.Status != nil {
			n.Failed = true
			break
		} else if err != nil {
			return n, fmt.Errorf("follow the job: %w", err)
		}
		n.Status, n.Reason, n.Rounds = s, s.Reason, n.Rounds+f.countNewAttempts(s.Rounds)
		if n.Rounds > 0 && (n.Runs == 0 || s.Plan.String() != plan) {
			n.addRun(s.Plan)
			plan = s.Plan.String()
		}
		if s.State == "resting" && s.NextRunMs > f.Now().UnixMilli() {
			n.Failed = s.FailedRuns > 0
			break
		}
		if s.State == "failed" || s.State == "finished" {
			return n, fmt.Errorf("the job has %s: %s", s.State, s.Reason)
		}
		waiting.Stop()
		if s.Reason != "" && len(s.Slow) == 0 {
			waiting.Reset(waitTimeout)
		}
	}
	return n, nil
}

// countNewAttempts returns how many attempts it has not counted before. Their positions do not tell,
// because the job drops old ones.
func (f *Fleet) countNewAttempts(attempts []*choirv1.RoundStatus) (n int) {
	for _, r := range attempts {
		last := f.lastAttempt
		if last == nil || r.Round > last.Round || r.Round == last.Round && r.Attempt > last.Attempt {
			f.lastAttempt, n = r, n+1
		}
	}
	return n
}

// addRun counts a run.
func (n *Activity) addRun(plan *choirv1.RunPlan) {
	n.Runs++
	if plan.GetTrial() {
		n.Trials++
	}
	n.Plans = append(n.Plans, plan.GetWhy())
}

// awaitNodes waits until each node that is on serves the newest release or has refused it. It
// returns those that have refused.
func (f *Fleet) awaitNodes(ctx context.Context) (refused []string, err error) {
	late := time.NewTimer(waitTimeout)
	defer late.Stop()
	again := time.NewTicker(20 * time.Millisecond) // no observer hears of a refusal
	defer again.Stop()
	for _, m := range f.Members {
		for settled := m.off; !settled && m.version.Load() < f.release; {
			select {
			case <-f.released:
			case <-again.C:
				if settled = f.hasRefused(m.Name); settled {
					refused = append(refused, m.Name)
				}
			case <-late.C:
				return nil, fmt.Errorf("%s does not take release %d", m.Name, f.release)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
	return refused, nil
}

func (f *Fleet) hasRefused(name string) bool {
	s, _ := f.Node(name).Status() // its error is about the spool
	for _, w := range s.Worth {
		if w.Refused != nil && w.Refused.Release >= f.release {
			return true
		}
	}
	return false
}

// awaitPersonal waits until each node that is on has adapted its release to its rows, if it does
// so.
func (f *Fleet) awaitPersonal(ctx context.Context) error {
	isDue := func(p node.PersonalModel) bool { return p.Due }
	for _, m := range f.Members {
		for f.job.Spec.Personalise && !m.off {
			s, _ := f.Node(m.Name).Status() // its error is about the spool
			if !slices.ContainsFunc(s.Personal, isDue) {
				break
			}
			if err := pause.For(ctx, 10*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}
