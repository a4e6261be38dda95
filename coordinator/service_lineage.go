package coordinator

import (
	"context"
	"maps"
	"slices"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lineageService tells a node which releases have learnt from it.
type lineageService struct {
	choirv1.UnimplementedLineageServer
	*Coordinator
	reading sync.Mutex // a call decodes the whole log, so only one runs at a time
}

// Learnt implements choirv1.LineageServer.
func (c *lineageService) Learnt(
	ctx context.Context, _ *choirv1.LearntRequest,
) (*choirv1.LearntReply, error) {
	if !c.reading.TryLock() {
		return nil, status.Error(codes.Unavailable, "it is reading its log for another node")
	}
	defer c.reading.Unlock()
	s := c.replica.State()
	records := make([]audit.Record, s.Log.Size())
	for i := range records {
		var err error
		if records[i], err = audit.Decode(s.Log.Record(uint64(i))); err != nil {
			return nil, status.Errorf(codes.Internal, "record %d of the audit log: %v", i, err)
		}
	}
	reply, tables := &choirv1.LearntReply{}, map[string]string{}
	for _, l := range audit.LineageOf(records).LearntFrom(caller(ctx).Name) {
		release := &choirv1.LearntRelease{Model: l.Model, Version: l.Version}
		for _, job := range slices.Sorted(maps.Keys(l.Jobs)) {
			if _, ok := tables[job]; !ok {
				tables[job] = c.tableOf(s.Jobs[job])
			}
			release.Lessons = append(release.Lessons, &choirv1.Lesson{Job: job, Table: tables[job],
				Round: l.Jobs[job].Round, EndMs: (l.Jobs[job].Day + 1).Start().UnixMilli()})
		}
		reply.Releases = append(reply.Releases, release)
	}
	return reply, nil
}

// tableOf returns the name of a job's schema, or "" if it is not known, as of a deleted job.
func (c *lineageService) tableOf(j *state.Job) string {
	if j == nil {
		return ""
	}
	if p, err := c.rounds.ParsedJob(j); err == nil && p.Schema != nil {
		return p.Schema.Name
	}
	return ""
}
