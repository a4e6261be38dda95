// Package jobwatch fetches the status of a job with all its rounds, for operators' CLI commands and
// web pages. A long job has more rounds than fit in one message, and a watch stream carries only
// the rounds that changed, so this package reassembles the full list.
package jobwatch

import (
	"context"
	"slices"

	choirv1 "choir.example/proto/choir/v1"
)

// pageSize is the number of round attempts to fetch per request. A page takes about 1 MB, and the
// message size limit is 4 MiB.
const pageSize = 8192

// Get returns a job's status. The status lists only the most recent `last` round attempts, or all
// attempts if `last` is 0.
func Get(
	ctx context.Context, c choirv1.OperatorsClient, name string, last int,
) (*choirv1.JobStatus, error) {
	return GetWithRuns(ctx, c, name, last, 0)
}

// GetWithRuns is like Get, but also requests the given number of the job's latest runs.
func GetWithRuns(
	ctx context.Context, c choirv1.OperatorsClient, name string, last int, runs uint32,
) (*choirv1.JobStatus, error) {
	page := uint32(pageSize)
	if last > 0 {
		page = uint32(min(last, pageSize))
	}
	s, err := c.GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: page, Runs: runs})
	if err != nil {
		return nil, err
	}
	from := uint64(0)
	if all := int(s.Earlier) + len(s.Rounds); last > 0 && last < all {
		from = uint64(all - last)
	}
	return s, extend(ctx, c, s, nil, from)
}

// Watch is a stream of status updates for a job. Each status includes all rounds.
type Watch struct {
	ctx    context.Context
	client choirv1.OperatorsClient
	stream choirv1.Operators_WatchJobClient
	rounds []*choirv1.RoundStatus // rounds in the last status that was received
}

// Open starts watching a job. The watch ends when ctx is done.
func Open(ctx context.Context, c choirv1.OperatorsClient, name string) (*Watch, error) {
	stream, err := c.WatchJob(ctx, &choirv1.GetJobRequest{Name: name, Last: pageSize, Changes: true})
	if err != nil {
		return nil, err
	}
	return &Watch{ctx: ctx, client: c, stream: stream}, nil
}

// Recv waits for the job's next status. It returns io.EOF after the last one.
func (w *Watch) Recv() (*choirv1.JobStatus, error) {
	s, err := w.stream.Recv()
	if err != nil {
		return nil, err
	}
	if err := extend(w.ctx, w.client, s, w.rounds, 0); err != nil {
		return nil, err
	}
	w.rounds = s.Rounds
	return s, nil
}

// extend adds the earlier rounds that the coordinator omitted from a job's status. Afterwards, the
// status starts at the round with index `from`. Rounds are copied from `known` where possible, and
// fetched otherwise.
func extend(
	ctx context.Context, c choirv1.OperatorsClient, s *choirv1.JobStatus, known []*choirv1.RoundStatus,
	from uint64,
) error {
	parts := [][]*choirv1.RoundStatus{s.Rounds}
	for s.Earlier > max(from, uint64(len(known))) {
		size := min(s.Earlier-max(from, uint64(len(known))), pageSize)
		page, err := c.GetJob(ctx,
			&choirv1.GetJobRequest{Name: s.Name, Last: uint32(size), Before: s.Earlier})
		if err != nil {
			return err
		}
		parts, s.Earlier = append(parts, page.Rounds), page.Earlier
	}
	if s.Earlier > from {
		parts, s.Earlier = append(parts, known[from:s.Earlier]), from
	}
	slices.Reverse(parts)
	s.Rounds = slices.Concat(parts...)
	return nil
}
