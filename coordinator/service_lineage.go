package coordinator

import (
	"context"
	"maps"
	"slices"
	"sync"

	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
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
	lineage := audit.LineageOf(records)
	reply, contributions := &choirv1.LearntReply{}, c.contributionEncoder(s)
	sure, doubtful := releaseLessons{}, releaseLessons{}
	kept := map[string][]*choirv1.Lesson{}
	for _, node := range rowHolders(s.Ledger, caller(ctx).Name) {
		contributed := lineage.Taught(node)
		for _, l := range contributed.Releases {
			sure[l.Released] = append(sure[l.Released], contributions(l.Jobs)...)
		}
		for _, l := range contributed.Uncertain {
			doubtful[l.Released] = append(doubtful[l.Released], contributions(l.Jobs)...)
		}
		for name, j := range s.Jobs {
			kept[name] = append(kept[name], contributions(keptContributions(contributed, s, j))...)
		}
	}
	reply.Releases, reply.Doubtful = sure.inOrder(lineage), doubtful.inOrder(lineage)
	for _, name := range slices.Sorted(maps.Keys(kept)) {
		if len(kept[name]) > 0 {
			reply.Jobs = append(reply.Jobs, &choirv1.LearntJob{Job: name, Lessons: kept[name]})
		}
	}
	return reply, nil
}

type releaseLessons map[*audit.Released][]*choirv1.Lesson

func (by releaseLessons) inOrder(l *audit.Lineage) (all []*choirv1.LearntRelease) {
	for _, r := range l.Releases {
		if by[r] != nil {
			all = append(all, &choirv1.LearntRelease{Model: r.Model, Version: r.Version, Lessons: by[r]})
		}
	}
	return all
}

// rowHolders returns a node, and the other nodes that have held the rows that it took over.
func rowHolders(l audit.Ledger, node string) []string {
	nodes := []string{node}
	for _, s := range slices.Backward(l.Successions) {
		if slices.Contains(nodes, s.Node) {
			nodes = slices.Compact(slices.Sorted(slices.Values(append(nodes, l.Holders(s)...))))
		}
	}
	return nodes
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
