package coordinator

import (
	"context"
	"maps"
	"slices"
	"sync"

	"choir.example/coordinator/state"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lineageService reports to a node which models were trained on its data.
type lineageService struct {
	choirv1.UnimplementedLineageServer
	*Coordinator
	reading sync.Mutex // allows one call at a time, because each call decodes the whole log
}

// Learnt implements choirv1.LineageServer.
func (c *lineageService) Learnt(
	ctx context.Context, _ *choirv1.LearntRequest,
) (*choirv1.LearntReply, error) {
	if device.IsName(caller(ctx).Name) { // anyone can install an app, and the call is expensive
		return nil, status.Error(codes.FailedPrecondition, "devices cannot list their contributions")
	}
	if !c.reading.TryLock() {
		return nil, status.Error(codes.Unavailable,
			"the coordinator is busy reading the audit log for another node; try again later")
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
	contributed := audit.LineageOf(records).Taught(caller(ctx).Name)
	reply, contributions := &choirv1.LearntReply{}, c.contributionEncoder(s)
	for _, l := range contributed.Releases {
		reply.Releases = append(reply.Releases,
			&choirv1.LearntRelease{Model: l.Model, Version: l.Version, Lessons: contributions(l.Jobs)})
	}
	for _, l := range contributed.Doubtful {
		reply.Doubtful = append(reply.Doubtful,
			&choirv1.LearntRelease{Model: l.Model, Version: l.Version, Lessons: contributions(l.Jobs)})
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		if jobs := keptContributions(contributed, s, s.Jobs[name]); len(jobs) > 0 {
			reply.Jobs = append(reply.Jobs, &choirv1.LearntJob{Job: name, Lessons: contributions(jobs)})
		}
	}
	return reply, nil
}

// keptContributions returns a node's contributions to the models that are still stored for job j.
// The result maps job names to the node's last contribution in each job. It can include other jobs,
// because j's models may derive from the models of those jobs.
//
// Recalled models are skipped. An uploaded model is skipped if it has been released, because
// releases are reported separately.
func keptContributions(
	contributed audit.Taught, s *state.State, j *state.Job,
) map[string]audit.Contribution {
	last := map[string]audit.Contribution{}
	for _, id := range j.Models() {
		if s.RecallOf(id) != nil || j.Trained == 0 && j.Release > 0 {
			continue
		}
		for job, c := range contributed.Model(j.Name, id) {
			if c.Round >= last[job].Round {
				last[job] = c
			}
		}
	}
	return last
}

// contributionEncoder returns a function that converts contributions to protobuf messages.
func (c *lineageService) contributionEncoder(
	s *state.State,
) func(map[string]audit.Contribution) []*choirv1.Lesson {
	tables := map[string]string{}
	return func(jobs map[string]audit.Contribution) (all []*choirv1.Lesson) {
		for _, job := range slices.Sorted(maps.Keys(jobs)) {
			if _, ok := tables[job]; !ok {
				tables[job] = c.tableOf(s.Jobs[job])
			}
			all = append(all, &choirv1.Lesson{Job: job, Table: tables[job], Round: jobs[job].Round,
				EndMs: (jobs[job].Day + 1).Start().UnixMilli()})
		}
		return all
	}
}

// tableOf returns the name of a job's schema. It returns "" if the name is unknown, for example
// because the job was deleted.
func (c *lineageService) tableOf(j *state.Job) string {
	if j == nil {
		return ""
	}
	if p, err := c.rounds.ParsedJob(j); err == nil && p.Schema != nil {
		return p.Schema.Name
	}
	return ""
}
