// Package cluster keeps the coordinators of a federation in agreement. Replica holds the shared
// state: raft orders commands in one log, and each replica applies them in that order. Wire is a
// coordinator's only port, with mutual TLS. Members is gossip about which coordinators are alive
// and how busy they are.
//
// Package coordinator and its package rounds use it. It knows nothing of rounds, nodes or models;
// package state says what a command does.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/state"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
)

// ErrNotLeader is returned when only the leader may act. Nothing was put into the log.
var ErrNotLeader = errors.New("this coordinator does not lead")

// ApplyTimeout bounds the wait for a place in the leader's queue.
const ApplyTimeout = 2 * time.Second

// maxAppendEntries is the most log entries in one message; maxAppendBytes also limits it. Raft's
// default of 64 stalls under a backlog.
const maxAppendEntries = 512

// Replica connects the pure state to raft: it applies committed commands in order and returns the
// latest state.
type Replica struct {
	name           string
	log            *slog.Logger
	Raft           *raft.Raft
	RaftLog        *LogStore
	Snapshots      *SnapshotStore
	trans          raftTransport
	acks           *acks
	pendingFutures atomic.Int64 // operations that raft has not answered
	closing        atomic.Bool

	state atomic.Pointer[state.State]
	// the term in which this replica leads and has applied everything committed before
	leadTerm        atomic.Uint64
	mu              sync.Mutex // guards changed and the reign
	changed         chan struct{}
	leaderCtx       context.Context
	cancelLeaderCtx context.CancelFunc // nil if nobody has asked for the present reign
	refused         refusals
	// why this replica no longer applies entries; only raft's state machine goroutine uses it
	haltError    error
	NewerVersion chan error // receives haltError
}

// RefusedError says that Apply refused a command. Every replica gives the same answer, so a retry
// is useless.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

func IsRefusal(err error) bool {
	var r *RefusedError
	return errors.As(err, &r)
}

// refusals keeps the latest errors of refused commands. A command forwarded to the leader finds its
// original error here, not the leader's text.
type refusals struct {
	mu   sync.Mutex // guards last
	last [64]refusal
}

type refusal struct {
	index uint64
	err   error
}

func (r *refusals) add(index uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last[index%uint64(len(r.last))] = refusal{index, err}
}

// of returns why the command of an entry was refused, or nil if that is no longer known.
func (r *refusals) of(index uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.last[index%uint64(len(r.last))]; one.index == index {
		return one.err
	}
	return nil
}

// ReplicaConfig is what a replica needs.
type ReplicaConfig struct {
	Name      string
	Dir       string
	Voters    []Voter // founders written into an empty log; without any, other replicas send the log
	Heartbeat time.Duration
	Box       *seal.Box
	Stream    raft.StreamLayer
	Log       *slog.Logger
	Gate      *disk.Gate
}

// NewReplica returns a replica with the empty state.
func NewReplica() *Replica {
	r := &Replica{changed: make(chan struct{}), NewerVersion: make(chan error, 1), acks: newAcks()}
	r.state.Store(state.New())
	return r
}

// Open opens log and snapshots and starts raft.
func (r *Replica) Open(cfg ReplicaConfig) (err error) {
	r.name, r.log = cfg.Name, cfg.Log
	if r.RaftLog, err = openLog(filepath.Join(cfg.Dir, LogFile), cfg.Box.Sub("raft"),
		cfg.Gate); err != nil {
		return err
	}
	r.RaftLog.onWriteError = disk.RateLimitedError(cfg.Log,
		"the disk takes no log entry, so this coordinator confirms none; is the disk full?")
	logger := NewRaftLogger(cfg.Log)
	files, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, 2, logger)
	if err == nil {
		err = cfg.Gate.Write(func() error {
			return restrictToOwner(filepath.Join(cfg.Dir, SnapshotsDir))
		})
	}
	if err != nil {
		return errors.Join(fmt.Errorf("open snapshots: %w", err), r.RaftLog.Close())
	}
	logs, err := raft.NewLogCache(maxAppendEntries, r.RaftLog)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), r.RaftLog.Close())
	}
	r.Snapshots = &SnapshotStore{files: files, Dir: filepath.Join(cfg.Dir, SnapshotsDir),
		box: cfg.Box.Sub("snapshot"), gate: cfg.Gate, logs: logs}
	r.Snapshots.onWriteError = disk.RateLimitedError(cfg.Log,
		"the disk takes no snapshot, so the previous one and the log since then stay; is the disk full?")
	newest, err := r.Snapshots.Verify()
	if err == nil {
		err = r.Snapshots.sweep()
	}
	if err == nil {
		err = r.RaftLog.checkComplete(newest.Index)
	}
	if err == nil {
		err = r.Snapshots.anchor(newest.Index, newest.Term)
	}
	if err != nil {
		return errors.Join(err, r.RaftLog.Close())
	}
	r.trans = raftTransport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: cfg.Stream, MaxPool: 3, Timeout: 10 * time.Second, Logger: logger,
	}), r.acks}
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(cfg.Name)
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = cfg.Heartbeat,
		cfg.Heartbeat, cfg.Heartbeat/2
	conf.CommitTimeout = min(conf.CommitTimeout, cfg.Heartbeat/4)
	conf.MaxAppendEntries, conf.BatchApplyCh = maxAppendEntries, true
	conf.Logger = logger
	if err := r.bootstrap(conf, cfg.Voters); err != nil {
		return errors.Join(err, r.trans.Close(), r.RaftLog.Close())
	}
	if r.Raft, err = raft.NewRaft(conf, (*FSM)(r), logs, r.RaftLog, r.Snapshots, r.trans); err != nil {
		if r.haltError != nil {
			err = r.haltError // raft says only that no snapshot could be loaded
		}
		return errors.Join(fmt.Errorf("start raft: %w", err), r.trans.Close(), r.RaftLog.Close())
	}
	r.Raft.RegisterObserver(raft.NewObserver(nil, false, r.observe))
	return nil
}

// bootstrap writes the founding voters into an empty log.
func (r *Replica) bootstrap(conf *raft.Config, voters []Voter) error {
	exists, err := raft.HasExistingState(r.RaftLog, r.RaftLog, r.Snapshots)
	if err != nil || exists && !r.isHalfBootstrapped() || len(voters) == 0 {
		return err
	}
	var servers raft.Configuration
	for _, v := range voters {
		servers.Servers = append(servers.Servers,
			raft.Server{ID: raft.ServerID(v.Name), Address: raft.ServerAddress(v.Address)})
	}
	if exists {
		return r.RaftLog.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration,
			Data: raft.EncodeConfiguration(servers)})
	}
	if err := raft.BootstrapCluster(conf, r.RaftLog, r.RaftLog, r.Snapshots, r.trans,
		servers); err != nil {
		return fmt.Errorf("bootstrap raft: %w", err)
	}
	return nil
}

// isHalfBootstrapped reports whether a crash came between the two writes of raft's bootstrap: the
// first term, and the entry with the voters. Without that entry nobody would ever be elected.
func (r *Replica) isHalfBootstrapped() bool {
	term, noTerm := r.RaftLog.GetUint64([]byte(keyTerm))
	last, noIndex := r.RaftLog.LastIndex()
	snapshots, noList := r.Snapshots.List()
	return errors.Join(noTerm, noIndex, noList) == nil && term == 1 && last == 0 && len(snapshots) == 0
}

// State is the latest applied state.
func (r *Replica) State() *state.State { return r.state.Load() }

// Changed returns a channel that is closed when the next state is applied. Call it before State.
func (r *Replica) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Wait returns the first applied state for which cond holds. It checks the present one first.
func (r *Replica) Wait(ctx context.Context, cond func(*state.State) bool) (*state.State, error) {
	for {
		changed := r.Changed()
		if s := r.State(); cond(s) {
			return s, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// SetState publishes a new state.
func (r *Replica) SetState(s *state.State) {
	r.state.Store(s)
	r.mu.Lock()
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
}

// Propose puts an encoded command into the log and waits until this replica has applied it. After
// ErrNotLeader nothing happened. A *RefusedError means that Apply refused the command. After any
// other error the command may or may not be committed.
func (r *Replica) Propose(ctx context.Context, command []byte) (index uint64, err error) {
	if len(command) > state.MaxCommand {
		return 0, &RefusedError{fmt.Errorf("command of %d bytes, at most %d are allowed", len(command),
			state.MaxCommand)}
	}
	if err := r.State().Understands(command); err != nil { // refuse it before it reaches every log
		return 0, &RefusedError{err}
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if err := r.checkApproval(command); err != nil {
		return 0, err
	}
	f, err := await(ctx, r, func() raft.ApplyFuture { return r.Raft.Apply(command, ApplyTimeout) })
	if err != nil {
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return 0, ErrNotLeader
		}
		return 0, fmt.Errorf("commit: %w", err)
	}
	if refused, ok := f.Response().(error); ok {
		return f.Index(), &RefusedError{refused}
	}
	return f.Index(), nil
}

// AnnounceCommit tells the other replicas at once what is committed. Raft sends that with the next
// entry, and otherwise only after up to 100 ms; a barrier is such an entry.
func (r *Replica) AnnounceCommit() { r.Raft.Barrier(ApplyTimeout) }

// await starts a raft operation and waits for it or for the end of ctx. If ctx ends first, the
// outcome is unknown. Raft has no deadlines of its own: its main loop blocks while the disk cannot
// store a term and while a snapshot arrives.
func await[F raft.Future](ctx context.Context, r *Replica, ask func() F) (none F, _ error) {
	type answer struct {
		future F
		err    error
	}
	answered := make(chan answer, 1)
	r.pendingFutures.Add(1)
	if r.closing.Load() {
		r.pendingFutures.Add(-1)
		return none, raft.ErrRaftShutdown
	}
	go func() {
		defer r.pendingFutures.Add(-1)
		f := ask()
		answered <- answer{f, f.Error()}
	}()
	select {
	case a := <-answered:
		return a.future, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// lastCommand returns the index of the last command up to an entry. Raft's log also holds entries
// of its own, which a state does not count.
func (r *Replica) lastCommand(commit uint64) (uint64, error) {
	for i := commit; i > r.State().Index; i-- {
		var l raft.Log
		err := r.Snapshots.logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			break // a snapshot of an applied state replaced it
		}
		if err != nil {
			return 0, fmt.Errorf("read entry %d: %w", i, err)
		}
		if l.Type == raft.LogCommand {
			return i, nil
		}
	}
	return r.State().Index, nil
}

// WaitForChange waits until the state changes or d has passed.
func (r *Replica) WaitForChange(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-r.Changed():
	case <-timer.C:
	}
	return nil
}

// StepDown hands leadership to another replica. It fails if there is no other.
func (r *Replica) StepDown() error { return r.Raft.LeadershipTransfer().Error() }

// TransferLeadership hands leadership to a certain voter.
func (r *Replica) TransferLeadership(ctx context.Context, v state.Coordinator) error {
	_, err := await(ctx, r, func() raft.Future {
		return r.Raft.LeadershipTransferToServer(raft.ServerID(v.Name), raft.ServerAddress(v.Address))
	})
	return err
}

// LastWriteError returns why the last write to the log failed, or nil if it succeeded.
func (r *Replica) LastWriteError() error {
	if why := r.RaftLog.writeError.Load(); why != nil {
		return *why
	}
	return nil
}

// CheckWritable returns why the disk takes no log entries, or nil if it does.
func (r *Replica) CheckWritable() error { return r.RaftLog.checkWritable() }

// Leader returns the name and address of the leader that this replica knows, or empty strings.
func (r *Replica) Leader() (name, address string) {
	a, id := r.Raft.LeaderWithID()
	return string(id), string(a)
}

// LeaderContext returns a context that ends when Leader has another answer. Call it before Leader.
func (r *Replica) LeaderContext() context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cancelLeaderCtx == nil {
		r.leaderCtx, r.cancelLeaderCtx = context.WithCancel(context.Background())
	}
	return r.leaderCtx
}

// observe is called by raft for each of its events, and has none delivered.
func (r *Replica) observe(o *raft.Observation) bool {
	if _, ok := o.Data.(raft.LeaderObservation); ok {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.cancelLeaderCtx != nil {
			r.cancelLeaderCtx()
			r.cancelLeaderCtx = nil
		}
	}
	return false
}

// Term is raft's current term.
func (r *Replica) Term() uint64 { return r.Raft.CurrentTerm() }

// RunWhileLeader calls f each time this replica becomes leader. A barrier comes first, so f sees
// everything committed before. The context of f ends with the leadership, and RunWhileLeader waits
// for f. It returns when ctx ends.
func (r *Replica) RunWhileLeader(ctx context.Context, f func(ctx context.Context, term uint64)) {
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.Raft.LeaderCh(): // only the latest change arrives, so an earlier leadership has ended
			stop()
			stop = func() {}
			term, leads := r.awaitLeaderBarrier(ctx)
			if !leads {
				continue
			}
			leaderCtx, cancel := context.WithCancel(ctx)
			done := make(chan struct{})
			go func() {
				defer close(done)
				f(leaderCtx, term)
			}()
			stop = func() { cancel(); <-done }
		}
	}
}

// awaitLeaderBarrier waits until this replica has applied everything committed before. leads is
// false if it lost leadership meanwhile.
func (r *Replica) awaitLeaderBarrier(ctx context.Context) (term uint64, leads bool) {
	for ctx.Err() == nil && r.Raft.State() == raft.Leader {
		term := r.Term()
		_, err := await(ctx, r, func() raft.Future { return r.Raft.Barrier(ApplyTimeout) })
		if err == nil && r.isLeaderIn(term) {
			r.leadTerm.Store(term)
			return term, true
		}
	}
	return 0, false
}

// StopWaitingForDisk makes raft stop retrying to store its term on a disk that refuses it.
func (r *Replica) StopWaitingForDisk() { r.RaftLog.closing.Store(true) }

// Close stops raft. With handOn, a leader first hands leadership to another replica.
func (r *Replica) Close(handOn bool) error {
	if handOn && r.Raft.State() == raft.Leader {
		_ = r.Raft.LeadershipTransfer().Error() // a lone voter has no successor
	}
	r.StopWaitingForDisk()
	r.drain()
	ended := r.Raft.Shutdown()
	err := r.trans.Close() // ends the calls that raft's goroutines wait for
	return errors.Join(err, ended.Error(), r.RaftLog.Close())
}

// drain gives raft a moment to answer what await has asked. Raft never answers an operation that is
// still queued at its shutdown, so that goroutine of await would stay for ever.
func (r *Replica) drain() {
	const moment = 5 * time.Millisecond
	r.closing.Store(true)
	for end := time.Now().Add(moment); r.pendingFutures.Load() > 0 && time.Now().Before(end); {
		time.Sleep(moment / 5)
	}
}

// FSM is the replica as raft's state machine.
type FSM Replica

// Apply applies one committed entry. It returns the refusal, or nil.
func (f *FSM) Apply(l *raft.Log) any {
	r := (*Replica)(f)
	if r.haltError != nil {
		return r.haltError
	}
	next, refused := state.Apply(r.State(), l.Index, l.Term, l.Data)
	if errors.Is(refused, state.ErrNewer) {
		return f.stop(fmt.Errorf("log entry %d: %w", l.Index, refused))
	}
	if refused != nil {
		r.refused.add(l.Index, refused)
	}
	r.SetState(next)
	if refused != nil {
		return refused
	}
	return nil
}

// stop halts this replica after an entry or snapshot of a newer version. Skipping it would make
// this replica's state differ from the others'.
func (f *FSM) stop(err error) error {
	f.haltError = err
	f.NewerVersion <- err
	return err
}

// Snapshot only captures a pointer, as states are immutable.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	r := (*Replica)(f)
	return fsmSnapshot{r.State()}, r.haltError
}

// Restore replaces the state with a snapshot's. After a snapshot of a newer version it refuses
// older ones too, because the log since then is gone.
func (f *FSM) Restore(rc io.ReadCloser) error {
	if f.haltError != nil {
		return errors.Join(f.haltError, rc.Close())
	}
	s, err := state.Read(rc)
	err = errors.Join(err, rc.Close())
	if errors.Is(err, state.ErrNewer) {
		return f.stop(fmt.Errorf("restore snapshot: %w", err))
	}
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}
	(*Replica)(f).SetState(s)
	return nil
}

type fsmSnapshot struct{ s *state.State }

// Persist writes the state.
func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := f.s.Write(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release does nothing: the state is shared.
func (fsmSnapshot) Release() {}
