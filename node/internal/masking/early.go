package masking

import (
	"context"
	"errors"
	"sync"

	"choir.example/internal/protocol"
	"choir.example/internal/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// repliesEarly reports whether the node sends its confirmation and its unmask reply along with its
// update; see secagg.Node.UnmaskEarly.
//
// The node then records the round as unmasked before it knows that all updates have arrived. If one
// is missing, the job must skip the round instead of retrying it. Only a distant node gains enough
// to accept that, and only in a round that its job can spare.
func (s *session) repliesEarly(w *Work, g *secagg.Group) bool {
	t := w.Task
	if !g.NeedsAll() || !protocol.DistantNodes.In(t.NodeProtocol) || !s.all.deps.IsDistant() {
		return false
	}
	switch d := w.Declared; {
	case d.Privacy.Protects(): // the budget must be charged before the sum can be read
		return false
	case d.MayUnmaskAgain(t.Kind):
		return true
	case d.Repeats(t.Kind, t.Key.Round):
		return false
	}
	// Prepared keys show that the previous round succeeded, and a run's first round has none before
	// it. So an unreliable node cannot make the job skip two rounds in a row.
	return s.setup != nil || t.Next != nil && t.Key.Round == t.Began+1
}

// replyEarly replaces the waits of the steps input and confirm. The coordinator holds both messages
// until the round reaches their steps. The result is that of session.confirm.
func (s *session) replyEarly(ctx context.Context, node *secagg.Node, w *Work) error {
	if err := s.prepare(node, w, node.Sharers()); err != nil {
		return err
	}
	if err := s.enter(ctx, choirv1.Step_STEP_CONFIRM); err != nil {
		return err
	}
	shares, err := node.UnmaskEarly()
	if err != nil {
		return err
	}
	sealed, err := s.release(shares)
	if errors.Is(err, errNotRecorded) {
		return s.confirm(ctx)
	}
	if err != nil {
		return err
	}
	if err := s.enter(ctx, choirv1.Step_STEP_UNMASK); err != nil {
		return err
	}

	// Only the reply to the second message matters, because it also reports a failed confirm step.
	confirming, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	confirmation := &choirv1.ExchangeRequest{Key: s.key, Step: choirv1.Step_STEP_CONFIRM,
		Message: s.reply.prepared.Confirmation()}
	wg.Go(func() {
		_, err := s.all.deps.Exchange(confirming, confirmation)
		if err != nil && confirming.Err() == nil {
			s.end(err)
		}
	})
	_, err = s.send(ctx, sealed)
	return err
}
