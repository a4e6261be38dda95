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
	flushInterval = time.Second     // between deliveries, so that quick rounds share a request
	retryDelay    = 5 * time.Second // after an error
	// End gives up once the server has owed an answer for patience, but waits at least minEndWait for
	// one, and at most maxEndWait in all.
	responseTimeout = 5 * time.Second
	minEndWait      = 250 * time.Millisecond
	maxEndWait      = time.Minute
	// maxPendingMetrics bounds the metrics that wait for a server that is down. They take about 60 MB.
	maxPendingMetrics = 1 << 20
)

// Run is a run in MLflow. One goroutine calls its methods.
type Run struct {
	url    string
	stderr io.Writer
	warned bool
	cancel context.CancelFunc
	wake   chan struct{} // there are new entries
	ending chan struct{} // closed by End
	done   chan struct{} // closed when the goroutine has ended; then page is set
	page   string        // address of the run's page, if all was delivered

	mu            sync.Mutex // guards the fields below
	pending       entries
	dropped       bool      // metrics beyond maxPendingMetrics
	lastErr       error     // of the last delivery
	awaitingSince time.Time // since when the server owes an answer; zero if it owes none
}

type entries struct {
	params, tags []pair
	metrics      []metric
	status       Status
}

// Start begins to report. It continues the experiment's run with the same identity, if there is
// one, and adds only what that lacks. Warnings go to stderr. The caller must call End.
func (s *Server) Start(name, identity string, stderr io.Writer) *Run {
	ctx, cancel := context.WithCancel(context.Background()) // an interrupted run is reported, too
	r := &Run{url: s.url, stderr: stderr, cancel: cancel, wake: make(chan struct{}, 1),
		ending: make(chan struct{}), done: make(chan struct{}), pending: entries{status: running}}
	d := &uploader{server: s, name: name, id: fmt.Sprintf("%.16x", sha256.Sum256([]byte(identity))),
		startTime: time.Now(), onSuccess: func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.awaitingSince = time.Now() // for the next request
		}}
	go r.uploadLoop(ctx, d)
	return r
}

// Settings reports the leaves of a value's JSON as parameters.
func (r *Run) Settings(settings any) {
	leaves := flatten("", settings)
	r.add(func(e *entries) { e.params = mergePairs(e.params, leaves) })
}

// Tags reports the leaves of a value's JSON as tags, whose names begin with choir.
func (r *Run) Tags(tags any) {
	leaves := flatten("choir", tags)
	r.add(func(e *entries) { e.tags = mergePairs(e.tags, leaves) })
}

// mergePairs returns a new list, in which later pairs replace those with the same key.
func mergePairs(old, later []pair) (all []pair) {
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
			r.dropped = r.dropped || len(e.metrics) >= maxPendingMetrics
			if !r.dropped {
				e.metrics = append(e.metrics, metric{leaf.Key, value, max(0, at.UnixMilli()), step})
			}
		}
	})
}

// add changes what waits, and warns of the first trouble.
func (r *Run) add(change func(*entries)) {
	r.mu.Lock()
	change(&r.pending)
	lastErr := r.lastErr
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
	if lastErr != nil && !r.warned {
		r.warned = true
		r.warn("takes no reports now, and will be tried again", lastErr.Error())
	}
}

func (r *Run) warn(what, why string) {
	fmt.Fprintf(r.stderr, "warning: MLflow at %s %s: %s\n", r.url, what, format.OneLine(why))
}

// uploadLoop sends what waits, until it has tried twice after End.
func (r *Run) uploadLoop(ctx context.Context, d *uploader) {
	defer close(r.done)
	for {
		select {
		case <-r.wake:
		case <-r.ending:
		}
		e := r.takePending()
		err := d.send(ctx, e)
		if err != nil && e.status != running { // there is no later chance
			err = d.send(ctx, e)
		}
		if ctx.Err() != nil {
			return
		}
		r.recordOutcome(e, err)
		if e.status != running {
			if err == nil {
				r.page = d.server.runURL(d.run.Info.Experiment, d.run.Info.ID)
			}
			return
		}
		wait := flushInterval
		if err != nil {
			wait = retryDelay
			select {
			case r.wake <- struct{}{}:
			default:
			}
		}
		select {
		case <-time.After(wait):
		case <-r.ending:
		}
	}
}

// takePending returns what waits. The metrics stay until they are delivered.
func (r *Run) takePending() entries {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.awaitingSince.IsZero() {
		r.awaitingSince = time.Now()
	}
	return r.pending
}

// recordOutcome records how the delivery of e went. Only a server that hangs goes on owing its
// answer.
func (r *Run) recordOutcome(e entries, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastErr = err
	if err == nil {
		r.pending.metrics = slices.Clone(r.pending.metrics[len(e.metrics):])
	}
	if err == nil || time.Since(r.awaitingSince) < responseTimeout {
		r.awaitingSince = time.Time{}
	}
}

// End reports the rest and the status, and says where the run is, or that it is incomplete.
func (r *Run) End(status Status) {
	r.mu.Lock()
	r.pending.status = status
	r.mu.Unlock()
	close(r.ending)
	r.awaitUpload()
	r.cancel()
	<-r.done
	switch {
	case r.page == "":
		why := "it does not answer"
		if r.lastErr != nil {
			why = r.lastErr.Error()
		}
		r.warn("lacks some or all of this run", why)
		fmt.Fprintln(r.stderr, "hint: to deliver it, repeat job watch, or simulate run with --resume")
	case r.dropped:
		r.warn("lacks the later rounds of this run", "too many metrics had to wait")
	default:
		fmt.Fprintln(r.stderr, "reported to MLflow:", format.OneLine(r.page))
	}
}

// awaitUpload waits for the last delivery while the server answers.
func (r *Run) awaitUpload() {
	for end := time.Now().Add(maxEndWait); time.Now().Before(end); {
		select {
		case <-r.done:
			return
		case <-time.After(minEndWait):
		}
		r.mu.Lock()
		silent := !r.awaitingSince.IsZero() && time.Since(r.awaitingSince) >= responseTimeout
		r.mu.Unlock()
		if silent {
			return
		}
	}
}
