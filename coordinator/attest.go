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
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	attestRetry = time.Second
	// proofTimeout is how long a node's request for a release waits for the proof that the release
	// is in the audit log.
	proofTimeout = 5 * time.Second
)

// releaseName identifies a release by model name and version.
type releaseName struct {
	model   string
	version uint64
}

// attestedHead is a log head that a majority of the coordinators has signed. It also records the
// position of each release in the audit log up to that head. It is immutable.
type attestedHead struct {
	audit.Head
	// roster is the version of the roster that was current when the coordinators signed this head.
	roster uint64
	leaves map[releaseName]uint64 // position of each release in the audit log
	next   chan struct{}          // closed when a newer head is available
}

func newAttestedHead() *attestedHead { return &attestedHead{next: make(chan struct{})} }

// attester collects the coordinators' signatures over heads of the audit log. Nodes do not trust
// any single coordinator, so they need these signatures as proof that a record was committed.
type attester struct {
	name    string                    // this coordinator's name
	key     func() ed25519.PrivateKey // returns this coordinator's signing key
	log     *slog.Logger
	replica *cluster.Replica
	peers   *cluster.Peers
	// stopping is closed on shutdown. Requests that are waiting for a proof then return without
	// one.
	stopping <-chan struct{}

	// latest is the newest log head that a majority of the coordinators has signed.
	latest atomic.Pointer[attestedHead]
}

// run keeps the signed log head up to date. Nodes need a signed head as proof that the following
// audit records were committed: releases, erasure orders, recall orders, regroupings and key
// replacements. Whenever such a record is added or the roster changes, the coordinators are asked
// to sign a new head.
func (a *attester) run(ctx context.Context) {
	releases, read, lastReported := map[releaseName]uint64{}, uint64(0), ""
	// `regrouped` is the number of audit records up to and including the latest change to fixed
	// sets. To prove that change to nodes, a signed log head must cover all these records.
	regrouped := uint64(0)
	for ctx.Err() == nil {
		changed := a.replica.Changed()
		s := a.replica.State()
		for ; read < s.Log.Size(); read++ {
			if r, err := audit.Decode(s.Log.Record(read)); err == nil {
				// Remember the position of each release in the audit log, so that nodes can be sent
				// a proof of the release.
				if r, ok := r.(*audit.Released); ok {
					releases[releaseName{r.Model, r.Version}] = read
				}
				if r, ok := r.(*audit.JobControlled); ok && r.Action == audit.ActionRegroup {
					regrouped = read + 1
				}
				if r.Kind() == audit.KindKeyReplaced {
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
				a.log.Warn("cannot yet get the signed log head that nodes need to verify releases; retrying",
					"error", err)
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

// signedHead asks all coordinators concurrently to sign the head of the audit log in s. `enough` is
// the number of signatures to wait for. The returned head has its signatures sorted by coordinator
// name. It is an error if fewer than a majority of the coordinators sign.
func (a *attester) signedHead(
	ctx context.Context, s *state.State, enough int,
) (audit.Head, error) {
	h := audit.Head{Cluster: s.Cluster, Size: s.Log.Size(), Root: s.Log.Root()}
	signers, err := a.collectSignatures(ctx, s, h, enough)
	if len(signers) < s.Majority() {
		return h, fmt.Errorf("only %d of %d coordinators signed the log head, but %d are required: %w",
			len(signers),
			len(s.Coordinators), s.Majority(), err)
	}
	for _, v := range s.Coordinators {
		if sig, ok := signers[v.Name]; ok {
			h.Signatures = append(h.Signatures, audit.Signature{Signer: v.Name, Signature: sig})
		}
	}
	return h, nil
}

// prove returns a proof that a record is in the audit log. It waits until a majority of the
// coordinators has signed a log head that includes the record, and returns nil on a timeout. The
// find callback must return the record's position in the log, and report whether the given head
// includes the record.
func (a *attester) prove(ctx context.Context, find func(*attestedHead) (uint64, bool)) []byte {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	for {
		held := a.latest.Load()
		if leaf, ok := find(held); ok {
			p, err := a.replica.State().Log.Prove(leaf, held.Head)
			if err != nil {
				a.log.Error("cannot create the inclusion proof for an audit record",
					"record", leaf, "error", err)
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

// signHead signs a log head with this coordinator's certified key.
func (a *attester) signHead(h audit.Head) audit.Signature {
	return audit.Signature{Signer: a.name,
		Signature: seal.Sign(a.key(), audit.DomainHead, h.Message())}
}

// collectSignatures asks each coordinator to sign a log head, and returns the signatures by
// coordinator name. It returns as soon as it has the required number of signatures (`enough`), or
// when all requests have finished. The error lists the requests that failed.
func (a *attester) collectSignatures(
	ctx context.Context, s *state.State, h audit.Head, enough int,
) (map[string][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	signers := map[string][]byte{a.name: a.signHead(h).Signature}
	if enough <= len(signers) {
		return signers, nil
	}
	var mu sync.Mutex // guards `signers` and `reasons`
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
					a.log.Error("coordinators have conflicting audit logs", "coordinator", v.Name, "error", err)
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

// requestSignature requests one voter's signature over a log head and verifies the signature.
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
