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

// Ask puts a claim to the coordinators.
type Ask func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error)

const (
	retryEvery = time.Minute
	// Coordinators that were restored from a backup may have lost a succession.
	remindEvery = time.Hour
)

// Run puts claims to the coordinators until ctx ends. Without a hold it calls nobody.
func (k *Succession) Run(ctx context.Context, ask Ask, log *slog.Logger) {
	// A node that has just started may not know its coordinators yet, so the first waits are short.
	for wait := time.Second; ctx.Err() == nil; wait = min(2*wait, retryEvery) {
		if err := k.Settle(ctx, ask); err != nil && ctx.Err() == nil && wait == retryEvery {
			log.Warn("restored rows still count as spent", "error", err)
		}
		var again <-chan time.Time
		e := k.Read().Estate
		if slices.ContainsFunc(e.Holds, func(h Hold) bool { return k.claimOf(h) != nil }) {
			again = time.After(wait)
		} else if len(e.Lifted) > 0 {
			again = time.After(remindEvery)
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
func (k *Succession) Settle(ctx context.Context, ask Ask) (err error) {
	for _, h := range k.Read().Estate.Holds {
		if r := k.claimOf(h); r != nil {
			reply, said := ask(ctx, &choirv1.SucceedRequest{Record: audit.Encode(r), Key: h.Key})
			err = errors.Join(err, k.hear(h, r, reply, said))
		}
	}
	return err
}

// hear takes the answer to a claim, unless the hold has changed since.
func (k *Succession) hear(
	h Hold, r *audit.Succeeded, reply *choirv1.SucceedReply, said error,
) error {
	var logged dp.Account
	if spent := reply.GetSpent(); len(spent) > 0 || said == nil && r.Basis == audit.BasisLog {
		if err := json.Unmarshal(spent, &logged); err != nil {
			return fmt.Errorf("the coordinators' account of node %s: %w", r.From, err)
		}
	}
	jobs := Estate{Entered: reply.GetEntered()}
	if paid := reply.GetJobs(); len(paid) > 0 {
		if err := json.Unmarshal(paid, &jobs.Logged); err != nil {
			return fmt.Errorf("the coordinators' account of the jobs of node %s: %w", r.From, err)
		}
	}
	logged = logged.Begin(logged.Most()) // a later job must not choose the order of the policy's limit
	refused, err := refusalReason(r, said)
	stranger := h.Kept && status.Code(said) == codes.NotFound // the rows have changed federations
	if stranger {
		refused = ""
	}
	if err != nil || refused != "" && refused == h.Refused {
		return err
	}
	return k.Change(func(b *Portable) error {
		e := &b.Estate
		switch i := find(e.Holds, h.Key); {
		case i < 0 || !reflect.DeepEqual(e.Holds[i], h):
			return nil
		case refused != "":
			h.Refused = refused
			e.put(h)
			return nil
		case r.Basis != audit.BasisFinal:
			b.raise(Portable{Alone: logged, Honest: logged, Estate: jobs})
		}
		e.Holds = without(e.Holds, h.Key)
		h.Claim = audit.Encode(r)
		known := slices.ContainsFunc(e.Lifted, func(l Hold) bool { return bytes.Equal(l.Claim, h.Claim) })
		if r.Basis != audit.BasisUnspent && r.From != k.Node && !known && !stranger {
			e.Lifted = append(slices.Clip(e.Lifted), h)
		}
		if stranger && !h.Quiet {
			e.Foreign = append(without(e.Foreign, h.Key), h)
		}
		return nil
	})
}

// Answers reports whether the outcome of a call is the coordinators' answer to a claim, so that
// asking another would not help.
func Answers(said error) bool {
	return slices.Contains([]codes.Code{codes.OK, codes.Unimplemented, codes.NotFound,
		codes.FailedPrecondition, codes.InvalidArgument}, status.Code(said))
}

// refusalReason returns the coordinators' reason for keeping a hold, or the error if they gave no
// answer. Rows that are not known to be protected need not wait for a log that cannot know them.
func refusalReason(r *audit.Succeeded, said error) (string, error) {
	switch code := status.Code(said); {
	case said == nil || !Answers(said):
		return "", said
	case r.Basis == audit.BasisUnspent && (code == codes.Unimplemented || code == codes.NotFound):
		return "", nil
	case code == codes.Unimplemented:
		return "the coordinators are too old to pass an account on; upgrade them", nil
	}
	quoted := fmt.Sprintf("%.400q", status.Convert(said).Message()) // it reaches the owner's terminal
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`), nil
}
