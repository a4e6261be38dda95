package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// time limit for getting the leader's confirmation, including an election, and for catching up
	confirmTimeout        = 3 * time.Second
	confirmAttemptTimeout = time.Second // time limit for one request to the leader
	// interval of the background check for whether this coordinator lags behind
	confirmInterval      = time.Second
	staleRecheckInterval = 100 * time.Millisecond // check interval while this coordinator lags behind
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
	changed  chan struct{} // closed after the first check, and when staleErr is set or cleared
	first    *state.State  // the first up-to-date state since startup
	firstSet chan struct{} // closed once first is set
}

func newFreshnessChecker(
	name string, log *slog.Logger, replica *cluster.Replica, peers *cluster.Peers,
) *freshnessChecker {
	return &freshnessChecker{name: name, log: log, replica: replica, peers: peers,
		changed: make(chan struct{}), firstSet: make(chan struct{})}
}

// require rejects a call with code Unavailable if this coordinator's state does not meet the
// required freshness. The client then tries the next coordinator.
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

// awaitFounding waits for the first entry of the Raft log (the genesis entry), which a new
// federation commits shortly after its first election. A timeout is ignored, because the handler of
// the waiting RPC then reports the error.
func (u *freshnessChecker) awaitFounding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	_, _ = u.replica.Wait(ctx, func(s *state.State) bool { return s.Cluster != "" })
}

// checkReplayed returns an error if this coordinator may lag behind. After startup it first waits
// for the initial freshness check. Until that check, the log may be only partly replayed, so the
// state may lack members and tokens, or show long-finished rounds as open.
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

// confirm returns nil once this coordinator has applied every entry that was committed before the
// call. If the coordinator is already known to lag behind, confirm returns that error immediately.
func (u *freshnessChecker) confirm(ctx context.Context) error {
	if _, staleErr := u.status(); staleErr != nil {
		return staleErr
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return u.catchUp(ctx)
}

// await is like confirm, but waits up to cluster.CommitTimeout for an election.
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

// withDiskError adds the likely cause to staleErr, if the last write to the log failed.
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

// run periodically checks whether this coordinator lags behind. If it does, nodes and other clients
// that are waiting here for changes are redirected to other coordinators. The check costs one
// message per second, regardless of the number of waiting clients.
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

// firstFreshState returns the first up-to-date state since startup, or nil if there has been none.
// Events that this state already contains are history, and should not be reported as new.
func (u *freshnessChecker) firstFreshState() *state.State {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.first
}

// markFresh records an up-to-date state, if it is the first one since startup.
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

// hasChecked reports whether the first check since startup has finished. Until then, the log may
// still be replaying.
func (u *freshnessChecker) hasChecked() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.checked
}

// ready returns the result of the latest check, or an error if the first check has not finished
// yet.
func (u *freshnessChecker) ready() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.checked {
		return errors.New("this coordinator has not yet checked whether it is up to date")
	}
	return u.staleErr
}

// setStale records staleErr and returns its previous value.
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
