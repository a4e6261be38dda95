package columncheck

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// proposalInterval is how often the node checks whether a table with shareable columns has changed.
const proposalInterval = time.Second

// proposer holds the values that the node proposes for the schemas of its jobs. Nothing is saved.
type proposer struct {
	wake chan struct{}
	// scanning is held during scans, so that an older result never replaces a newer one. Lock it
	// before mu.
	scanning sync.Mutex

	mu       sync.Mutex // guards the fields below
	allowed  []*choirv1.ShareableColumns
	scans    map[string]*valueScan // by job; replaced, never modified
	onChange func()
}

// proposalSource is a job that takes proposals, with the columns that both its terms and the
// table's owner allow.
type proposalSource struct {
	job     *trackedJob
	table   *store.Store
	columns []string
}

// valueScan is the result of searching a table for new values.
type valueScan struct {
	proposalSource
	revision uint64
	err      func() error // returns an error once scanned rows were erased, hidden or expired
	next     time.Time    // earliest time of the next scan
	values   map[string][]string
}

// AllowProposals sets the columns for which the coordinators take proposals.
func (w *Watch) AllowProposals(allowed []*choirv1.ShareableColumns) {
	p := &w.proposer
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowed = allowed
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// OnProposals sets the function that Run calls when the result of Proposals has changed.
func (w *Watch) OnProposals(f func()) {
	w.proposer.mu.Lock()
	defer w.proposer.mu.Unlock()
	w.proposer.onChange = f
}

// proposalSources returns the jobs for which the node may propose values, and the latest scans.
func (w *Watch) proposalSources() (sources []proposalSource, scans map[string]*valueScan) {
	w.proposer.mu.Lock()
	allowed, scans := w.proposer.allowed, w.proposer.scans
	w.proposer.mu.Unlock()
	if len(allowed) == 0 {
		return nil, nil
	}
	for _, j := range w.latest() {
		at := slices.IndexFunc(allowed, func(a *choirv1.ShareableColumns) bool { return a.Job == j.Job })
		table, err := w.tables.For(j.schema)
		if at < 0 || !j.Plain || err != nil || w.rowsProtected(j.schema) {
			continue
		}
		if columns := shareable(table.Schema(), allowed[at].Columns); columns != nil {
			sources = append(sources, proposalSource{j, table, columns})
		}
	}
	return sources, scans
}

// shareable returns the allowed columns that a table's schema marks. The schema may be nil.
func shareable(table *schemas.Schema, allowed []string) (columns []string) {
	if table == nil {
		return nil
	}
	for _, c := range table.Columns {
		if c.Shareable && slices.Contains(allowed, c.Name) {
			columns = append(columns, c.Name)
		}
	}
	return columns
}

// Proposals returns the values that may be sent to the coordinators. It does not read any rows.
func (w *Watch) Proposals() (all []*choirv1.ValueProposal) {
	sources, scans := w.proposalSources()
	for _, source := range sources {
		scan := scans[source.job.Job]
		if scan == nil || scan.err() != nil {
			continue
		}
		for _, column := range source.columns {
			all = append(all,
				&choirv1.ValueProposal{Job: source.job.Job, Column: column, Values: scan.values[column]})
		}
	}
	return livequality.LimitProposals(all)
}

// DescribeProposals tells the node's owner which values leave the node, and how to stop that.
func (w *Watch) DescribeProposals() (lines []string) {
	sources, _ := w.proposalSources()
	for _, source := range sources {
		lines = append(lines, fmt.Sprintf("job %s: frequent new values of %s, which are logged and "+
			"cannot be erased; to stop this, remove shareable from the table's schema or set report: false",
			source.job.Job, strings.Join(source.columns, ", ")))
	}
	for _, p := range w.Proposals() {
		lines = append(lines, fmt.Sprintf("job %s, proposed values of %s: %s", p.Job, p.Column,
			strings.Join(p.Values, ", ")))
	}
	return lines
}

// runProposals keeps the proposals up to date until ctx is cancelled.
func (w *Watch) runProposals(ctx context.Context, paused func() bool) {
	var announced []*choirv1.ValueProposal
	same := func(a, b *choirv1.ValueProposal) bool { return proto.Equal(a, b) }
	isDue := func(s proposalSource, last *valueScan) bool { return s.needsScan(last) && !paused() }
	for p := &w.proposer; ctx.Err() == nil; {
		sources := w.scanSources(ctx, isDue)
		p.mu.Lock()
		onChange := p.onChange
		p.mu.Unlock()
		if now := w.Proposals(); onChange != nil && !slices.EqualFunc(now, announced, same) {
			announced = now
			onChange()
		}
		var tick <-chan time.Time
		if sources > 0 {
			tick = time.After(proposalInterval)
		}
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-tick:
		}
	}
}

// RefreshProposals searches the tables for new values now, instead of when Run next would.
func (w *Watch) RefreshProposals(ctx context.Context) {
	w.scanSources(ctx, func(proposalSource, *valueScan) bool { return true })
}

// scanSources scans the sources that are due, and returns the number of all sources.
func (w *Watch) scanSources(ctx context.Context, isDue func(proposalSource, *valueScan) bool) int {
	p := &w.proposer
	p.scanning.Lock()
	defer p.scanning.Unlock()
	sources, last := w.proposalSources()
	scans := map[string]*valueScan{}
	for _, source := range sources {
		scan := last[source.job.Job]
		if isDue(source, scan) {
			scan = source.scan(ctx)
		}
		scans[source.job.Job] = scan
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scans = scans
	return len(sources)
}

func (s proposalSource) needsScan(last *valueScan) bool {
	if last == nil || last.job != s.job || last.table != s.table ||
		!slices.Equal(last.columns, s.columns) {
		return true
	}
	return (last.revision != s.table.Revision() || last.err() != nil) && !time.Now().Before(last.next)
}

func (s proposalSource) scan(ctx context.Context) *valueScan {
	rows, began := s.table.Snapshot(), time.Now()
	defer rows.Close()
	scan := &valueScan{proposalSource: s, revision: rows.Revision(), err: rows.Err}
	read := func(each func(schemas.Row)) error {
		return rows.Scan(func(row schemas.Row, _ *store.Meta) error {
			each(row)
			return ctx.Err()
		})
	}
	if rows.Schema() != nil && store.Misfit(rows.Schema(), s.job.schema) == "" {
		// A failed scan proposes nothing. The node's status already reports damaged storage.
		scan.values, _ = infer.ToPropose(rows.Schema(), s.job.schema, s.columns, read)
	}
	for column, values := range scan.values {
		scan.values[column] = values[:min(len(values), livequality.ListRoom(s.job.schema, column))]
	}
	scan.next = time.Now().Add(idlePerScan * time.Since(began))
	return scan
}
