package budget

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ClaimFunc sends a claim to the coordinators. A claim is a request to record that this node
// succeeds the node whose rows it has restored.
type ClaimFunc func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error)

const (
	retryInterval = time.Minute
	// Accepted claims are sent again periodically, because coordinators that were restored from a
	// backup may have lost them.
	resendInterval = time.Hour
)

// Run sends the ledger's claims to the coordinators, with retries, until ctx is done. It makes no
// calls if the ledger has never had a Hold.
func (k *Succession) Run(ctx context.Context, ask ClaimFunc, log *slog.Logger) {
	// A node that has just started may not know its coordinators yet, so the backoff starts short.
	for wait := time.Second; ctx.Err() == nil; wait = min(2*wait, retryInterval) {
		if err := k.Settle(ctx, ask); err != nil && ctx.Err() == nil && wait == retryInterval {
			log.Warn("the privacy budget of the restored rows still counts as spent", "error", err)
		}
		var again <-chan time.Time
		e := k.Read().Succession
		if slices.ContainsFunc(e.Holds, func(h Hold) bool { return k.claimOf(h) != nil }) {
			again = time.After(wait)
		} else if len(e.Lifted) > 0 {
			again = time.After(resendInterval)
		}
		for _, h := range e.Lifted {
			_, _ = ask(ctx, &choirv1.SucceedRequest{Record: h.Claim, Key: h.Key}) // retried in an hour
		}
		select {
		case <-ctx.Done():
		case <-k.Wake:
		case <-again:
		}
	}
}

// claimOf returns the claim to send in order to lift a Hold. It returns nil if there is nothing to
// send until the node owner acts.
func (k *Succession) claimOf(h Hold) *audit.Succeeded {
	by := func(basis string) *audit.Succeeded {
		return &audit.Succeeded{Succession: audit.Succession{Node: k.Node, From: h.Node, Basis: basis}}
	}
	switch {
	// this node has left; the next node in this directory will claim
	case h.Kept && bytes.Equal(h.Key, k.public()):
		return nil
	case h.Claim == nil && h.Quiet && h.Refused == "":
		return by(audit.BasisUnspent)
	case h.Claim == nil && h.Kept:
		return by(audit.BasisLog)
	}
	return decodeClaim(h.Claim)
}

// Settle sends each pending claim once. If the coordinators reject a claim, Settle records the
// reason in the hold and does not return an error for it.
func (k *Succession) Settle(ctx context.Context, ask ClaimFunc) (err error) {
	for _, h := range k.Read().Succession.Holds {
		if r := k.claimOf(h); r != nil {
			reply, callErr := ask(ctx, &choirv1.SucceedRequest{Record: audit.Encode(r), Key: h.Key})
			err = errors.Join(err, k.handleReply(h, r, reply, callErr))
		}
	}
	return err
}

// handleReply applies the coordinators' response to a claim. It does nothing if the hold has
// changed since the claim was sent.
func (k *Succession) handleReply(
	h Hold, r *audit.Succeeded, reply *choirv1.SucceedReply, callErr error,
) error {
	var logged dp.Account
	if spent := reply.GetSpent(); len(spent) > 0 || callErr == nil && r.Basis == audit.BasisLog {
		if err := json.Unmarshal(spent, &logged); err != nil {
			return fmt.Errorf("decode the coordinators' privacy account of node %s: %w", r.From, err)
		}
	}
	jobs := SuccessionState{Entered: reply.GetEntered()}
	if paid := reply.GetJobs(); len(paid) > 0 {
		if err := json.Unmarshal(paid, &jobs.Logged); err != nil {
			return fmt.Errorf("decode the coordinators' per-job privacy account of node %s: %w", r.From, err)
		}
	}
	// choose the Rényi DP order now, so that no later job can choose it
	logged = logged.Begin(logged.Most())
	refused, err := refusalReason(r, callErr)
	// If the coordinators have no record of the previous node, the rows came from another
	// federation.
	otherFederation := h.Kept && status.Code(callErr) == codes.NotFound
	if otherFederation {
		refused = ""
	}
	if err != nil || refused != "" && refused == h.Refused {
		return err
	}
	return k.Change(func(b *Snapshot) error {
		e := &b.Succession
		switch i := findHold(e.Holds, h.Key); {
		case i < 0 || !reflect.DeepEqual(e.Holds[i], h):
			return nil
		case refused != "":
			h.Refused = refused
			e.put(h)
			return nil
		case r.Basis != audit.BasisFinal:
			b.mergeMax(Snapshot{Alone: logged, Honest: logged, Succession: jobs})
		}
		e.Holds = withoutHold(e.Holds, h.Key)
		h.Claim = audit.Encode(r)
		known := slices.ContainsFunc(e.Lifted, func(l Hold) bool { return bytes.Equal(l.Claim, h.Claim) })
		if r.Basis != audit.BasisUnspent && r.From != k.Node && !known && !otherFederation {
			e.Lifted = append(slices.Clip(e.Lifted), h)
		}
		if otherFederation && !h.Quiet {
			e.Foreign = append(withoutHold(e.Foreign, h.Key), h)
		}
		return nil
	})
}

// IsDefinitive reports whether callErr (which may be nil) is the coordinators' final decision on a
// claim, so that retrying with another coordinator would not help.
func IsDefinitive(callErr error) bool {
	return slices.Contains([]codes.Code{codes.OK, codes.Unimplemented, codes.NotFound,
		codes.FailedPrecondition, codes.InvalidArgument}, status.Code(callErr))
}

// refusalReason returns the reason why the coordinators rejected a claim, or callErr if they made
// no decision.
//
// There is one exception, for a claim that the rows have spent no budget. Such a claim counts as
// accepted if the coordinators' version does not support claims, or if they have no record of the
// previous node.
func refusalReason(r *audit.Succeeded, callErr error) (string, error) {
	switch code := status.Code(callErr); {
	case callErr == nil || !IsDefinitive(callErr):
		return "", callErr
	case r.Basis == audit.BasisUnspent && (code == codes.Unimplemented || code == codes.NotFound):
		return "", nil
	case code == codes.Unimplemented:
		return "the coordinators run a version of choir that cannot transfer a privacy budget; " +
			"upgrade them", nil
	}
	// escape untrusted text for the terminal
	quoted := fmt.Sprintf("%.400q", status.Convert(callErr).Message())
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`), nil
}
