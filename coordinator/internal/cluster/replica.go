// Package cluster connects the coordinators of a federation and replicates their state with Raft.
// [Replica] applies the commands in the Raft log, in order, to the shared state. [Proposer] submits
// commands to the log. [Wire] multiplexes all protocols on a coordinator's single port, with mutual
// TLS. [Members] uses gossip to track which coordinators are alive and how busy they are.
//
// Packages coordinator and rounds use it. It contains no logic for rounds, nodes or models; package
// state defines the effect of each command.
package cluster

import (
	"cmp"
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
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/privacy/seal"

	"github.com/hashicorp/raft"
)

// ErrNotLeader is returned when an operation requires the leader and this coordinator is not the
// leader. Nothing was appended to the log.
var ErrNotLeader = errors.New("this coordinator is not the leader")

// ApplyTimeout is the timeout for adding a command to the leader's queue.
const ApplyTimeout = 2 * time.Second

// maxAppendEntries is the maximum number of log entries in one Raft message. With the raft
// library's default of 64, replication stalls when many entries are waiting. See maxAppendBytes for
// the limit on their total size.
const maxAppendEntries = 512

// Replica connects the state machine of package state to Raft. It applies committed commands in
// order and gives access to the latest state.
type Replica struct {
	name           string
	version        string // of choir, as checkpoints name it
	log            *slog.Logger
	Raft           *raft.Raft
	RaftLog        *LogStore
	Snapshots      *SnapshotStore
	trans          raftTransport
	acks           *acks
	pendingFutures atomic.Int64 // number of Raft operations that have not completed
	closing        atomic.Bool

	state atomic.Pointer[state.State]
	// leadTerm is the latest Raft term in which this replica was ready to lead. It is set after an
	// election, once the replica has applied all entries from earlier terms.
	leadTerm  atomic.Uint64
	mu        sync.Mutex // guards changed, leaderCtx and cancelLeaderCtx
	changed   chan struct{}
	leaderCtx context.Context
	// cancelLeaderCtx cancels the context that LeaderContext returned. It is called and reset to
	// nil when the leader changes.
	cancelLeaderCtx context.CancelFunc
	refused         refusals
	// haltError is the reason why this replica has stopped applying entries, or nil. Only Raft's
	// state machine goroutine uses it.
	haltError error
	// ahead is true until Raft has delivered all the entries that Load has already applied. After
	// Load, only Raft's state machine goroutine uses it.
	ahead bool
	// snapshotProtocol is a protocol version that the newest snapshot is known to have reached.
	snapshotProtocol atomic.Uint32
	// NewerVersion receives an error if the replica stops because a log entry or snapshot requires
	// a newer version of choir.
	NewerVersion chan error
}

// RefusedError reports that state.Apply rejected a command. Every replica reaches the same result,
// so retrying does not help.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string { return e.Err.Error() }
func (e *RefusedError) Unwrap() error { return e.Err }

func IsRefusal(err error) bool {
	var r *RefusedError
	return errors.As(err, &r)
}

// refusals is a ring buffer of the errors of recently rejected commands. When a follower forwards a
// command, the leader can report a rejection only as text. The follower applies the same command,
// so it can look up the original error value here.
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

// of returns the error with which the command at a log index was rejected. It returns nil if the
// buffer has no error for that index.
func (r *refusals) of(index uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.last[index%uint64(len(r.last))]; one.index == index {
		return one.err
	}
	return nil
}

// ReplicaConfig holds the settings for Replica.Open.
type ReplicaConfig struct {
	Name string
	Dir  string
	// Voters lists the initial cluster members, which are written to the log if it is empty. If
	// Voters is empty, the replica waits to receive the log from a peer.
	Voters    []Voter
	Heartbeat time.Duration
	Box       *seal.Box
	Stream    raft.StreamLayer
	Log       *slog.Logger
	Gate      *disk.Gate
	Version   string // of choir; a later start names it if it cannot reproduce the state
}

// NewReplica returns a replica with an empty state.
func NewReplica() *Replica {
	r := &Replica{changed: make(chan struct{}), NewerVersion: make(chan error, 1), acks: newAcks()}
	r.state.Store(state.New())
	return r
}

// Open opens the log and the snapshots for writing, and starts Raft. Load must have succeeded.
func (r *Replica) Open(cfg ReplicaConfig) (err error) {
	r.name, r.log = cfg.Name, cfg.Log
	r.version = fmt.Sprintf("choir %s (protocol %d)", cmp.Or(cfg.Version, "unknown"), protocol.Current)
	if r.RaftLog, err = openLog(filepath.Join(cfg.Dir, LogFile), cfg.Box.Sub("raft"),
		cfg.Gate); err != nil {
		return err
	}
	r.RaftLog.onWriteError = disk.RateLimitedError(cfg.Log,
		"cannot write to the Raft log, so this coordinator cannot acknowledge entries; check whether "+
			"the disk is full")
	logger := NewRaftLogger(cfg.Log)
	r.Snapshots, err = openSnapshots(cfg.Dir, cfg.Box, cfg.Log)
	if err == nil {
		err = cfg.Gate.Write(func() error { return restrictToOwner(r.Snapshots.Dir) })
	}
	if err != nil {
		return errors.Join(err, r.RaftLog.Close())
	}
	logs, err := raft.NewLogCache(maxAppendEntries, r.RaftLog)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), r.RaftLog.Close())
	}
	r.Snapshots.gate, r.Snapshots.logs = cfg.Gate, logs
	r.Snapshots.onWriteError = disk.RateLimitedError(cfg.Log,
		"cannot write a snapshot; keeping the previous snapshot and all later log entries; check "+
			"whether the disk is full")
	newest, err := r.Snapshots.newest()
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
	conf.TrailingLogs = trailingLogs
	conf.NoSnapshotRestoreOnStart = true // Load has restored it
	conf.Logger = logger
	if err := r.bootstrap(conf, cfg.Voters); err != nil {
		return errors.Join(err, r.trans.Close(), r.RaftLog.Close())
	}
	if r.Raft, err = raft.NewRaft(conf, (*FSM)(r), logs, r.RaftLog, r.Snapshots, r.trans); err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), r.trans.Close(), r.RaftLog.Close())
	}
	r.Raft.RegisterObserver(raft.NewObserver(nil, false, r.observe))
	return nil
}

// bootstrap writes the initial voters into an empty log.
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

// isHalfBootstrapped reports whether a crash interrupted the creation of the Raft log. Raft first
// saves the initial term, and then writes the entry that lists the voters. If that entry is
// missing, no leader can ever be elected.
func (r *Replica) isHalfBootstrapped() bool {
	term, noTerm := r.RaftLog.GetUint64([]byte(keyTerm))
	last, noIndex := r.RaftLog.LastIndex()
	snapshots, noList := r.Snapshots.List()
	return errors.Join(noTerm, noIndex, noList) == nil && term == 1 && last == 0 && len(snapshots) == 0
}

// State returns the latest applied state.
func (r *Replica) State() *state.State { return r.state.Load() }

// Changed returns a channel that is closed when the state next changes. Call Changed before State
// so that no change is missed.
func (r *Replica) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Wait blocks until cond is true for the applied state, and returns that state. It checks the
// current state first.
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

// SetState replaces the current state and wakes all waiters.
func (r *Replica) SetState(s *state.State) {
	r.state.Store(s)
	r.mu.Lock()
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
}

// Propose appends an encoded command to the log and waits until this replica has applied it.
// ErrNotLeader means that nothing was appended. A *RefusedError means that state.Apply rejected the
// command. After any other error the command may or may not have been committed.
func (r *Replica) Propose(ctx context.Context, command []byte) (index uint64, err error) {
	if len(command) > state.MaxCommand {
		return 0, &RefusedError{fmt.Errorf("the command has %d bytes; the maximum is %d", len(command),
			state.MaxCommand)}
	}
	// Keep a command out of the Raft log if some coordinators might be too old to read it.
	if err := r.State().Understands(command); err != nil {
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

// AnnounceCommit makes the other replicas apply newly committed entries without delay. Raft
// normally sends the commit index with the next entry, or after up to 100 ms if there is none.
// AnnounceCommit appends an empty entry (a barrier), so that the index is sent immediately.
func (r *Replica) AnnounceCommit() { r.Raft.Barrier(ApplyTimeout) }

// await starts a Raft operation and waits until it completes or ctx is done. If ctx is done first,
// the operation's outcome is unknown.
//
// Raft operations have no deadline of their own. They can block for a long time, for example while
// Raft retries a write of its term or receives a snapshot.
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

// lastCommand returns the index of the last command at or before the given commit index. It skips
// Raft's internal entries, which do not advance State.Index.
func (r *Replica) lastCommand(commit uint64) (uint64, error) {
	for i := commit; i > r.State().Index; i-- {
		var l raft.Log
		err := r.Snapshots.logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			// The entry was deleted after a snapshot was taken, so the current state already
			// includes it.
			break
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

// StepDown transfers leadership to another voter. It fails if there is no other voter.
func (r *Replica) StepDown() error { return r.Raft.LeadershipTransfer().Error() }

// TransferLeadership transfers leadership to the voter v.
func (r *Replica) TransferLeadership(ctx context.Context, v state.Coordinator) error {
	_, err := await(ctx, r, func() raft.Future {
		return r.Raft.LeadershipTransferToServer(raft.ServerID(v.Name), raft.ServerAddress(v.Address))
	})
	return err
}

// LastWriteError returns the error of the last write to the log, or nil if that write succeeded.
func (r *Replica) LastWriteError() error {
	if why := r.RaftLog.writeError.Load(); why != nil {
		return *why
	}
	return nil
}

// CheckWritable returns the error that prevents writes to the log, or nil if the log is writable.
func (r *Replica) CheckWritable() error { return r.RaftLog.checkWritable() }

// Leader returns the name and address of the current leader, or empty strings if no leader is
// known.
func (r *Replica) Leader() (name, address string) {
	a, id := r.Raft.LeaderWithID()
	return string(id), string(a)
}

// LeaderContext returns a context that is cancelled when the leader changes. Call LeaderContext
// before Leader so that no change is missed.
func (r *Replica) LeaderContext() context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cancelLeaderCtx == nil {
		r.leaderCtx, r.cancelLeaderCtx = context.WithCancel(context.Background())
	}
	return r.leaderCtx
}

// observe is called by the raft library for each Raft event. When the leader changes, it cancels
// the context that LeaderContext returned. It always returns false, because the library would
// otherwise also deliver the event to a channel.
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

// Term returns the current Raft term.
func (r *Replica) Term() uint64 { return r.Raft.CurrentTerm() }

// RunWhileLeader calls f each time this replica becomes the leader. Before calling f, it waits
// until the replica has applied all previously committed entries. When leadership is lost, it
// cancels f's context and waits for f to return. RunWhileLeader returns when ctx is done.
func (r *Replica) RunWhileLeader(ctx context.Context, f func(ctx context.Context, term uint64)) {
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return
		// Leadership has changed. Always stop the running call of f before starting a new one. This
		// replica may have lost and regained leadership, and Raft may have dropped the notification
		// of the loss.
		case <-r.Raft.LeaderCh():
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

// awaitLeaderBarrier waits until this replica has applied all previously committed entries. It
// returns the current term and true, or false if the replica lost leadership while waiting.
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

// StopWaitingForDisk must be called before shutdown if the disk may be failing. A failed write of
// the Raft term is otherwise retried forever, which would prevent Raft from stopping.
func (r *Replica) StopWaitingForDisk() { r.RaftLog.closing.Store(true) }

// Close stops Raft. If clean is true, a leader first transfers leadership to another replica, and
// the state is saved in a snapshot. Close succeeds even if that snapshot cannot be written.
func (r *Replica) Close(clean bool) error {
	if clean && r.Raft.State() == raft.Leader {
		// The transfer is best effort. It fails, for example, if there is no other coordinator.
		_ = r.Raft.LeadershipTransfer().Error()
	}
	r.StopWaitingForDisk()
	r.drain()
	ended := r.Raft.Shutdown()
	// Close the transport before waiting for the shutdown to finish. This aborts any RPCs on which
	// Raft's goroutines are blocked.
	err := errors.Join(r.trans.Close(), ended.Error())
	if clean {
		if err := r.saveFinalState(); err != nil && !errors.Is(err, disk.ErrKilled) {
			r.log.Warn("cannot take a snapshot before stopping; the next start will replay the Raft log",
				"error", err)
		}
	}
	return errors.Join(err, r.RaftLog.Close())
}

// drain is called before shutdown and waits briefly for pending Raft operations to complete. Raft
// never completes an operation that is still queued at shutdown, so the goroutine that waits for it
// (see await) would leak.
func (r *Replica) drain() {
	const moment = 5 * time.Millisecond
	r.closing.Store(true)
	for end := time.Now().Add(moment); r.pendingFutures.Load() > 0 && time.Now().Before(end); {
		time.Sleep(moment / 5)
	}
}

// FSM adapts a Replica to the raft.FSM interface.
type FSM Replica

// Apply applies one committed entry. It returns an error if the command was rejected, and nil
// otherwise.
func (f *FSM) Apply(l *raft.Log) any {
	r := (*Replica)(f)
	if r.haltError != nil {
		return r.haltError
	}
	old := r.State()
	if r.ahead {
		r.ahead = l.Index < old.Index
		return nil
	}
	next, refused := state.Apply(old, l.Index, l.Term, l.Data)
	if errors.Is(refused, state.ErrNewer) {
		return f.stop(fmt.Errorf("log entry %d: %w", l.Index, refused))
	}
	if refused != nil {
		r.refused.add(l.Index, refused)
	}
	r.noteApplied(old, next)
	r.SetState(next)
	if refused != nil {
		return refused
	}
	return nil
}

// stop halts this replica because it has received a log entry or snapshot from a newer version of
// choir. The replica cannot skip that data, because its state would then differ from the other
// replicas' state.
func (f *FSM) stop(err error) error {
	f.haltError = err
	f.NewerVersion <- err
	return err
}

// Snapshot returns a snapshot of the current state. It only copies a pointer, because states are
// immutable.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	r := (*Replica)(f)
	if r.ahead {
		// Raft would label the snapshot with an earlier index than that of the state.
		return nil, errors.New("the state is ahead of the entries that Raft has delivered")
	}
	return fsmSnapshot{r.State()}, r.haltError
}

// Restore replaces the state with the content of a snapshot.
//
// If the snapshot was written by a newer version of choir, the replica halts. Restore then rejects
// older snapshots too, because the log entries needed to catch up from them have been deleted.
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
	f.ahead = false
	f.snapshotProtocol.Store(s.Speaks())
	(*Replica)(f).SetState(s)
	return nil
}

type fsmSnapshot struct{ s *state.State }

// Persist writes the state to sink.
func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := f.s.Write(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// Release does nothing, because the snapshot holds no resources of its own.
func (fsmSnapshot) Release() {}
