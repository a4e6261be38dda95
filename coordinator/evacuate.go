package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// quorumTimeout is how long a request to remove a coordinator waits for a majority of the
	// remaining coordinators to respond.
	quorumTimeout = 5 * time.Second
	quorumRetry   = 200 * time.Millisecond
)

// prepareRemoval ensures that the federation keeps its data and its majority without a coordinator,
// and that nodes will accept the next roster. It returns that coordinator's consent, if it gave it.
func (c operatorsService) prepareRemoval(
	ctx context.Context, s *state.State, leaving string,
) (resignation []byte, err error) {
	v, _ := s.Coordinator(leaving)
	started := c.startedCoordinators(s)
	if len(started) < s.Majority() && !c.hasStarted(s, v) {
		// Nobody can have accepted the current roster; see unstarted.go.
		if err := c.evacuate(ctx, s, started); err != nil {
			return nil, err
		}
		return nil, c.checkUnstartedRemoval(ctx, s, leaving)
	}
	if err := c.checkRemainingQuorum(ctx, s, leaving); err != nil {
		return nil, err
	}
	remaining := slices.DeleteFunc(slices.Clone(s.Coordinators),
		func(v state.Coordinator) bool { return v.Name == leaving })
	if err := c.evacuate(ctx, s, remaining); err != nil {
		return nil, err
	}
	return c.resignation(ctx, s, leaving)
}

// checkRemainingQuorum is called before a coordinator is removed. It checks that a majority of the
// remaining coordinators is reachable. Otherwise the cluster could commit nothing after the
// removal, not even a command to undo it. The check retries for up to quorumTimeout, because a
// coordinator may be slow or may have just started.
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
			return fmt.Errorf("only %d of the %d remaining coordinators respond, but %d are required for "+
				"a majority; start the coordinators that are down, or remove them first",
				alive, stay, stay/2+1)
		}
	}
}

// responsiveVoters counts the reachable coordinators, including this one. It never counts
// `leaving`, the coordinator that is being removed.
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

// evacuate is called before a coordinator is removed. It copies every required blob to the
// remaining coordinators, so that no data is lost. If a blob cannot be stored on a majority of
// them, evacuate returns an error, which prevents the removal.
func (c operatorsService) evacuate(
	ctx context.Context, s *state.State, remaining []state.Coordinator,
) error {
	remains := func(name string) bool {
		return slices.ContainsFunc(remaining,
			func(v state.Coordinator) bool { return v.Name == name })
	}
	stay := slices.DeleteFunc(c.blobPeers(), func(p blobs.Peer) bool { return !remains(p.Name) })
	all := len(remaining)
	if all == 0 {
		return errors.New("the last coordinator cannot be removed")
	}
	for _, id := range liveBlobs(s) {
		err := c.blobs.Repair(ctx, id)
		if own := (*blobs.LocalDiskError)(nil); err != nil &&
			// If this coordinator is the one being removed, it does not need its own copy of the
			// blob, so a failure to write to its disk is ignored.
			(remains(c.cfg.Name) || !errors.As(err, &own)) {
			return fmt.Errorf("fetch required blob %v: %w", id, err)
		}
		holders := 0
		if remains(c.cfg.Name) {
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
			return fmt.Errorf("required blob %v would be stored on only %d of the %d remaining "+
				"coordinators, which is not a majority: %w",
				id, holders, all, errors.Join(reasons...))
		}
	}
	return nil
}

// liveBlobs returns the "live" blobs, which are those that may still be needed:
//
//   - each job's current, best and untuned models, schemas, statistics and public datasets
//   - every blob referenced by an open round
//   - published variants and encoders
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
		add(j.Model, j.Statistics, j.Strategy, j.Best.Model, j.Subtotal.Sum)
		add(j.Shadow.Required()...)
		add(j.Subtotal.Candidates...)
		for _, spec := range j.Specs() {
			// Keep the schema even after the job has ended, because an operator may continue the
			// job later.
			add(schemaBlob(spec))
			if untuned := jobspec.Untuned(spec); untuned != nil {
				add(state.Digest(untuned))
			}
			if !j.Ended() {
				add(publicSets(spec)...)
			}
		}
		if r := j.Active(); r != nil {
			add(r.Model)
			add(slices.DeleteFunc(rounds.Blobs(r),
				func(id state.Digest) bool { return id == j.Shadow.Blob })...)
		}
	}
	add(s.OrderSecrets()...)
	add(liveEncoders(s)...)
	for _, rs := range s.Releases {
		for _, rel := range rs {
			for _, v := range rel.Variants {
				if v.Kept() && !rel.Deleted {
					add(v.Blob)
				}
			}
		}
	}
	return out
}
