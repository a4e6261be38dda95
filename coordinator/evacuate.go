package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/rounds"
	"choir.example/coordinator/state"
	"choir.example/internal/platform/pause"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	quorumTimeout = 5 * time.Second // time in which a majority must answer before a removal
	quorumRetry   = 200 * time.Millisecond
)

// checkRemainingQuorum checks that a majority of the voters that stay is there. Without one nothing
// could be committed any more, and the removal could not be undone. It asks again for a while, as a
// voter may be slow or have just started.
func (c operatorsService) checkRemainingQuorum(
	ctx context.Context, s *state.State, leaving string,
) error {
	stay := len(s.Coordinators) - 1
	within, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	for {
		alive := c.responsiveVoters(within, s, leaving)
		if alive >= stay/2+1 {
			return nil
		}
		pause.For(within, quorumRetry)
		if within.Err() != nil {
			return fmt.Errorf("only %d of the %d coordinators that stay answer, a majority is %d; "+
				"start those that are down, or remove them first",
				alive, stay, stay/2+1)
		}
	}
}

// responsiveVoters counts the voters that answer, including this one and without the one that
// leaves.
func (c operatorsService) responsiveVoters(
	ctx context.Context, s *state.State, leaving string,
) (n int) {
	answers := c.peers.Ask(ctx, s.Coordinators, &choirv1.PresenceRequest{})
	for _, v := range s.Coordinators {
		_, ok := answers[v.Name]
		if v.Name != leaving && (ok || v.Name == c.cfg.Name) {
			n++
		}
	}
	return n
}

// evacuate makes sure that every live blob is on a majority of the voters that stay. It copies what
// this coordinator holds or can fetch. If that is not enough, the removal is refused.
func (c operatorsService) evacuate(ctx context.Context, s *state.State, leaving string) error {
	stay := slices.DeleteFunc(c.blobPeers(), func(p blobs.Peer) bool { return p.Name == leaving })
	all := len(stay)
	if leaving != c.cfg.Name {
		all++ // this one stays, too
	}
	if all == 0 {
		return errors.New("it is the last one")
	}
	for _, id := range liveBlobs(s) {
		err := c.blobs.Repair(ctx, id)
		if own := (*blobs.LocalDiskError)(nil); err != nil &&
			(leaving != c.cfg.Name || !errors.As(err, &own)) { // one that leaves may have no room
			return fmt.Errorf("get live blob %v: %w", id, err)
		}
		holders := 0
		if leaving != c.cfg.Name {
			holders++
		}
		var reasons []error
		for _, p := range stay {
			if err := c.blobs.Send(ctx, p, id); err != nil {
				reasons = append(reasons, fmt.Errorf("%s: %w", p.Name, err))
				continue
			}
			holders++
		}
		if holders < all/2+1 {
			return fmt.Errorf("live blob %v would be on %d of the %d coordinators that stay, fewer than "+
				"a majority: %w",
				id, holders, all, errors.Join(reasons...))
		}
	}
	return nil
}

// liveBlobs are the blobs that something may still need: the current and best models of jobs, their
// schemas, statistics and public sets, all that open rounds name, published variants, and encoders.
func liveBlobs(s *state.State) (out []state.Digest) {
	seen, recalled := map[state.Digest]bool{{}: true}, s.Orders.RecalledBlobs()
	add := func(ids ...state.Digest) {
		for _, id := range ids {
			if !seen[id] && !recalled[id] {
				seen[id] = true
				out = append(out, id)
			}
		}
	}
	for _, j := range s.Jobs {
		add(j.Model, j.Statistics, j.Strategy, j.Best.Model, j.Shadow.Blob)
		for _, spec := range j.Specs() {
			add(schemaBlob(spec)) // a job that has ended may be continued
			if !j.Ended() {
				add(publicSets(spec)...)
			}
		}
		if r := j.Active(); r != nil {
			add(r.Model)
			add(rounds.Blobs(r)...)
		}
	}
	add(s.OrderSecrets()...)
	add(liveEncoders(s)...)
	for _, rs := range s.Releases {
		for _, rel := range rs {
			for _, v := range rel.Variants {
				if v.Published && !rel.Deleted {
					add(v.Blob)
				}
			}
		}
	}
	return out
}
