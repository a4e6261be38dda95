package coordinator

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	attestRetry  = time.Second
	proofTimeout = 5 * time.Second // how long a node that asks for a release waits for its proof
)

// releaseName names a version of a model.
type releaseName struct {
	model   string
	version uint64
}

// attestedHead is a log head that a majority of the voters has signed, with the position of each
// release under it. It does not change.
type attestedHead struct {
	audit.Head
	roster uint64                 // version of the voter list whose majority signed
	leaves map[releaseName]uint64 // places in the log
	next   chan struct{}          // closed when a later one is there
}

func newAttestedHead() *attestedHead { return &attestedHead{next: make(chan struct{})} }

// attester gathers the voters' signatures over heads of the audit log. With them it proves to
// nodes, which trust no single coordinator, that a record was committed.
type attester struct {
	name     string                    // of this coordinator
	key      func() ed25519.PrivateKey // its certified key
	log      *slog.Logger
	replica  *cluster.Replica
	peers    *cluster.Peers
	stopping <-chan struct{} // ends the waiting for a proof

	latest atomic.Pointer[attestedHead] // covers releases, orders and regroupings
}

// run gathers the voters' signatures for a new log head when a release, an order or a regrouping is
// not covered yet, or the voters have changed. A node takes them only with the proof that they were
// committed.
func (a *attester) run(ctx context.Context) {
	releases, read, lastReported := map[releaseName]uint64{}, uint64(0), ""
	regrouped := uint64(0) // size of the log after the last regrouping
	for ctx.Err() == nil {
		changed := a.replica.Changed()
		s := a.replica.State()
		for ; read < s.Log.Size(); read++ {
			if r, err := audit.Decode(s.Log.Record(read)); err == nil {
				// records of a later version are no releases
				if r, ok := r.(*audit.Released); ok {
					releases[releaseName{r.Model, r.Version}] = read
				}
				if r, ok := r.(*audit.JobControlled); ok && r.Action == audit.ActionRegroup {
					regrouped = read + 1
				}
			}
		}
		held := a.latest.Load()
		covered := len(held.leaves) == len(releases) && held.roster == s.RosterVersion() &&
			(len(s.Orders) == 0 || s.Orders[len(s.Orders)-1].Leaf < held.Size) && regrouped <= held.Size
		if len(releases)+len(s.Orders) == 0 && regrouped == 0 || covered {
			select {
			case <-ctx.Done():
			case <-changed:
			}
			continue
		}
		h, err := a.signedHead(ctx, s, s.Majority())
		if err != nil {
			if ctx.Err() == nil && lastReported != err.Error() {
				lastReported = err.Error()
				a.log.Warn("releases are not proved to nodes yet", "error", err)
			}
			pause.For(ctx, attestRetry)
			continue
		}
		lastReported = ""
		next := newAttestedHead()
		next.Head, next.roster, next.leaves = h, s.RosterVersion(), maps.Clone(releases)
		a.latest.Store(next)
		close(held.next)
	}
}

// signedHead returns the head of a state's log with the signatures of its voters, in order of
// names. It asks all voters at once and waits until enough have signed. Fewer than a majority are
// an error.
func (a *attester) signedHead(
	ctx context.Context, s *state.State, enough int,
) (audit.Head, error) {
	h := audit.Head{Cluster: s.Cluster, Size: s.Log.Size(), Root: s.Log.Root()}
	signers, err := a.collectSignatures(ctx, s, h, enough)
	if len(signers) < s.Majority() {
		return h, fmt.Errorf("%d of %d coordinators signed the head, a majority is %d: %w", len(signers),
			len(s.Coordinators), s.Majority(), err)
	}
	for _, v := range s.Coordinators {
		if sig, ok := signers[v.Name]; ok {
			h.Signatures = append(h.Signatures, audit.Signature{Signer: v.Name, Signature: sig})
		}
	}
	return h, nil
}

// prove returns the proof that a record was committed. find returns the record's position, if a
// head covers it. prove waits until a majority has signed such a head, and returns nil after a
// timeout.
func (a *attester) prove(ctx context.Context, find func(*attestedHead) (uint64, bool)) []byte {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	for {
		held := a.latest.Load()
		if leaf, ok := find(held); ok {
			p, err := a.replica.State().Log.Prove(leaf, held.Head)
			if err != nil {
				a.log.Error("record not proved", "record", leaf, "error", err)
				return nil
			}
			return p.Encode()
		}
		select {
		case <-held.next:
		case <-a.stopping:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// signHead signs a head with this coordinator's certified key.
func (a *attester) signHead(h audit.Head) audit.Signature {
	return audit.Signature{Signer: a.name,
		Signature: seal.Sign(a.key(), audit.DomainHead, h.Message())}
}

// collectSignatures collects the voters' signatures for a head, by name, until enough have signed
// or no more will. The error says why others have not.
func (a *attester) collectSignatures(
	ctx context.Context, s *state.State, h audit.Head, enough int,
) (map[string][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	signers := map[string][]byte{a.name: a.signHead(h).Signature}
	if enough <= len(signers) {
		return signers, nil
	}
	var mu sync.Mutex // guards signers and reasons
	var reasons []error
	var wg sync.WaitGroup
	for _, v := range s.Coordinators {
		if v.Name == a.name {
			continue
		}
		wg.Go(func() {
			sig, err := a.requestSignature(ctx, v, h)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				reasons = append(reasons, fmt.Errorf("%s: %w", v.Name, err))
				if status.Code(err) == codes.DataLoss {
					a.log.Error("coordinators disagree about the log", "coordinator", v.Name, "error", err)
				}
				return
			}
			signers[v.Name] = sig
			if len(signers) >= enough {
				cancel()
			}
		})
	}
	wg.Wait()
	return signers, errors.Join(reasons...)
}

// requestSignature asks one voter for its signature over a head, and verifies it.
func (a *attester) requestSignature(
	ctx context.Context, v state.Coordinator, h audit.Head,
) ([]byte, error) {
	peer, err := a.peers.Client(v.Name, v.Address)
	if err != nil {
		return nil, err
	}
	reply, err := peer.SignHead(ctx, &choirv1.SignHeadRequest{Size: h.Size, Root: h.Root[:]})
	if err != nil {
		return nil, err
	}
	key, err := keyOf(v.Chain)
	if err != nil {
		return nil, err
	}
	sig := reply.Signature.GetSignature()
	if !seal.Verify(key, audit.DomainHead, h.Message(), sig) {
		return nil, seal.ErrSignature
	}
	return sig, nil
}
