// Package mlflow logs a run's settings, metrics and tags to an MLflow tracking server through its
// REST API. It does not upload files. Commands with the --mlflow flag use it as follows:
//
//	server, err := flag.Server()
//	run := server.Start(name, identity, os.Stderr)
//	run.Settings(settings)
//	run.Metrics("", round, time.Now(), metrics)
//	run.End(mlflow.Finished)
//
// A background goroutine sends the data and retries after errors. Only End waits for it, with a
// timeout. Server failures are printed as warnings and are never returned to the caller.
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

// Status is the status of a run in MLflow.
type Status string

// Run statuses. Pass one of the exported values to Run.End.
const (
	running  Status = "RUNNING"
	Finished Status = "FINISHED"
	Failed   Status = "FAILED"
	Killed   Status = "KILLED"
)

const (
	// flushInterval is the pause between uploads. It lets the metrics of several fast rounds share
	// one request.
	flushInterval = time.Second
	retryDelay    = 5 * time.Second // pause after a failed upload
	// These constants limit how long Run.End waits for the final upload. It gives up once a request
	// has gone unanswered for responseTimeout, but not before minEndWait has passed. It never waits
	// longer than maxEndWait in total.
	responseTimeout = 5 * time.Second
	minEndWait      = 250 * time.Millisecond
	maxEndWait      = time.Minute
	// maxPendingMetrics limits the number of metrics that are buffered while the server is down. A
	// full buffer uses about 60 MB.
	maxPendingMetrics = 1 << 20
)

// Run is a run in MLflow. Its methods must be called from a single goroutine.
type Run struct {
	url    string
	stderr io.Writer
	warned bool
	cancel context.CancelFunc
	wake   chan struct{} // signals that there is new data to upload
	ending chan struct{} // closed by End
	done   chan struct{} // closed when uploadLoop returns; r.page is then safe to read
	page   string        // URL of the run's page; empty unless the final upload succeeded

	mu      sync.Mutex // guards the fields below
	pending entries
	dropped bool  // true if metrics beyond maxPendingMetrics were dropped
	lastErr error // error of the last upload
	// awaitingSince is the time at which the wait for the server's current response started. It is
	// zero if no request is in progress.
	awaitingSince time.Time
}

type entries struct {
	params, tags []pair
	metrics      []metric
	status       Status
}

// Start starts logging a run. If the experiment already has a run with the same identity, Start
// resumes that run and sends only the missing data. Warnings go to stderr. The caller must call
// End.
func (s *Server) Start(name, identity string, stderr io.Writer) *Run {
	// Do not use the caller's context, so that an interrupted run is still logged.
	ctx, cancel := context.WithCancel(context.Background())
	r := &Run{url: s.url, stderr: stderr, cancel: cancel, wake: make(chan struct{}, 1),
		ending: make(chan struct{}), done: make(chan struct{}), pending: entries{status: running}}
	d := &uploader{server: s, name: name, id: fmt.Sprintf("%.16x", sha256.Sum256([]byte(identity))),
		startTime: time.Now(), onSuccess: func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.awaitingSince = time.Now() // restart the timeout for the next request
		}}
	go r.uploadLoop(ctx, d)
	return r
}

// Settings logs each JSON field of its argument as an MLflow parameter. Nested objects are
// flattened.
func (r *Run) Settings(settings any) {
	leaves := flatten("", settings)
	r.add(func(e *entries) { e.params = mergePairs(e.params, leaves) })
}

// Tags logs each JSON field of its argument as an MLflow tag with the prefix "choir.". Nested
// objects are flattened.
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

// Metrics logs each numeric JSON field of `figures` as an MLflow metric. The metric's name is the
// field's path, after an optional prefix. A value is sent only if its step is higher than all
// earlier steps of that metric. If `at` is zero, the run's start time is used.
//
// The server ignores duplicate entries. Two processes can therefore log the same run concurrently,
// provided that they pass the same timestamps.
func (r *Run) Metrics(prefix string, step int64, at time.Time, figures any) {
	leaves := flatten(prefix, figures)
	r.add(func(e *entries) {
		for _, leaf := range leaves {
			value, err := strconv.ParseFloat(leaf.Value, 64)
			// Skip values that are not finite numbers. ParseFloat accepts "NaN" and "Inf", but
			// subtracting such a value from itself does not give 0.
			if err != nil || value-value != 0 {
				continue
			}
			r.dropped = r.dropped || len(e.metrics) >= maxPendingMetrics
			if !r.dropped {
				e.metrics = append(e.metrics, metric{leaf.Key, value, max(0, at.UnixMilli()), step})
			}
		}
	})
}

// add calls the given function to modify the data that is waiting to be uploaded, and then wakes
// the upload goroutine. It also prints a warning for the first upload error.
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
		r.warn("is not accepting data; choir will retry", lastErr.Error())
	}
}

func (r *Run) warn(what, why string) {
	fmt.Fprintf(r.stderr, "warning: MLflow at %s %s: %s\n", r.url, what, format.OneLine(why))
}

// uploadLoop uploads the pending entries until End is called. It then makes up to two attempts at
// the final upload.
func (r *Run) uploadLoop(ctx context.Context, d *uploader) {
	defer close(r.done)
	for {
		select {
		case <-r.wake:
		case <-r.ending:
		}
		e := r.takePending()
		err := d.send(ctx, e)
		// The run has ended, so no later upload will resend this data. Retry once, immediately.
		if err != nil && e.status != running {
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

// takePending returns the parameters, tags, metrics and status that are waiting to be uploaded. The
// metrics stay in the queue until recordOutcome is called for a successful upload.
func (r *Run) takePending() entries {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.awaitingSince.IsZero() {
		r.awaitingSince = time.Now()
	}
	return r.pending
}

// recordOutcome records the result of uploading e. After a success, it removes the uploaded metrics
// from the queue.
//
// It also stops the response timer (r.awaitingSince), unless the upload failed after at least
// responseTimeout. In that case the timer keeps running, so that Run.End does not wait again for
// the unresponsive server.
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

// End uploads the remaining entries and the final status. It prints the URL of the run, or a
// warning if the upload is incomplete.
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
		why := "the server is not responding"
		if r.lastErr != nil {
			why = r.lastErr.Error()
		}
		r.warn("is missing some or all of this run", why)
		fmt.Fprintln(r.stderr, "hint: to upload the missing data, repeat choir job watch, or repeat "+
			"choir simulate run with --resume")
	case r.dropped:
		r.warn("is missing the later rounds of this run", "the buffer of unsent metrics overflowed")
	default:
		fmt.Fprintln(r.stderr, "reported to MLflow:", format.OneLine(r.page))
	}
}

// awaitUpload waits for the final upload. It gives up if the server stops responding, or after
// maxEndWait.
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
