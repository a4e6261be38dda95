// Package columncheck checks a node's columns against a job's schema and statistics. It counts the
// rows and values that the schema excludes. It counts the values that lie outside the ranges in the
// statistics. It also detects numeric columns that use a different unit from the rest of the
// federation.
//
// CountExcluded and RangeCounter produce counts that a recurring job's review sums across nodes. A
// Watch keeps the results of the checks up to date for the node owner, and tells the trainer
// when to wait for the owner. This package never changes the data that a job trains on.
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
	"choir.example/internal/data/validate"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/memo"
	"choir.example/internal/platform/pause"
	"choir.example/internal/sealedfile"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// Job describes a job in which the node participates.
type Job struct {
	Name, Model     string
	Schema          *schemas.Schema
	Statuses        *choirv1.LabelStatuses // nil if unknown
	Masked, Private bool
	// Waits is true if the node declines the job while its units seem to differ.
	Waits    bool
	Baskets  bool // whether the job trains a basket recommender
	Recurs   bool
	Restarts uint64 // how often the job was restarted
}

// Watch tracks the latest job of each model, and rechecks the job's table whenever the table
// changes. It saves information about the jobs, but no values from the rows. It is safe for
// concurrent use.
type Watch struct {
	tables        *store.Tables
	rowsProtected func(*schemas.Schema) bool
	log           *slog.Logger
	file          sealedfile.File
	proposer      proposer

	// running is true while Watch.Run is active. Large tables are then scanned in the background by
	// Watch.Run, and not by Watch.Findings.
	running atomic.Bool
	// requested is true if a caller has asked for findings since the last scan. It makes Watch.Run
	// scan the tables even if the node is paused.
	requested atomic.Bool

	mu   sync.Mutex // guards the fields below, and each job's findings
	jobs []*trackedJob
	// `sent` maps each job to this node's contribution to the job's column statistics. When the
	// federation's statistics arrive, the contribution is subtracted from them, and the map entry
	// is deleted.
	sent map[string][]int64

	lastEncoded memo.Last[jobInputs, encodedInputs]
}

type jobInputs struct {
	schema *schemas.Schema
	stats  *schemas.Statistics // may be nil
}

type encodedInputs struct {
	schema []byte
	digest [32]byte // of the schema and the statistics; zero without statistics
}

func (in jobInputs) encode() encodedInputs {
	e := encodedInputs{schema: in.schema.Encode()}
	if in.stats != nil {
		e.digest = sha256.Sum256(slices.Concat(e.schema, in.stats.Encode()))
	}
	return e
}

// trackedJob holds the state of the column checks for one job. If the job's statistics are
// recomputed, each version of them gets its own trackedJob.
type trackedJob struct {
	Job, Model string
	Plain      bool
	Waits      bool     `json:",omitempty"`
	Baskets    bool     `json:",omitempty"`
	Recurs     bool     `json:",omitempty"`
	Restarts   uint64   `json:",omitempty"`
	Digest     [32]byte // digest of the schema and the statistics
	Schema     json.RawMessage
	Usual      map[string]typicalBounds `json:",omitempty"`
	// OddSince maps each column whose values are unusually large or small to the day on which that
	// was first detected.
	OddSince map[string]uint32 `json:",omitempty"`
	// Label is the job's label, if that differed from the table's in the last task.
	Label *tablespec.Label `json:",omitempty"`
	// Ended is when the node learned that the job had ended. It is zero until then.
	Ended time.Time `json:",omitzero"`

	schema *schemas.Schema
	found  Findings

	// scanning is a mutex that is held while the job's table is scanned. It guards the fields
	// below. If Watch.mu is needed too, lock this mutex first.
	scanning sync.Mutex
	table    *store.Store // the table that was last scanned
	revision uint64
	next     time.Time // earliest time of the next scan
	// confirmed holds the owner's confirmation at the time of the last scan.
	confirmed map[string]validate.TypicalRange
}

const (
	stateFile = "columns"
	// maxVersions is how many versions of the column statistics are remembered for each model.
	// Older versions are needed because a job reverts to its earlier statistics after an
	// unsuccessful trial.
	maxVersions   = 3
	maxJobs       = 64
	maxReported   = 16
	checkInterval = 5 * time.Second
	// idlePerScan is the ratio of idle time to scan time after a slow scan. It limits the time
	// spent on rescanning a table that changes continuously.
	idlePerScan = 100
	// smallTableValues is the maximum number of values in a table that is scanned immediately,
	// while a round or a status request waits. Larger tables are scanned in the background.
	smallTableValues = 200_000
	// retentionAfterEnd is how long a job is still tracked after it ends, so that its findings are
	// available while users inspect its results.
	retentionAfterEnd = 7 * 24 * time.Hour
)

// Open returns a Watch and loads the tracked jobs from `dir`. The rowsProtected callback reports
// whether the rows that a schema reads are protected. If they are, the Watch's findings are not
// reported to the coordinators.
func Open(
	dir string, box *seal.Box, tables *store.Tables, rowsProtected func(*schemas.Schema) bool,
	log *slog.Logger,
) *Watch {
	w := &Watch{tables: tables, rowsProtected: rowsProtected, log: log,
		file: sealedfile.In(dir, stateFile, box),
		sent: map[string][]int64{}, proposer: proposer{wake: make(chan struct{}, 1)}}
	err := w.file.ReadJSON(&w.jobs)
	for _, j := range w.jobs {
		if err == nil {
			j.schema, err = schemas.ParseSchema(j.Schema)
		}
	}
	if err != nil {
		log.Warn("cannot read the saved column checks; they resume with the next round",
			"file", w.file.Path,
			"error", err)
		w.jobs = nil
		if errors.Is(err, seal.ErrSealed) && os.Remove(w.file.Path) == nil {
			sealedfile.RecordRepair(dir, stateFile,
				"removed; the node checks its columns again in the next round")
		}
	}
	return w
}

// RecordSums stores the node's sums from a statistics round, so that they can later be subtracted
// from the federation's statistics.
func (w *Watch) RecordSums(job string, sums []int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.sent) >= maxJobs {
		clear(w.sent)
	}
	w.sent[job] = slices.Clone(sums)
}

// Follow starts checking the node's rows against a job. The job replaces any earlier job for the
// same model. If the job's statistics are new and the table is small, Follow scans the table
// immediately. `stats` is nil if the job has no statistics yet.
func (w *Watch) Follow(ctx context.Context, job Job, stats *schemas.Statistics) {
	if j := w.follow(job, stats); j != nil && w.isSmall(j) {
		w.refresh(ctx, j)
	}
}

// follow starts tracking a job and returns its entry. It returns nil if the job is already tracked
// with the same statistics.
func (w *Watch) follow(job Job, stats *schemas.Statistics) *trackedJob {
	inputs := jobInputs{job.Schema, stats}
	encoded := w.lastEncoded.Get(inputs, inputs.encode)
	j := &trackedJob{Job: job.Name, Model: job.Model, Plain: !job.Masked && !job.Private,
		Schema: encoded.schema, Digest: encoded.digest, schema: job.Schema, Baskets: job.Baskets,
		Waits: job.Waits, Recurs: job.Recurs, Restarts: job.Restarts}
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
	case at >= 0 && at == last && w.jobs[at].Plain == j.Plain && w.jobs[at].Waits == j.Waits &&
		w.jobs[at].Recurs == j.Recurs && w.jobs[at].Ended.IsZero():
		old := w.jobs[at]
		w.jobs = slices.Insert(slices.Delete(w.jobs, at, at+1), 0, old)
		return nil
	// The job has reverted to column statistics that it used before, which happens after an
	// unsuccessful trial run. Keep each column's current range of typical values.
	case at >= 0 && w.jobs[at].Job == j.Job:
		j.Digest = w.jobs[at].Digest
		w.jobs = slices.Delete(w.jobs, at, at+1)
	// This job reuses another job's statistics. Copy that job's ranges of typical values.
	case at >= 0:
		j.Usual = w.jobs[at].Usual
	case stats != nil:
		// `own` holds this node's column statistics. It is nil if the node did not contribute to
		// the federation's statistics.
		own, _ := schemas.NewStatistics(stats.Schema(), w.sent[j.Job])
		before := j.Usual
		j.Usual = updateBounds(before, stats, own, job.Private)
		if job.Masked && job.Waits {
			keepWidth(j.Usual, before)
		}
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

// save writes all tracked jobs to disk. The job argument names the job that changed, for logging.
// w.mu must be held.
func (w *Watch) save(job string) {
	if err := w.file.WriteJSON(w.jobs); err != nil {
		w.log.Warn("cannot save the column checks for a job", "job", job, "error", err)
	}
}

// Running returns the names of the tracked jobs that are not known to have ended.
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

// End records that a job has ended. If the node later receives another task for the job, the job is
// treated as running again.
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

// latest returns the latest job of each model, sorted by job name. It omits jobs that ended more
// than retentionAfterEnd ago.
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

// isSmall reports whether a job's table is small enough to scan synchronously.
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

// refresh rescans a job's table if it has changed, and logs any new findings.
func (w *Watch) refresh(ctx context.Context, j *trackedJob) {
	j.scanning.Lock()
	defer j.scanning.Unlock()
	var found Findings
	var today uint32
	if table, err := w.tables.For(j.schema); err == nil {
		rows, began := table.Snapshot(), time.Now()
		defer rows.Close()
		confirmed := table.ConfirmedUnits()
		if table == j.table && (rows.Revision() == j.revision || began.Before(j.next)) &&
			maps.Equal(confirmed, j.confirmed) {
			return
		}
		j.confirmed = confirmed
		if rows.Schema() != nil && store.Misfit(rows.Schema(), j.schema) == "" {
			found, err = j.inspect(ctx, rows, confirmed)
		}
		j.table, j.next = table, time.Now().Add(delayAfterScan(time.Since(began)))
		// A failed scan is not logged. The node's status already reports damaged storage, and a
		// scan that an erasure interrupted succeeds the next time.
		if err != nil {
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

// delayAfterScan returns how long to wait after a scan that took the given time. It is 0 for a fast
// scan, so the status of a small table is always up to date.
func delayAfterScan(read time.Duration) time.Duration {
	return idlePerScan * max(read-100*time.Millisecond, 0)
}

func (w *Watch) logChanges(before, now Findings) {
	// New items are normal for a basket recommender.
	if slices.Equal(before.Odd, now.Odd) && (now.Baskets || len(before.LeftOut) == len(now.LeftOut)) {
		return
	}
	for _, line := range now.Lines() {
		w.log.Warn("this node's rows do not match a job", "job", now.Job, "reason", line.String())
	}
	if len(before.Odd) > 0 && len(now.Odd) == 0 {
		w.log.Info("all columns now match the federation's typical values", "job", before.Job)
	}
}

// Run keeps the findings and proposals up to date until ctx is cancelled. While the node is paused,
// Run scans the tables only after a caller has asked for findings.
func (w *Watch) Run(ctx context.Context, paused func() bool) {
	w.running.Store(true)
	defer w.running.Store(false)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { w.runProposals(ctx, paused) })
	for ctx.Err() == nil {
		asked := w.requested.Swap(false)
		for _, j := range w.latest() {
			if asked || !paused() {
				w.refresh(ctx, j)
			}
		}
		_ = pause.For(ctx, checkInterval) // If ctx is cancelled, the loop condition ends the loop.
	}
}

// Findings returns the mismatches between the node's rows and each job. It first rescans the tables
// that have changed. If Run is active, large tables are rescanned in the background instead, so
// their findings may be out of date.
func (w *Watch) Findings(ctx context.Context) []Findings {
	w.rescan(ctx)
	return w.known()
}

func (w *Watch) rescan(ctx context.Context) {
	for _, j := range w.latest() {
		if w.running.Load() && !w.isSmall(j) {
			w.requested.Store(true)
		} else {
			w.refresh(ctx, j)
		}
	}
}

func (w *Watch) known() (all []Findings) {
	for _, j := range w.latest() {
		w.mu.Lock()
		f := j.found
		w.mu.Unlock()
		if len(f.Odd)+len(f.LeftOut) > 0 {
			f.Told = len(f.Odd) > 0 && j.Plain && !w.rowsProtected(j.schema)
			f.Proposed = slices.ContainsFunc(w.Proposals(),
				func(p *choirv1.ValueProposal) bool { return p.Job == f.Job })
			all = append(all, f)
		}
	}
	return all
}

// Reportable returns the findings that may be sent to the coordinators. It does not read any rows.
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
