// Package mlflow reports a run to an MLflow server, by its REST API: settings, metrics and tags,
// but no files.
//
//	server, err := flag.Server()
//	run := server.Start(name, identity, os.Stderr)
//	run.Settings(settings)
//	run.Metrics("", round, time.Now(), figures)
//	run.End(mlflow.Finished)
//
// A goroutine sends in the background, and tries again after errors. Only End waits for it,
// briefly. No trouble of the server's is an error of the caller's; it is a warning.
package mlflow

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"choir.example/internal/present/format"
)

// Status is MLflow's word for where a run stands.
type Status string

// A run ends with one of the exported statuses.
const (
	running  Status = "RUNNING"
	Finished Status = "FINISHED"
	Failed   Status = "FAILED"
	Killed   Status = "KILLED"
)

const (
	sendEvery  = time.Second     // between deliveries, so that quick rounds share a request
	retryAfter = 5 * time.Second // after an error
	// End gives up once the server has owed an answer for patience, but waits at least leastWait for
	// one, and at most mostWait in all.
	patience  = 5 * time.Second
	leastWait = 250 * time.Millisecond
	mostWait  = time.Minute
	// maxWaiting bounds the metrics that wait for a server that is down. They take about 60 MB.
	maxWaiting = 1 << 20
)

// Run is a run in MLflow. One goroutine calls its methods.
type Run struct {
	url    string
	talk   io.Writer
	warned bool
	cancel context.CancelFunc
	news   chan struct{} // there are new entries
	ending chan struct{} // closed by End
	done   chan struct{} // closed when the goroutine has ended; then page is set
	page   string        // address of the run's page, if all was delivered

	mu      sync.Mutex // guards the fields below
	waiting entries
	dropped bool      // metrics beyond maxWaiting
	trouble error     // of the last delivery
	owed    time.Time // since when the server owes an answer; zero if it owes none
}

type entries struct {
	params, tags []pair
	metrics      []metric
	status       Status
}

// Start begins to report. It continues the experiment's run with the same identity, if there is
// one, and adds only what that lacks. Warnings go to talk. The caller must call End.
func (s *Server) Start(name, identity string, talk io.Writer) *Run {
	ctx, cancel := context.WithCancel(context.Background()) // an interrupted run is reported, too
	r := &Run{url: s.url, talk: talk, cancel: cancel, news: make(chan struct{}, 1),
		ending: make(chan struct{}), done: make(chan struct{}), waiting: entries{status: running}}
	d := &delivery{server: s, name: name, id: fmt.Sprintf("%.16x", sha256.Sum256([]byte(identity))),
		began: time.Now(), answered: func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.owed = time.Now() // for the next request
		}}
	go r.deliver(ctx, d)
	return r
}

// Settings reports the leaves of a value's JSON as parameters.
func (r *Run) Settings(settings any) {
	leaves := flatten("", settings)
	r.add(func(e *entries) { e.params = withLatest(e.params, leaves) })
}

// Tags reports the leaves of a value's JSON as tags, whose names begin with choir.
func (r *Run) Tags(tags any) {
	leaves := flatten("choir", tags)
	r.add(func(e *entries) { e.tags = withLatest(e.tags, leaves) })
}

// withLatest returns a new list, in which later pairs replace those with the same key.
func withLatest(old, later []pair) (all []pair) {
	replaced := byKey(later)
	for _, p := range old {
		if replaced[p.Key] == "" {
			all = append(all, p)
		}
	}
	return append(all, later...)
}

// Metrics reports the numbers in a value's JSON, under a prefix that may be empty. A metric counts
// only if its step is higher than its earlier ones. The zero time stands for the run's start. The
// server merges equal entries, so with the same times two processes may report at once.
func (r *Run) Metrics(prefix string, step int64, at time.Time, figures any) {
	leaves := flatten(prefix, figures)
	r.add(func(e *entries) {
		for _, leaf := range leaves {
			value, err := strconv.ParseFloat(leaf.Value, 64)
			if err != nil || value-value != 0 { // a text, even NaN or Inf
				continue
			}
			r.dropped = r.dropped || len(e.metrics) >= maxWaiting
			if !r.dropped {
				e.metrics = append(e.metrics, metric{leaf.Key, value, max(0, at.UnixMilli()), step})
			}
		}
	})
}

// add changes what waits, and warns of the first trouble.
func (r *Run) add(change func(*entries)) {
	r.mu.Lock()
	change(&r.waiting)
	trouble := r.trouble
	r.mu.Unlock()
	select {
	case r.news <- struct{}{}:
	default:
	}
	if trouble != nil && !r.warned {
		r.warned = true
		r.warn("takes no reports now, and will be tried again", trouble.Error())
	}
}

func (r *Run) warn(what, why string) {
	fmt.Fprintf(r.talk, "warning: MLflow at %s %s: %s\n", r.url, what, format.OneLine(why))
}

// deliver sends what waits, until it has tried twice after End.
func (r *Run) deliver(ctx context.Context, d *delivery) {
	defer close(r.done)
	for {
		select {
		case <-r.news:
		case <-r.ending:
		}
		e := r.take()
		err := d.send(ctx, e)
		if err != nil && e.status != running { // there is no later chance
			err = d.send(ctx, e)
		}
		if ctx.Err() != nil {
			return
		}
		r.settle(e, err)
		if e.status != running {
			if err == nil {
				r.page = d.server.page(d.run.Info.Experiment, d.run.Info.ID)
			}
			return
		}
		wait := sendEvery
		if err != nil {
			wait = retryAfter
			select {
			case r.news <- struct{}{}:
			default:
			}
		}
		select {
		case <-time.After(wait):
		case <-r.ending:
		}
	}
}

// take returns what waits. The metrics stay until they are delivered.
func (r *Run) take() entries {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owed.IsZero() {
		r.owed = time.Now()
	}
	return r.waiting
}

// settle records how the delivery of e went. Only a server that hangs goes on owing its answer.
func (r *Run) settle(e entries, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trouble = err
	if err == nil {
		r.waiting.metrics = slices.Clone(r.waiting.metrics[len(e.metrics):])
	}
	if err == nil || time.Since(r.owed) < patience {
		r.owed = time.Time{}
	}
}

// End reports the rest and the status, and says where the run is, or that it is incomplete.
func (r *Run) End(status Status) {
	r.mu.Lock()
	r.waiting.status = status
	r.mu.Unlock()
	close(r.ending)
	r.await()
	r.cancel()
	<-r.done
	switch {
	case r.page == "":
		why := "it does not answer"
		if r.trouble != nil {
			why = r.trouble.Error()
		}
		r.warn("lacks some or all of this run", why)
		fmt.Fprintln(r.talk, "hint: to deliver it, repeat job watch, or simulate run with --resume")
	case r.dropped:
		r.warn("lacks the later rounds of this run", "too many metrics had to wait")
	default:
		fmt.Fprintln(r.talk, "reported to MLflow:", format.OneLine(r.page))
	}
}

// await waits for the last delivery while the server answers.
func (r *Run) await() {
	for end := time.Now().Add(mostWait); time.Now().Before(end); {
		select {
		case <-r.done:
			return
		case <-time.After(leastWait):
		}
		r.mu.Lock()
		silent := !r.owed.IsZero() && time.Since(r.owed) >= patience
		r.mu.Unlock()
		if silent {
			return
		}
	}
}
