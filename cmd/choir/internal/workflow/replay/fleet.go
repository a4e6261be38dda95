package replay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/diskspace"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// Fleet is an in-process federation with one recurring job and a clock that can be advanced.
type Fleet struct {
	*federation.Federation
	Network     *federation.Network
	dir         string
	table       *table
	job         *choirv1.SubmitJobRequest
	encoders    map[string][]byte
	Members     []*Member
	clockOffset atomic.Int64  // nanoseconds ahead of the real clock
	requests    atomic.Uint64 // number of requests that were sent to nodes
	released    chan struct{} // signalled when any node loads a release

	LatestRelease uint64               // newest release when Wait last returned
	lastAttempt   *choirv1.RoundStatus // the job's latest round attempt, or nil
	nextRun       time.Time            // when the job was next due as Wait last returned
}

// Member is a node of a fleet.
type Member struct {
	Name    string
	offline bool
	version atomic.Uint64 // version of the release that the node serves

	customers customers // purchase histories, for a recommender
	features  *features
	lastLine  Row // see overlap
}

// queries builds the queries for rows that the node is about to receive, and remembers those rows.
func (m *Member) queries(t *table, rows []Row) ([]query, error) {
	queries := m.customers.queries(t, rows)
	return queries, m.features.add(t, queries)
}

// Offline reports whether SetOffline has stopped the node.
func (m *Member) Offline() bool { return m.offline }

// StartFleet starts the coordinators and the named nodes, each node with an empty table. It does
// not submit the job.
func StartFleet(
	ctx context.Context, schema *schemas.Schema, names []string, c Config,
) (_ *Fleet, err error) {
	f := &Fleet{Network: federation.NewMemoryNetwork(), table: newTable(schema), job: c.Job,
		encoders: c.Encoders, released: make(chan struct{}, 1)}
	byName := map[string]*Member{}
	for _, name := range names {
		byName[name] = &Member{Name: name, customers: customers{}, features: newFeatures(schema)}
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
		// A single coordinator has no Raft peers to wait for, so a short heartbeat interval is
		// safe.
		heartbeat = 100 * time.Millisecond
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
		if err := f.Node(name).Store().SetSchema(schema); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

func (f *Fleet) observer(m *Member, onUpload func(node string)) (o node.Observer) {
	o.Released = func(_ string, version uint64, _ string) {
		m.version.Store(version)
		select {
		case f.released <- struct{}{}:
		default:
		}
	}
	if onUpload != nil {
		o.Sending = func(string, uint64, uint32, []byte) { onUpload(m.Name) }
	}
	return o
}

// scratchDir creates a temporary directory. It prefers a memory file system with enough free space,
// because each round syncs about a dozen files.
func scratchDir() (string, error) {
	const memory, room = "/dev/shm", 2 << 30
	if _, free, err := diskspace.Of(memory); err == nil && free >= room {
		if dir, err := os.MkdirTemp(memory, "choir-replay-"); err == nil {
			return dir, nil
		}
	}
	return os.MkdirTemp("", "choir-replay-")
}

// Close stops the federation and removes its directories.
func (f *Fleet) Close() error { return errors.Join(f.Federation.Close(), os.RemoveAll(f.dir)) }

// Now returns the simulated time of all nodes and coordinators. Their clocks advance together, so
// none of them detects clock skew.
func (f *Fleet) Now() time.Time { return time.Now().Add(time.Duration(f.clockOffset.Load())) }

// SkipDay advances the clock by a day.
func (f *Fleet) SkipDay() { f.skip(Day) }

func (f *Fleet) skip(d time.Duration) {
	f.clockOffset.Add(int64(d))
	f.ClockChanged()
}

// SetOffline stops or restarts a node. Wait does not wait for offline nodes.
func (f *Fleet) SetOffline(m *Member, offline bool) error {
	if m.offline == offline {
		return nil
	}
	m.offline = offline
	if !offline {
		return f.RestartNode(m.Name)
	}
	f.StopNode(m.Name)
	return nil
}
