package rounds

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/intake"
	"choir.example/coordinator/internal/keyring"
	"choir.example/coordinator/internal/meter"
	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/internal/tasks"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
)

const testJob = "job"

// testLeader is the only coordinator of a federation, in virtual time. Its log is in memory and
// feeds the real state machine. Its blobs, keys and spool are real files. The tests simulate the
// nodes.
type testLeader struct {
	*Rounds
	t     *testing.T
	dir   string
	box   *seal.Box
	store *raft.InmemStore
	nodes map[string]ed25519.PrivateKey
	polls map[string]func() // cancels each node's long poll
	reign context.Context   // context of the current leader process
	stop  func()

	mu       sync.Mutex // guards the fields below
	applied  uint64
	commands []string // commands logged since the job was submitted
	dieAfter string   // the process stops as soon as a command of this name is applied
}

// withLeader runs a test with a leader whose nodes are enrolled but not connected.
func withLeader(t *testing.T, nodes string, test func(*testing.T, *testLeader)) {
	withLeaderUnder(t, protocol.Current, nodes, test)
}

// withLeaderUnder is like withLeader but with the given protocol version in force.
func withLeaderUnder(
	t *testing.T, version uint32, nodes string, test func(*testing.T, *testLeader),
) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &testLeader{t: t, dir: t.TempDir(), box: fixture.NewBox(t), store: raft.NewInmemStore(),
			nodes: map[string]ed25519.PrivateKey{}}
		l.start()
		defer func() { l.stop() }()
		l.foundUnder(version)
		for _, name := range strings.Fields(nodes) {
			l.enrol(name)
		}
		test(t, l)
	})
}

func (l *testLeader) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// start starts a simulated process on the leader's log and directory, and waits until it is the
// leader.
func (l *testLeader) start() {
	ctx, cancel := context.WithCancel(l.t.Context())
	log, gate, group := fixture.DiscardLogger(), &disk.Gate{}, &tasks.Group{}
	group.Begin(ctx)
	replica := l.openLog(cancel)
	peers := cluster.NewPeers("c1", nil, group.Spawn)
	epochs, err := keyring.Open(l.dir, l.box, gate, time.Now)
	l.must(err)
	tracker := presence.New(presence.Config{Log: log, Now: time.Now, Peers: peers})
	updates, err := intake.Open(intake.Config{
		Dir: filepath.Join(l.dir, "spool"), Gate: gate, Keys: epochs.All, MaxBytes: 1 << 20,
		MaxVerifying: 2, Progress: tracker, CountBytes: func(int) {},
		Reserve: func(string, int64) (func(), error) { return func() {}, nil },
	})
	l.must(err)
	l.Rounds = New(Config{Log: log, Now: time.Now, BatchUpdates: 8, BatchDelay: time.Second,
		CountUpdates: func(string, int) {},
	}, Deps{
		Proposer: &cluster.Proposer{Name: "c1", Replica: replica, Peers: peers, Now: time.Now},
		Blobs: &blobs.Store{Gate: gate, Dir: filepath.Join(l.dir, "blobs"), Self: "c1", Box: l.box,
			Log: log, Peers: func() []blobs.Peer { return nil }, Spawn: group.Spawn},
		Epochs: epochs, Tasks: group, Presence: tracker, Intake: updates,
		Meter: meter.New("c1", replica.State),
	})
	l.reign, l.polls = ctx, map[string]func(){}
	l.stop = func() {
		cancel()
		group.Wait()
		l.must(replica.Raft.Shutdown().Error())
	}
}

// openLog returns a replica that has replayed the log and is the leader in a new term.
func (l *testLeader) openLog(die func()) *cluster.Replica {
	conf, snapshots := raft.DefaultConfig(), raft.NewDiscardSnapshotStore()
	conf.LocalID, conf.Logger = "c1", cluster.NewRaftLogger(fixture.DiscardLogger())
	address, transport := raft.NewInmemTransport("c1")
	if l.Rounds == nil {
		voters := raft.Configuration{Servers: []raft.Server{{ID: "c1", Address: address}}}
		l.must(raft.BootstrapCluster(conf, l.store, l.store, snapshots, transport, voters))
	}
	replica := cluster.NewReplica()
	var err error
	replica.Raft, err = raft.NewRaft(conf, recordingFSM{(*cluster.FSM)(replica), l, die}, l.store,
		l.store, snapshots, transport)
	l.must(err)
	<-replica.Raft.LeaderCh()
	l.must(replica.Raft.Barrier(0).Error())
	return replica
}

// recordingFSM records the name of each new command, and whether the state rejected it.
type recordingFSM struct {
	raft.FSM
	leader *testLeader
	die    func()
}

func (f recordingFSM) Apply(entry *raft.Log) any {
	refusal, l := f.FSM.Apply(entry), f.leader
	l.mu.Lock()
	defer l.mu.Unlock()
	cmd, err := state.DecodeCommand(entry.Data)
	if err != nil || entry.Index <= l.applied {
		return refusal
	}
	name := strings.TrimPrefix(fmt.Sprintf("%T", cmd.Body), "*choirv1.Command_")
	if refusal != nil {
		name = "refused:" + name
	}
	l.applied, l.commands = entry.Index, append(l.commands, name)
	if name == l.dieAfter {
		l.dieAfter = ""
		f.die()
	}
	if len(l.commands) == 100 { // an endless loop of commands would keep virtual time from advancing
		l.t.Errorf("the leader proposes %s again and again", name)
		f.die()
	}
	return refusal
}

// diesAfter stops the process as soon as the given command is committed.
func (l *testLeader) diesAfter(command string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dieAfter = command
}

// replace stops the process and starts a new leader, which has only the log and the files.
func (l *testLeader) replace() {
	present := slices.Collect(maps.Keys(l.polls))
	l.stop()
	l.start()
	l.arrive(strings.Join(present, " "))
	l.lead()
}

func (l *testLeader) commit(cmd *choirv1.Command) {
	l.t.Helper()
	l.must(l.ProposeAsLeader(l.t.Context(), cmd))
}

func (l *testLeader) adopt(version uint32) {
	l.commit(&choirv1.Command{Body: &choirv1.Command_AdoptProtocol{
		AdoptProtocol: &choirv1.AdoptProtocol{Version: version,
			Voters: l.Replica.State().RosterVersion()}}})
}

func (l *testLeader) foundUnder(version uint32) {
	l.commit(&choirv1.Command{Body: &choirv1.Command_Genesis{Genesis: &choirv1.Genesis{
		Cluster: "test", Root: []byte("root"), TimeMs: time.Now().UnixMilli(),
		Coordinators: []*choirv1.CoordinatorEntry{
			{Name: "c1", Address: "c1.example:1", Chain: [][]byte{[]byte("certificate")}}},
	}}})
	l.adopt(version)
	k := l.epochs.Newest()
	l.commit(&choirv1.Command{Body: &choirv1.Command_AnnounceEpoch{
		AnnounceEpoch: &choirv1.AnnounceEpoch{
			Key: &choirv1.EpochKey{Coordinator: "c1", Epoch: k.Epoch, Recipient: k.Recipient()}}}})
}

func (l *testLeader) enrol(name string) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	l.must(err)
	l.nodes[name] = key
	secret, now := sha256.Sum256([]byte(name)), time.Now().UnixMilli()
	l.commit(&choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
		Id: name, SecretHash: secret[:], Role: "node", ExpiresMs: now + 1}}})
	l.commit(&choirv1.Command{Body: &choirv1.Command_Enrol{Enrol: &choirv1.Enrol{
		TokenId: name, SecretHash: secret[:], Name: name, PublicKey: public, TimeMs: now}}})
}

// trainingJob returns a job with only training rounds: it has no schema and publishes nothing. Its
// attempts last a minute and need two updates.
func (l *testLeader) trainingJob(rounds uint64, s fedavg.Settings) *choirv1.JobSpec {
	s.Architecture, s.Compression.Range = model.Architecture{Name: "mlp", Hidden: []int{2}}, 8
	algorithm, err := jobspec.Encode(&s)
	l.must(err)
	return &choirv1.JobSpec{
		Name: testJob, Model: "toy", Algorithm: algorithm, Rounds: rounds, Protocol: protocol.Current,
		Examples: &choirv1.Examples{Input: []uint32{1}, Outputs: 2}, Publish: jobspec.PublishNone,
		WeightCap: 1000, MinimumCohort: 2, DurationMs: 60_000, MaxAttempts: 2, WaitMs: 20_000,
	}
}

// submit commits a job, which the leader then starts to run.
func (l *testLeader) submit(spec *choirv1.JobSpec) {
	l.t.Helper()
	cmd := &choirv1.SubmitJob{Spec: spec, TimeMs: time.Now().UnixMilli()}
	var err error
	cmd.Prices, err = state.Prices(spec)
	l.must(err)
	cmd.Reads, err = state.Reads(spec)
	l.must(err)
	l.commit(&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}})
	l.newCommands()
	l.lead()
}

func (l *testLeader) lead() {
	rs := l.Rounds
	l.tasks.Spawn(func(ctx context.Context) { rs.RunJob(ctx, rs.Replica.Term(), testJob) })
	synctest.Wait()
}

// pass advances virtual time by d.
func (l *testLeader) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (l *testLeader) newCommands() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	names := strings.Join(l.commands, " ")
	l.commands = nil
	return names
}

// logged checks the commands that were logged since its last call.
func (l *testLeader) logged(want string) {
	l.t.Helper()
	if got := l.newCommands(); got != want {
		l.t.Fatalf("the log got %q, want %q; the job is %s %s", got, want, l.job().State, l.job().Reason)
	}
}

func (l *testLeader) job() *state.Job { return l.Replica.State().Jobs[testJob] }

// invited checks the cohort of the job's open attempt, and returns the attempt.
func (l *testLeader) invited(nodes string) *state.Round {
	l.t.Helper()
	r := l.job().Active()
	if r == nil || strings.Join(r.Cohort, " ") != nodes {
		l.t.Fatalf("the open attempt is %+v, want one that invites %s", r, nodes)
	}
	return r
}

func (l *testLeader) params(id state.Digest) []float32 {
	l.t.Helper()
	m, err := l.LoadModel(l.t.Context(), id)
	l.must(err)
	return m.Params
}

// withOpenRound runs a test in the only round of a job, which has invited a, b and c.
func withOpenRound(t *testing.T, test func(*testing.T, *testLeader, *state.Round)) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		l.logged("OpenRound")
		test(t, l, l.invited("a b c"))
	})
}
