package federation

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"choir.example/internal/job/query"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// answering allows all nodes except the second to respond to queries.
func answering(s *shops, cfg *FederationConfig) {
	cfg.tuneNode = func(c *node.Config, deps *node.Deps) {
		s.tune(c, deps)
		if c.Name != NodeName(1) {
			c.Queries = "exact"
		}
	}
}

// askForCount submits a query for the number of rows, and waits for the result.
func (s *shops) askForCount(name string) (a query.Answer) {
	s.t.Helper()
	queries := choirv1.NewQueriesClient(&failoverConn{s.Federation})
	spec := (&query.Question{Parts: []query.Part{{}}}).Spec(name, visits(s.t), 2)
	for range 2 { // retry, as after a lost reply
		s.must(s.Retry(s.t.Context(), func(ctx context.Context) error {
			_, err := queries.Ask(ctx, &choirv1.AskRequest{Spec: spec})
			return err
		}))
	}
	s.until(name+" ends", time.Minute, func() bool { return s.job(name).State == "finished" })
	s.must(s.Retry(s.t.Context(), func(ctx context.Context) error {
		stream, err := queries.GetAnswer(ctx, &choirv1.GetAnswerRequest{Name: name})
		if err != nil {
			return err
		}
		piece, err := stream.Recv()
		if err != nil {
			return err
		}
		return json.Unmarshal(piece.Answer, &a)
	}))
	return a
}

// The leader dies with one response committed and another still in its spool. Each node is counted
// once.
func TestQuerySurvivesKilledLeader(t *testing.T) {
	var kill *LeaderKill
	aim := func(_ *shops, cfg *FederationConfig) {
		kill = NewLeaderKill("q", 0, cfg.Network, time.Now)
		cfg.Coordinator = kill.Observer()
		cfg.Node = func(name string) node.Observer {
			return node.Observer{Sending: func(job string, round uint64, attempt uint32, _ []byte) {
				kill.Sending(name, job, round, attempt)
			}}
		}
	}
	withShops(t, 1, 3, 4, func(s *shops) {
		kill.Attach(s.Federation)
		a := s.askForCount("q")
		if kill.Victim() == "" {
			s.t.Fatal("no leader was killed")
		}
		if c := a.Tables[0].Cells[0]; c.Rows != 3*41 || c.Nodes != 3 || len(s.job("q").Rounds) != 1 ||
			len(a.Silent) != 1 || !slices.Equal(a.Silent[0].Nodes, []string{NodeName(1)}) {
			s.t.Errorf("%+v\n%s", a, describe(s.job("q")))
		}
	}, answering, aim)
}

// Queries that run alongside a job cause it to lose no updates. They do not wait for a node that
// declines or is offline, and they do not appear in the list of jobs.
func TestManyQueriesBesideAJob(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.StopNode(NodeName(3))
		time.Sleep(time.Minute)
		s.submit("job", 4, func(spec *choirv1.JobSpec) {
			noRelease(spec)
			spec.Rounds, spec.MinimumCohort, spec.Goal = 30, 2, 0
		})
		for i := range 23 {
			began := time.Now()
			a := s.askForCount(fmt.Sprint("q", i))
			want := "[{[node-04] the node was offline} {[node-02] the node's owner has not set queries: " +
				"exact in node.yaml}]"
			if took := time.Since(began); fmt.Sprint(a.Silent) != want || took > 2*time.Second {
				s.t.Fatalf("after %v: %+v", took, a)
			}
		}
		s.finish("job", 3)
		list, err := s.Operator().ListJobs(s.t.Context(), &choirv1.ListJobsRequest{})
		s.must(err)
		if len(list.Jobs) != 1 {
			s.t.Errorf("%d jobs are listed", len(list.Jobs))
		}
		for name, kept := range map[string]bool{"q1": false, "q2": true} {
			_, err := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: name})
			if kept != (err == nil) {
				s.t.Errorf("%s: %v", name, err)
			}
		}
	}, answering)
}
