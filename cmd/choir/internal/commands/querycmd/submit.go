package querycmd

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/query"
	"choir.example/internal/platform/pause"
	"choir.example/internal/present/format"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
)

// leaderTimeout is how long a call is retried while no coordinator is available.
const leaderTimeout = 20 * time.Second

// withRetry retries a call while the coordinators are electing a leader.
func withRetry(ctx context.Context, call func() error) error {
	for began := time.Now(); ; {
		err := call()
		if !rpc.HasCode(err, codes.Unavailable) || time.Since(began) > leaderTimeout ||
			pause.For(ctx, 250*time.Millisecond) != nil {
			return err
		}
	}
}

// submitQuery submits a query under a new random name, and waits for its result.
func submitQuery(
	ctx context.Context, f *client.Federation, spec *choirv1.JobSpec, stderr io.Writer,
) (*result, error) {
	spec.Name = "query-" + time.Now().UTC().Format("20060102-") + strings.ToLower(rand.Text()[:6])
	spec.Model = spec.Name
	if _, err := f.Queries().Ask(ctx, &choirv1.AskRequest{Spec: spec}); err != nil {
		if ctx.Err() != nil {
			return nil, usererr.WithHint(errInterrupted, "if the query reached the "+
				"coordinators, "+resumeHint(spec.Name))
		}
		return nil, submitError(err)
	}
	return awaitResult(ctx, f, watcher{name: spec.Name, stderr: stderr, mayRefine: hasQuantiles(spec)})
}

func hasQuantiles(spec *choirv1.JobSpec) bool {
	q, err := query.Decode(spec.Query)
	return err == nil && slices.ContainsFunc(q.Parts, func(p query.Part) bool {
		return slices.ContainsFunc(p.Measures, func(m query.Measure) bool { return len(m.Percents) > 0 })
	})
}

// awaitResult waits until a query has ended, and fetches its result.
func awaitResult(ctx context.Context, f *client.Federation, w watcher) (*result, error) {
	var status *choirv1.JobStatus
	name := w.name
	for interval := 10 * time.Millisecond; ; interval = min(interval+interval/4, 2*time.Second) {
		err := withRetry(ctx, func() (err error) {
			status, err = f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
			return err
		})
		if rpc.HasCode(err, codes.NotFound) {
			return nil, usererr.WithHint(fmt.Errorf("there is no query %q", name),
				"the coordinators keep only the results of the last 20 queries; run the query again")
		}
		if err == nil && w.hasEnded(status) {
			break
		}
		if err == nil {
			err = pause.For(ctx, interval)
		}
		if err != nil && ctx.Err() != nil {
			err = errInterrupted
		}
		if err != nil {
			return nil, usererr.WithHint(client.Explain(err), "the query is still "+
				"running; "+resumeHint(name))
		}
	}
	if status.State == "failed" {
		return nil, failureError(name, reasonpb.Of(status))
	}
	var r *result
	err := withRetry(ctx, func() (err error) {
		r, err = fetchResult(ctx, f, name)
		return err
	})
	if err != nil && ctx.Err() != nil {
		return nil, usererr.WithHint(errInterrupted, "run choir query "+
			"--resume "+name+" to print the result")
	}
	if err != nil {
		return nil, client.Explain(err)
	}
	return r, nil
}

// watcher notifies the user when a query is blocked because it is paused or needs approval.
type watcher struct {
	name        string
	stderr      io.Writer
	lastMessage string

	// mayRefine is true if the query asks for quantiles, which may need follow-up queries to become
	// precise enough.
	mayRefine bool
}

func (w *watcher) hasEnded(s *choirv1.JobStatus) bool {
	why := ""
	switch {
	case s.State == "finished" || s.State == "failed" || s.State == "stopped":
		return true
	case s.State == "paused":
		why = "is paused; to continue it, run choir job resume " + w.name
	case reasonpb.Of(s).Is(reasons.AwaitsApproval):
		why = reasonpb.Of(s).String()
		if w.mayRefine {
			why += "; precise quantiles may need follow-up queries, and each of those needs its own approval"
		}
	}
	if why != "" && why != w.lastMessage {
		fmt.Fprintf(w.stderr, "choir: the query %s\nchoir: you can stop waiting, and print the result "+
			"later with choir query --resume %s\n", format.OneLine(why), w.name)
	}
	w.lastMessage = why
	return false
}

// fetchResult downloads a finished query's specification and result.
func fetchResult(ctx context.Context, f *client.Federation, name string) (*result, error) {
	stream, err := f.Queries().GetAnswer(ctx, &choirv1.GetAnswerRequest{Name: name})
	if err != nil {
		return nil, err
	}
	r := &result{Name: name}
	var body []byte
	for {
		piece, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		body = append(body, piece.Answer...)
		if piece.Spec != nil {
			r.spec = piece.Spec
		}
	}
	if json.Unmarshal(body, &r.Answer) != nil || r.Answer == nil || !jobspec.IsQuery(r.spec) {
		return nil, fmt.Errorf("the result of query %s is malformed", name)
	}
	j, err := jobspec.Parse(r.spec, nil)
	if err != nil {
		return nil, fmt.Errorf("read query %s: %w", name, err)
	}
	r.plan = j.Query
	return r, nil
}
