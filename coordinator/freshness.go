package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// confirmTimeout is the time limit for checking that this coordinator is up to date. It covers
	// waiting for an election, contacting the leader and applying any missing Raft log entries.
	confirmTimeout        = 3 * time.Second
	confirmAttemptTimeout = time.Second // time limit for one request to the leader
	// confirmInterval is how often this coordinator checks in the background whether it lags behind
	// the leader.
	confirmInterval = time.Second
	// staleRecheckInterval is used instead of confirmInterval after a failed check, so that
	// recovery is detected quickly.
	staleRecheckInterval = 100 * time.Millisecond
)

// errNoLeader means that no leader could confirm that this coordinator's state is up to date. Older
// versions recognise this error by its text.
var errNoLeader = errors.New("no leader confirms what this coordinator knows")

// freshnessChecker checks whether this coordinator's state is up to date, and caches the latest
// result.
type freshnessChecker struct {
	name    string // this coordinator's name
	log     *slog.Logger
	replica *cluster.Replica
	peers   *cluster.Peers

	mu       sync.Mutex // guards the fields below
	checked  bool
	staleErr error
	// changed is closed and replaced when the first check finishes, and whenever staleErr is set or
	// cleared.
	changed chan struct{}
	// first is the state at the time when this coordinator first caught up with the leader after
	// startup. It is nil until then.
	first *state.State
	// firstSet is closed when this coordinator first catches up with the leader.
	firstSet chan struct{}
}

func newFreshnessChecker(
	name string, log *slog.Logger, replica *cluster.Replica, peers *cluster.Peers,
) *freshnessChecker {
	return &freshnessChecker{name: name, log: log, replica: replica, peers: peers,
		changed: make(chan struct{}), firstSet: make(chan struct{})}
}

// require checks that this coordinator's state is recent enough for a call with the given
// consistency level. If it is not, require returns the gRPC code Unavailable, which makes the
// client try another coordinator.
func (u *freshnessChecker) require(ctx context.Context, want freshness) error {
	var staleErr error
	switch want {
	case anyFreshness:
	case unlessBehind, unlessStale:
		staleErr = u.checkReplayed(ctx)
		if want == unlessBehind && errors.Is(staleErr, errNoLeader) && u.firstFreshState() != nil {
			staleErr = nil
		}
	case command:
		staleErr = u.await(ctx)
	default:
		staleErr = u.confirm(ctx)
	}
	if staleErr != nil {
		return status.Errorf(codes.Unavailable, "%v", staleErr)
	}
	if want == confirmed || want == command {
		u.awaitFounding(ctx)
	}
	return nil
}

// awaitFounding waits until a new federation has committed its initial configuration, which happens
// shortly after the first election. It returns no error on a timeout, because the RPC handler that
// runs next reports the problem.
func (u *freshnessChecker) awaitFounding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	_, _ = u.replica.Wait(ctx, func(s *state.State) bool { return s.Cluster != "" })
}

// checkReplayed returns an error if the latest background check found that this coordinator may be
// out of date. Just after startup, it waits for the first check to finish. Until then, the Raft log
// may be only partly replayed, so the state could lack members and tokens, or show finished rounds
// as open.
func (u *freshnessChecker) checkReplayed(ctx context.Context) error {
	freshnessChanged, _ := u.status()
	if !u.hasChecked() {
		select {
		case <-freshnessChanged:
		case <-ctx.Done():
		case <-time.After(confirmTimeout):
		}
	}
	return u.ready()
}

// confirm waits until this coordinator has applied every Raft log entry that was committed before
// the call. If the latest background check failed, confirm returns that check's error without
// waiting.
func (u *freshnessChecker) confirm(ctx context.Context) error {
	if _, staleErr := u.status(); staleErr != nil {
		return staleErr
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return u.catchUp(ctx)
}

// await is like freshnessChecker.confirm, but waits for an election if there is no leader. It gives
// up after cluster.CommitTimeout.
func (u *freshnessChecker) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	for {
		staleErr := u.confirm(ctx)
		if !errors.Is(staleErr, errNoLeader) || ctx.Err() != nil {
			return staleErr
		}
		pause.For(ctx, staleRecheckInterval)
	}
}

// catchUp requests the leader's commit index and waits until this coordinator has applied the log
// up to that index.
func (u *freshnessChecker) catchUp(ctx context.Context) error {
	index, err := u.leaderCommitIndex(ctx)
	if err != nil {
		return u.withDiskError(fmt.Errorf("%w: %w", errNoLeader, err))
	}
	_, err = u.replica.Wait(ctx, func(s *state.State) bool { return s.Index >= index })
	if err == nil {
		return nil
	}
	return u.withDiskError(fmt.Errorf("coordinator %s lags behind: it has applied %d of %d "+
		"log entries", u.name,
		u.replica.State().Index, index))
}

// withDiskError appends the disk error to staleErr if the last write to the Raft log failed.
// staleErr reports that this coordinator is out of date, and a failing disk is a likely cause.
func (u *freshnessChecker) withDiskError(staleErr error) error {
	if why := u.replica.LastWriteError(); why != nil {
		return fmt.Errorf("%w: cannot write to disk: %w", staleErr, why)
	}
	return staleErr
}

// leaderCommitIndex requests the leader's commit index. It retries across leader changes until ctx
// is cancelled.
func (u *freshnessChecker) leaderCommitIndex(ctx context.Context) (index uint64, err error) {
	for wait := 20 * time.Millisecond; ; wait = min(2*wait, 200*time.Millisecond) {
		if index, err = u.requestCommitIndex(ctx); err == nil {
			return index, nil
		}
		pause.For(ctx, wait)
		if ctx.Err() != nil {
			return 0, err
		}
	}
}

func (u *freshnessChecker) requestCommitIndex(ctx context.Context) (uint64, error) {
	index, err := u.replica.ReadIndex(ctx)
	if !errors.Is(err, cluster.ErrNotLeader) {
		return index, err
	}
	name, address := u.replica.Leader()
	if name == "" || name == u.name {
		return 0, errors.New("a majority of the coordinators must be running and able to reach " +
			"each other")
	}
	peer, err := u.peers.Client(name, address)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmAttemptTimeout)
	defer cancel()
	reply, err := peer.Committed(ctx, &choirv1.CommittedRequest{})
	if err != nil {
		return 0, fmt.Errorf("contact leader %s: %w", name, err)
	}
	return reply.Index, nil
}

// run periodically checks whether this coordinator lags behind the leader. While it lags, clients
// that are waiting for state changes, such as polling nodes, are redirected to other coordinators.
// The check costs one message per second, regardless of the number of clients.
func (u *freshnessChecker) run(ctx context.Context) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(ctx, confirmTimeout)
		staleErr := u.catchUp(within)
		cancel()
		if staleErr == nil {
			u.markFresh(u.replica.State())
		}
		if err := u.replica.CheckWritable(); staleErr == nil && err != nil {
			staleErr = fmt.Errorf("coordinator %s cannot write to its disk: %w", u.name, err)
		}
		if ctx.Err() != nil {
			return
		}
		was := u.setStale(staleErr)
		switch {
		case staleErr == nil && was != nil:
			u.log.Info("this coordinator is up to date again")
		case staleErr != nil && was == nil:
			u.log.Warn("this coordinator is redirecting nodes and operators to other coordinators",
				"reason", staleErr)
		}
		if staleErr != nil {
			pause.For(ctx, staleRecheckInterval)
		} else {
			pause.For(ctx, confirmInterval)
		}
	}
}

// firstFreshState returns the state at the time when this coordinator first caught up with the
// leader after startup. It returns nil before then. Callers use this state to distinguish new
// events from old events that were replayed from the Raft log.
func (u *freshnessChecker) firstFreshState() *state.State {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.first
}

// markFresh is called when this coordinator has caught up with the leader. The first call saves the
// state for firstFreshState, and later calls do nothing.
func (u *freshnessChecker) markFresh(now *state.State) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.first == nil {
		u.first = now
		close(u.firstSet)
	}
}

// status returns an error if this coordinator may lag behind. It also returns a channel that is
// closed when this status changes.
func (u *freshnessChecker) status() (freshnessChanged <-chan struct{}, staleErr error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.changed, u.staleErr
}

// hasChecked reports whether this coordinator has checked at least once since startup whether it is
// up to date. Before that check, the Raft log may be only partly replayed.
func (u *freshnessChecker) hasChecked() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.checked
}

// ready returns nil if the latest background check found this coordinator up to date. It returns an
// error if that check failed or no check has finished yet.
func (u *freshnessChecker) ready() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.checked {
		return errors.New("this coordinator has not yet checked whether it is up to date")
	}
	return u.staleErr
}

// setStale records the result of a background check, and returns the previous result. A nil
// staleErr means that this coordinator is up to date.
func (u *freshnessChecker) setStale(staleErr error) (was error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first := !u.checked
	was, u.staleErr, u.checked = u.staleErr, staleErr, true
	if first || (was == nil) != (staleErr == nil) {
		close(u.changed)
		u.changed = make(chan struct{})
	}
	return was
}
