// Package columncheck compares a node's columns with what a job knows of them. It counts what the
// job's schema leaves out and what lies beyond its statistics, and finds numbers in another unit
// than the federation's.
//
// CountExcluded and RangeCounter make the counts that a review sums over all nodes. A Watch keeps
// the findings about the node's own rows, for its owner. Nothing here changes what a job learns
// from.
package columncheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/platform/pause"
	"choir.example/internal/sealedfile"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Job is a job that the node works for.
type Job struct {
	Name, Model     string
	Schema          *schemas.Schema
	Masked, Private bool
}

// Watch follows the latest job of each model, and looks at its table again when that changes. It
// saves what it knows of the jobs, and no value of the rows. It is safe for concurrent use.
type Watch struct {
	tables        *store.Tables
	rowsProtected func() bool
	log           *slog.Logger
	file          sealedfile.File

	running   atomic.Bool // Run reads the large tables
	requested atomic.Bool // somebody wants findings, so Run looks even if the node rests

	mu   sync.Mutex // guards the fields below, and each job's findings
	jobs []*trackedJob
	sent map[string][]int64 // by job: the node's sums, until the statistics arrive
}

// trackedJob is a job with one version of its statistics.
type trackedJob struct {
	Job, Model string
	Plain      bool
	Digest     [32]byte // of the schema and the statistics
	Schema     json.RawMessage
	Usual      map[string]typicalBounds `json:",omitempty"`
	OddSince   map[string]uint32        `json:",omitempty"` // by column: the day on which it was found odd
	Ended      time.Time                `json:",omitzero"`  // when the node heard of the job's end

	schema *schemas.Schema
	found  Findings

	scanning sync.Mutex   // held while the table is read, before Watch.mu; guards the fields below
	table    *store.Store // that was read, at a revision
	revision uint64
	next     time.Time // when it may be read again
}

const (
	stateFile = "columns"
	// maxVersions is how many statistics of a model are kept: after a lost trial earlier ones return.
	maxVersions   = 3
	maxJobs       = 64
	maxReported   = 16
	checkInterval = 5 * time.Second
	// A table that changes all the time is read for at most one part in so many of the time.
	idlePerScan = 100
	// smallTableValues is the most values that a round or a status waits for.
	smallTableValues = 200_000
	// retentionAfterEnd is how long a job is followed after its end, while people look at what it
	// made.
	retentionAfterEnd = 7 * 24 * time.Hour
)

// Open reads the jobs that were followed. rowsProtected reports whether the node's rows are
// protected.
func Open(
	dir string, box *seal.Box, tables *store.Tables, rowsProtected func() bool, log *slog.Logger,
) *Watch {
	w := &Watch{tables: tables, rowsProtected: rowsProtected, log: log,
		file: sealedfile.In(dir, stateFile, box),
		sent: map[string][]int64{}}
	err := w.file.ReadJSON(&w.jobs)
	for _, j := range w.jobs {
		if err == nil {
			j.schema, err = schemas.ParseSchema(j.Schema)
		}
	}
	if err != nil {
		log.Warn("how the rows fit their jobs is unknown until the next round", "file", w.file.Path,
			"error", err)
		w.jobs = nil
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, stateFile,
				"removed; the node compares its columns in the next round")
		}
	}
	return w
}

// RecordSums takes the node's sums of a statistics round, so that it can tell its rows from the
// others.
func (w *Watch) RecordSums(job string, sums []int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.sent) >= maxJobs {
		clear(w.sent)
	}
	w.sent[job] = slices.Clone(sums)
}

// Follow makes a job its model's latest. It reads a small table if the statistics are new. They are
// nil before the job has any.
func (w *Watch) Follow(ctx context.Context, job Job, stats *schemas.Statistics) {
	if j := w.follow(job, stats); j != nil && w.isSmall(j) {
		w.refresh(ctx, j)
	}
}

// follow returns the job if it is new.
func (w *Watch) follow(job Job, stats *schemas.Statistics) *trackedJob {
	j := &trackedJob{Job: job.Name, Model: job.Model, Plain: !job.Masked && !job.Private,
		Schema: job.Schema.Encode(), schema: job.Schema}
	if stats != nil {
		j.Digest = sha256.Sum256(slices.Concat(j.Schema, stats.Encode()))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.IndexFunc(w.jobs, func(old *trackedJob) bool {
		return old.Model == j.Model && (stats == nil && old.Job == j.Job ||
			stats != nil && old.Digest == j.Digest)
	})
	last := slices.IndexFunc(w.jobs, func(old *trackedJob) bool { return old.Job == j.Job })
	if last >= 0 {
		j.Usual, j.found, j.OddSince = w.jobs[last].Usual, w.jobs[last].found, w.jobs[last].OddSince
	}
	switch {
	case at >= 0 && at == last && w.jobs[at].Plain == j.Plain && w.jobs[at].Ended.IsZero():
		old := w.jobs[at]
		w.jobs = slices.Insert(slices.Delete(w.jobs, at, at+1), 0, old)
		return nil
	case at >= 0 && w.jobs[at].Job == j.Job: // earlier statistics return, and tell nothing new
		j.Digest = w.jobs[at].Digest
		w.jobs = slices.Delete(w.jobs, at, at+1)
	case at >= 0: // it inherits the statistics of another job
		j.Usual = w.jobs[at].Usual
	case stats != nil:
		own, _ := schemas.NewStatistics(stats.Schema(), w.sent[j.Job]) // nil if it has sent none
		j.Usual = updateBounds(j.Usual, stats, own, job.Private)
		delete(w.sent, j.Job)
	}
	kept := map[string]int{}
	w.jobs = slices.DeleteFunc(slices.Insert(w.jobs, 0, j), func(one *trackedJob) bool {
		kept[one.Model]++
		return kept[one.Model] > maxVersions
	})
	w.jobs = w.jobs[:min(len(w.jobs), maxJobs)]
	w.save(j.Job)
	return j
}

// save writes the jobs after one has changed. w.mu must be held.
func (w *Watch) save(job string) {
	if err := w.file.WriteJSON(w.jobs); err != nil {
		w.log.Warn("what the node knows of a job's columns is not saved", "job", job, "error", err)
	}
}

// Running returns the jobs whose end the node has not heard of.
func (w *Watch) Running() (jobs []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if j.Ended.IsZero() {
			jobs = append(jobs, j.Job)
		}
	}
	return jobs
}

// End notes that a job has ended. A further task of it undoes that.
func (w *Watch) End(job string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed := false
	for _, j := range w.jobs {
		if j.Job == job && j.Ended.IsZero() {
			j.Ended, changed = time.Now(), true
		}
	}
	if changed {
		w.save(job)
	}
}

// latest returns the latest job of each model, by name, unless it has ended long ago.
func (w *Watch) latest() (all []*trackedJob) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, j := range w.jobs {
		if !slices.ContainsFunc(all, func(later *trackedJob) bool { return later.Model == j.Model }) {
			all = append(all, j)
		}
	}
	all = slices.DeleteFunc(all,
		func(j *trackedJob) bool { return !j.Ended.IsZero() && time.Since(j.Ended) > retentionAfterEnd })
	slices.SortStableFunc(all, func(a, b *trackedJob) int { return strings.Compare(a.Job, b.Job) })
	return all
}

// isSmall reports whether a job's table is read in a moment.
func (w *Watch) isSmall(j *trackedJob) bool {
	table, err := w.tables.For(j.schema)
	if err != nil {
		return true
	}
	rows := table.Snapshot()
	defer rows.Close()
	n := 0
	for _, part := range store.Parts() {
		n += rows.Count(part)
	}
	return n == 0 || n <= smallTableValues/rows.Schema().Values()
}

// refresh reads a job's table if it has changed, and logs what is new.
func (w *Watch) refresh(ctx context.Context, j *trackedJob) {
	j.scanning.Lock()
	defer j.scanning.Unlock()
	var found Findings
	var today uint32
	if table, err := w.tables.For(j.schema); err == nil {
		rows, began := table.Snapshot(), time.Now()
		defer rows.Close()
		if table == j.table && (rows.Revision() == j.revision || began.Before(j.next)) {
			return
		}
		if rows.Schema() != nil && store.Misfit(rows.Schema(), j.schema) == "" {
			found, err = j.inspect(ctx, rows)
		}
		j.table, j.next = table, time.Now().Add(delayAfterScan(time.Since(began)))
		if err != nil { // the status names damage; after an erasure the next look succeeds
			if ctx.Err() == nil && rows.Err() == nil {
				j.revision = rows.Revision()
			} else {
				j.table = nil
			}
			return
		}
		j.revision, today = rows.Revision(), livequality.DayOf(rows.Now())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logChanges(j.found, found)
	j.found = found
	since := map[string]uint32{}
	for _, outlier := range found.Odd {
		since[outlier.Column] = cmp.Or(j.OddSince[outlier.Column], today)
	}
	if !maps.Equal(since, j.OddSince) {
		j.OddSince = since
		w.save(j.Job)
	}
}

// delayAfterScan is 0 for a table that is read in a moment, so that its status is always up to
// date.
func delayAfterScan(read time.Duration) time.Duration {
	return idlePerScan * max(read-100*time.Millisecond, 0)
}

func (w *Watch) logChanges(before, now Findings) {
	if slices.Equal(before.Odd, now.Odd) && len(before.LeftOut) == len(now.LeftOut) {
		return
	}
	for _, line := range now.Lines() {
		w.log.Warn("rows do not fit a job", "job", now.Job, "reason", line)
	}
	if len(before.Odd) > 0 && len(now.Odd) == 0 {
		w.log.Info("no column is far from the federation's any more", "job", before.Job)
	}
}

// Run keeps the findings up to date until ctx ends, except while the node is paused.
func (w *Watch) Run(ctx context.Context, paused func() bool) {
	w.running.Store(true)
	defer w.running.Store(false)
	for ctx.Err() == nil {
		asked := w.requested.Swap(false)
		for _, j := range w.latest() {
			if asked || !paused() {
				w.refresh(ctx, j)
			}
		}
		_ = pause.For(ctx, checkInterval) // ctx ends the loop
	}
}

// Findings returns what does not fit, by job. It reads the tables that have changed, but leaves the
// large ones to Run if that runs.
func (w *Watch) Findings(ctx context.Context) []Findings {
	for _, j := range w.latest() {
		if w.running.Load() && !w.isSmall(j) {
			w.requested.Store(true)
		} else {
			w.refresh(ctx, j)
		}
	}
	return w.known()
}

func (w *Watch) known() (all []Findings) {
	for _, j := range w.latest() {
		w.mu.Lock()
		f := j.found
		w.mu.Unlock()
		if len(f.Odd)+len(f.LeftOut) > 0 {
			f.Told = len(f.Odd) > 0 && j.Plain && !w.rowsProtected()
			all = append(all, f)
		}
	}
	return all
}

// Reportable returns what coordinators may hear. It reads no rows.
func (w *Watch) Reportable() (all []*choirv1.OddColumn) {
	for _, f := range w.known() {
		for _, outlier := range f.Odd {
			if f.Told && len(all) < maxReported {
				all = append(all, &choirv1.OddColumn{Job: f.Job, Column: outlier.Column, How: outlier.How,
					SinceDay: w.outlierSince(f.Job, outlier.Column)})
			}
		}
	}
	return all
}

func (w *Watch) outlierSince(job, column string) uint32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.jobs, func(j *trackedJob) bool { return j.Job == job }); i >= 0 {
		return w.jobs[i].OddSince[column]
	}
	return 0
}
