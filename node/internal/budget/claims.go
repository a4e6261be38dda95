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

// ClaimFunc sends a claim to the coordinators. A claim asks them to record that this node has taken
// over another node's rows, and with them that node's privacy budget.
type ClaimFunc func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error)

const (
	retryInterval = time.Minute
	// resendInterval is how often the node resends its accepted requests for a privacy budget
	// transfer. Resending is necessary because the coordinators can lose the record of a transfer
	// when they are restored from a backup.
	resendInterval = time.Hour
)

// Run asks the coordinators to record that this node has taken over the privacy budget of restored
// rows. It retries until ctx is done. It sends nothing if the ledger has never recorded such rows
// (see Hold).
func (k *Succession) Run(ctx context.Context, ask ClaimFunc, log *slog.Logger) {
	// The delay between retries starts at one second and then doubles. It starts short because the
	// first attempt may fail only because a newly started node has not found its coordinators yet.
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
			// Resend a transfer request that was already accepted, in case the coordinators have
			// lost their record of it.
			_, err := ask(ctx, &choirv1.SucceedRequest{Record: h.Claim, Key: h.Key})
			if !IsDefinitive(err) {
				again = time.After(wait)
			}
		}
		select {
		case <-ctx.Done():
		case <-k.Wake:
		case <-again:
		}
	}
}

// claimOf returns the request for a privacy budget transfer that would unblock the rows covered by
// h. It returns nil if the node's owner must act before a request can be sent.
func (k *Succession) claimOf(h Hold) *audit.Succeeded {
	by := func(basis string) *audit.Succeeded {
		return &audit.Succeeded{Succession: audit.Succession{Node: k.Node, From: h.Node, Basis: basis}}
	}
	switch {
	// This node has left the federation and kept its rows, so it must not request the budget
	// transfer. The next node that enrols in this directory will request it.
	case h.Kept && bytes.Equal(h.Key, k.public()):
		return nil
	case h.Claim == nil && h.Quiet && h.Refused == "":
		return by(audit.BasisUnspent)
	case h.Claim == nil && h.Kept:
		return by(audit.BasisLog)
	}
	return decodeClaim(h.Claim)
}

// Settle sends each pending request for a privacy budget transfer to the coordinators once. If they
// reject a request, Settle records the reason in Hold.Refused and does not return an error for it.
func (k *Succession) Settle(ctx context.Context, ask ClaimFunc) (err error) {
	for _, h := range k.Read().Succession.Holds {
		if r := k.claimOf(h); r != nil {
			reply, callErr := ask(ctx, &choirv1.SucceedRequest{Record: audit.Encode(r), Key: h.Key})
			err = errors.Join(err, k.handleReply(h, r, reply, callErr))
		}
	}
	return err
}

// handleReply updates the ledger after the coordinators respond to a request for a privacy budget
// transfer. h is the Hold that blocks the restored rows. If the request was accepted, handleReply
// removes h. If the Hold has changed since the request was sent, handleReply does nothing.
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
	// A privacy budget limit is valid only if the Rényi order (alpha) is chosen in advance.
	// Normally the first job charged to an account determines it. Here, choose it from the spending
	// recorded in the audit log, so that a later job cannot influence it.
	logged = logged.Begin(logged.Most())
	refused, err := refusalReason(r, callErr)
	// A previous node may have left its federation and kept its rows in this directory (h.Kept). If
	// the coordinators do not know that node, it belonged to another federation. In that case, do
	// not treat their NotFound error as a rejection.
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

// IsDefinitive reports whether callErr is the coordinators' final decision on a request for a
// privacy budget transfer. If it is, retrying with another coordinator would not help. A nil error
// means acceptance, which is final.
func IsDefinitive(callErr error) bool {
	return slices.Contains([]codes.Code{codes.OK, codes.NotFound,
		codes.FailedPrecondition, codes.InvalidArgument}, status.Code(callErr))
}

// refusalReason returns the reason why the coordinators rejected a request for a privacy budget
// transfer, or "" if they accepted it. If they made no decision, for example because they were
// unreachable, it returns callErr.
//
// If the request states that the rows have spent no budget, it also counts as acceptance that the
// coordinators have no record of the rows' previous node.
func refusalReason(r *audit.Succeeded, callErr error) (string, error) {
	switch code := status.Code(callErr); {
	case callErr == nil || !IsDefinitive(callErr):
		return "", callErr
	case r.Basis == audit.BasisUnspent && code == codes.NotFound:
		return "", nil
	}
	// The message comes from a coordinator and is shown in the node owner's terminal, so truncate
	// it and escape any control characters.
	quoted := fmt.Sprintf("%.400q", status.Convert(callErr).Message())
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`), nil
}
