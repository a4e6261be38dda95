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

// ClaimFunc puts a claim to the coordinators.
type ClaimFunc func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error)

const (
	retryInterval = time.Minute
	// Coordinators that were restored from a backup may have lost a succession.
	resendInterval = time.Hour
)

// Run puts claims to the coordinators until ctx ends. Without a hold it calls nobody.
func (k *Succession) Run(ctx context.Context, ask ClaimFunc, log *slog.Logger) {
	// A node that has just started may not know its coordinators yet, so the first waits are short.
	for wait := time.Second; ctx.Err() == nil; wait = min(2*wait, retryInterval) {
		if err := k.Settle(ctx, ask); err != nil && ctx.Err() == nil && wait == retryInterval {
			log.Warn("restored rows still count as spent", "error", err)
		}
		var again <-chan time.Time
		e := k.Read().Succession
		if slices.ContainsFunc(e.Holds, func(h Hold) bool { return k.claimOf(h) != nil }) {
			again = time.After(wait)
		} else if len(e.Lifted) > 0 {
			again = time.After(resendInterval)
		}
		for _, h := range e.Lifted {
			_, _ = ask(ctx, &choirv1.SucceedRequest{Record: h.Claim, Key: h.Key}) // again in an hour
		}
		select {
		case <-ctx.Done():
		case <-k.Wake:
		case <-again:
		}
	}
}

// claimOf returns what to ask about a hold, nil if only the owner can go on.
func (k *Succession) claimOf(h Hold) *audit.Succeeded {
	by := func(basis string) *audit.Succeeded {
		return &audit.Succeeded{Succession: audit.Succession{Node: k.Node, From: h.Node, Basis: basis}}
	}
	switch {
	case h.Kept && bytes.Equal(h.Key, k.public()): // it waits for the next node
		return nil
	case h.Claim == nil && h.Quiet && h.Refused == "":
		return by(audit.BasisUnspent)
	case h.Claim == nil && h.Kept:
		return by(audit.BasisLog)
	}
	return decodeClaim(h.Claim)
}

// Settle puts each claim once. A refusal is noted with its hold, and is no error.
func (k *Succession) Settle(ctx context.Context, ask ClaimFunc) (err error) {
	for _, h := range k.Read().Succession.Holds {
		if r := k.claimOf(h); r != nil {
			reply, callErr := ask(ctx, &choirv1.SucceedRequest{Record: audit.Encode(r), Key: h.Key})
			err = errors.Join(err, k.handleReply(h, r, reply, callErr))
		}
	}
	return err
}

// handleReply takes the answer to a claim, unless the hold has changed since.
func (k *Succession) handleReply(
	h Hold, r *audit.Succeeded, reply *choirv1.SucceedReply, callErr error,
) error {
	var logged dp.Account
	if spent := reply.GetSpent(); len(spent) > 0 || callErr == nil && r.Basis == audit.BasisLog {
		if err := json.Unmarshal(spent, &logged); err != nil {
			return fmt.Errorf("the coordinators' account of node %s: %w", r.From, err)
		}
	}
	jobs := SuccessionState{Entered: reply.GetEntered()}
	if paid := reply.GetJobs(); len(paid) > 0 {
		if err := json.Unmarshal(paid, &jobs.Logged); err != nil {
			return fmt.Errorf("the coordinators' account of the jobs of node %s: %w", r.From, err)
		}
	}
	logged = logged.Begin(logged.Most()) // a later job must not choose the order of the policy's limit
	refused, err := refusalReason(r, callErr)
	otherFederation := h.Kept && status.Code(callErr) == codes.NotFound // the rows have changed federations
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

// IsDefinitive reports whether the outcome of a call is the coordinators' answer to a claim, so
// that asking another would not help.
func IsDefinitive(callErr error) bool {
	return slices.Contains([]codes.Code{codes.OK, codes.Unimplemented, codes.NotFound,
		codes.FailedPrecondition, codes.InvalidArgument}, status.Code(callErr))
}

// refusalReason returns the coordinators' reason for keeping a hold, or the error if they gave no
// answer. Rows that are not known to be protected need not wait for a log that cannot know them.
func refusalReason(r *audit.Succeeded, callErr error) (string, error) {
	switch code := status.Code(callErr); {
	case callErr == nil || !IsDefinitive(callErr):
		return "", callErr
	case r.Basis == audit.BasisUnspent && (code == codes.Unimplemented || code == codes.NotFound):
		return "", nil
	case code == codes.Unimplemented:
		return "the coordinators are too old to pass an account on; upgrade them", nil
	}
	quoted := fmt.Sprintf("%.400q", status.Convert(callErr).Message()) // it reaches the owner's terminal
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`), nil
}
